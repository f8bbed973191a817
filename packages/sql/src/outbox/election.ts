// A consumer group elects one process as the relay, which sends the outbox's rows to their topics. The election alone does not keep two
// relays from sending the same rows. Fencing the transactional id does that (ADR 0028).
import { ClosedError, OptionError, type Ottla } from "@ottla/client";
import { type Candidate, ensureTopic, standForElection } from "@ottla/client/internal";
import { type ErrorName, ProtocolError } from "@ottla/protocol";
import { abortable, delay, forwardAbort } from "@ottla/runtime";
import { noEffectError, SqlError } from "../errors.ts";
import { isMisconfiguration, Outage } from "../outage.ts";
import { DEFAULT_TIMEOUT_MS } from "../sql/executor.ts";
import { type Monitor, OVERDUE_MS } from "./monitor.ts";
import { readRelayRow, type RelayRow } from "./progress.ts";
import { Relay, type RelayParts } from "./relay.ts";
import { OutboxRows } from "./rows.ts";

const TOPIC_CONFIGS = { "cleanup.policy": "compact" };
const PERMANENT: readonly ErrorName[] = [
  "TOPIC_AUTHORIZATION_FAILED",
  "GROUP_AUTHORIZATION_FAILED",
  "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
  "INCONSISTENT_CLUSTER_ID",
];

/**
 * Implements `Outbox.run`. After a failure, this process leaves the group and joins again after a backoff, so that a process that can reach
 * the database and the cluster may take over.
 */
export async function runRelay<Tx>(parts: RelayParts<Tx>, monitor: Monitor<Tx>, stop: AbortSignal | undefined): Promise<void> {
  const { cluster } = parts.ottla.context;
  const ending = new AbortController();
  const { signal } = ending;
  using _stop = stop && forwardAbort(stop, ending);
  using _closing = forwardAbort(cluster.closing, ending);
  const outage = new Outage(cluster, "the outbox cannot relay");
  let hasStarted = false;
  while (!signal.aborted) {
    try {
      const name = await abortable(readName(parts), signal);
      await ensureTopic(cluster, name, TOPIC_CONFIGS, signal);
      if (!hasStarted) await Promise.all([checkCompaction(parts.ottla, name, signal), abortable(checkRowSecurity(parts), signal)]);
      hasStarted = true;
      return await standForElection(cluster, candidateOf(parts, { name, monitor, outage }), signal);
    } catch (error) {
      if (signal.aborted || error instanceof ClosedError) return;
      if (isPermanent(error) || (!hasStarted && isMisconfiguration(error))) throw error;
      await outage.backOff(error, signal);
    }
  }
}

function candidateOf<Tx>(
  parts: RelayParts<Tx>,
  { name, monitor, outage }: { name: string; monitor: Monitor<Tx>; outage: Outage },
): Candidate {
  const { ottla, settings } = parts;
  const { cluster } = ottla.context;
  return {
    name,
    sessionTimeoutMs: settings.transactionTimeoutMs,
    createMember: (options) => ottla.consumer(options),
    async lead(signal) {
      await new Relay(parts, name, signal).run(() => outage.end());
      // The relay returns when this process is no longer elected. If `lead` returned too, the process would leave the election for good.
      // Throwing keeps the process a candidate.
      signal.throwIfAborted();
    },
    async watch(standing, signal) {
      let before: string | null = null;
      for (;;) {
        monitor.checkLater();
        await delay(cluster.host.clock, OVERDUE_MS / 2, signal);
        // Create the outbox's topic again if it was deleted, because the group can elect nobody without it.
        await ensureTopic(cluster, name, TOPIC_CONFIGS, signal);
        // The elected relay may run on a copy of the database, where it never sees our rows. So if rows wait and nothing has changed
        // between two checks, this process takes over.
        const backlog: string | null = standing.isLeading ? null : await abortable(readBacklog(parts), signal);
        if (backlog !== null && backlog === before) {
          const text = "the elected relay of the outbox sends nothing, and may run on a copy of the database; taking over";
          cluster.logger.warn({ group: name }, text);
          standing.takeOver();
        }
        before = backlog;
      }
    },
  };
}

/**
 * @returns the oldest waiting row's id and the relay table's row, as a text that changes whenever a relay makes progress on this database;
 *   null if no row waits
 */
function readBacklog<Tx>({ ottla, sql }: RelayParts<Tx>): Promise<string | null> {
  return sql.timed(ottla.context.cluster.host.clock, DEFAULT_TIMEOUT_MS, async (tx) => {
    const [oldest] = await new OutboxRows(sql).next(tx, 1);
    return oldest === undefined ? null : `${oldest.id} ${JSON.stringify(await readRelayRow(sql, tx))}`;
  });
}

async function readName<Tx>({ ottla, sql, settings }: RelayParts<Tx>): Promise<string> {
  const locking = <T>(work: (tx: Tx) => Promise<T>): Promise<T> =>
    sql.locking(ottla.context.cluster.host.clock, settings.transactionTimeoutMs, work);
  const read = (): Promise<RelayRow | undefined> => locking((tx) => readRelayRow(sql, tx));
  const row = (await read()) ?? (await locking((tx) => sql.query(tx, () => sql.tables.insertRelay(sql.names.relay))).then(read));
  if (row === undefined) throw noEffectError("INSERT", sql.tables.relay);
  return row.name;
}

/** Logs an error if row-level security applies to the outbox table. No later check could notice a row that a policy hides. */
async function checkRowSecurity<Tx>({ ottla, sql }: RelayParts<Tx>): Promise<void> {
  if (sql.adapter.dialect !== "postgres") return;
  const { host, logger } = ottla.context.cluster;
  const active = await sql.timed(host.clock, DEFAULT_TIMEOUT_MS, (tx) =>
    sql.query(tx, (bind) => `select 1 as active where row_security_active(to_regclass(${bind(sql.names.outbox)}::text)::oid)`),
  );
  if (active.length > 0)
    logger.error({}, `disable row-level security for ${sql.tables.outbox}, or relay as its owner: a row that a policy hides is never sent`);
}

async function checkCompaction(ottla: Ottla, topic: string, signal: AbortSignal): Promise<void> {
  // A failure is ignored, so that the relay does not need the permission to describe the topic's settings.
  const [described] = await ottla
    .admin()
    .describeConfigs([{ topic }], { names: ["cleanup.policy"], signal })
    .catch(() => []);
  if (described?.configs.some(({ value }) => value !== "compact") === true)
    ottla.context.cluster.logger.error(
      { topic },
      `set cleanup.policy=compact for topic "${topic}": the outbox stops if retention deletes its last record`,
    );
}

function isPermanent(error: unknown): boolean {
  return error instanceof SqlError || error instanceof OptionError || (error instanceof ProtocolError && PERMANENT.includes(error.error));
}
