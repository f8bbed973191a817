// Elects the relay: it is the group member that gets partition 0 of the outbox's topic. The election only avoids contention. It is fencing
// that keeps two relays from sending the same rows.
import { AdminError, ClosedError, OptionError, type Ottla, type TopicPartition } from "@ottla/client";
import { type ErrorName, ProtocolError } from "@ottla/protocol";
import { abortable, delay, forwardAbort } from "@ottla/runtime";
import { noEffectError, SqlError } from "../errors.ts";
import { isMisconfiguration, Outage } from "../outage.ts";
import { DEFAULT_TIMEOUT_MS } from "../sql/executor.ts";
import { type Monitor, OVERDUE_MS } from "./monitor.ts";
import { readRelayRow, type RelayRow } from "./progress.ts";
import { Relay, type RelayParts } from "./relay.ts";
import { OutboxRows } from "./rows.ts";

const PERMANENT: readonly ErrorName[] = [
  "TOPIC_AUTHORIZATION_FAILED",
  "GROUP_AUTHORIZATION_FAILED",
  "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
  "INCONSISTENT_CLUSTER_ID",
];

/**
 * Implements `Outbox.run`. After a failure it leaves the group, so that a process that can reach the database and the cluster takes over.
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
      await createTopic(parts.ottla, name, signal);
      if (!hasStarted) await Promise.all([checkCompaction(parts.ottla, name, signal), abortable(checkRowSecurity(parts), signal)]);
      hasStarted = true;
      return await standForElection(parts, { name, monitor, outage }, signal);
    } catch (error) {
      if (signal.aborted || error instanceof ClosedError) return;
      if (isPermanent(error) || (!hasStarted && isMisconfiguration(error))) throw error;
      await outage.backOff(error, signal);
    }
  }
}

/** Resolves when the signal aborts or the client closes. */
async function standForElection<Tx>(
  parts: RelayParts<Tx>,
  { name, monitor, outage }: { name: string; monitor: Monitor<Tx>; outage: Outage },
  stop: AbortSignal,
): Promise<void> {
  const { ottla, settings } = parts;
  const { traits, host, logger } = ottla.context.cluster;
  const ending = new AbortController();
  using _ = forwardAbort(stop, ending);
  const failures: unknown[] = [];
  const supervise = async (work: () => Promise<void>, signal: AbortSignal): Promise<void> => {
    try {
      await work();
    } catch (error) {
      if (signal.aborted) return;
      failures.push(error);
      ending.abort();
    }
  };
  let term = { revoked: new AbortController(), ended: Promise.resolve() };
  term.revoked.abort();
  const beginTerm = (): void => {
    if (!term.revoked.signal.aborted || ending.signal.aborted) return;
    const revoked = new AbortController();
    term = { revoked, ended: supervise(() => new Relay(parts, name, revoked.signal).run(() => outage.end()), revoked.signal) };
  };
  const hasFirst = (partitions: readonly TopicPartition[]): boolean => partitions.some(({ partition }) => partition === 0);
  const resign = async (partitions: readonly TopicPartition[]): Promise<void> => {
    if (!hasFirst(partitions)) return;
    term.revoked.abort();
    await term.ended;
  };
  const member = ottla.consumer({
    group: name,
    topics: [name],
    autoCommit: false,
    ...(traits.hasClassicGroups ? { sessionTimeoutMs: settings.transactionTimeoutMs } : {}),
    onAssigned(partitions) {
      if (hasFirst(partitions)) beginTerm();
    },
    onRevoked: resign,
    onLost: resign,
  });
  const watching = supervise(async () => {
    let before: string | null = null;
    for (;;) {
      monitor.checkLater();
      await delay(host.clock, OVERDUE_MS / 2, ending.signal);
      // Without this, nobody would be elected again once the topic is deleted.
      await createTopic(ottla, name, ending.signal);
      // The elected relay may run on a copy of the database, where it never sees our rows.
      const backlog: string | null = term.revoked.signal.aborted ? await abortable(readBacklog(parts), ending.signal) : null;
      if (backlog !== null && backlog === before) {
        logger.warn({ group: name }, "the elected relay of the outbox sends nothing, and may run on a copy of the database; taking over");
        beginTerm();
      }
      before = backlog;
    }
  }, ending.signal);
  member.pause();
  await supervise(() => member.run({ signal: ending.signal, eachBatch: () => {} }), ending.signal);
  ending.abort();
  term.revoked.abort();
  await Promise.all([watching, term.ended, member.close()]);
  if (failures.length > 0) throw failures[0];
}

/** @returns a text that changes whenever a relay works on this database; null if no row waits */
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

/** Creates the topic only if it is missing, so that a user who may not create topics can use an existing one. */
async function createTopic(ottla: Ottla, name: string, signal: AbortSignal): Promise<void> {
  ottla.neverAutoCreate(name);
  const admin = ottla.admin();
  await admin.describeTopics([name], { signal }).catch(async (error: unknown) => {
    if (!(error instanceof AdminError && error.error === "UNKNOWN_TOPIC_OR_PARTITION")) throw error;
    await admin.createTopic({ name, partitions: 1, configs: { "cleanup.policy": "compact" } }, { ifNotExists: true, signal });
  });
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
