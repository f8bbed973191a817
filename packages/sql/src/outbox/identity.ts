import type { Cluster } from "@ottla/client/internal";
import { abortable, deadline } from "@ottla/runtime";
import { SqlError } from "../errors.ts";
import { DEFAULT_TIMEOUT_MS, type Executor } from "../sql/executor.ts";
import { isTransient } from "../sql/failures.ts";

/** A send holds a connection while it waits for a second one, which a full pool does not have. */
const MAX_WAIT_MS = 1_000;

/** Notices a `tx` that writes to the outbox of another database or schema, where this outbox's relay would never see the row. */
export class IdentityCheck<Tx> {
  readonly #cluster: Cluster;
  readonly #sql: Executor<Tx>;
  readonly #passed = new WeakSet<object>();
  #reading: Promise<void> | null = null;

  constructor(cluster: Cluster, sql: Executor<Tx>) {
    this.#cluster = cluster;
    this.#sql = sql;
  }

  /** @throws SqlError; a mismatch that is confirmed too late for that is logged */
  async check(tx: Tx): Promise<void> {
    const sql = this.#sql;
    if (this.#passed.has(tx as object) || (sql.owns(tx) && (sql.outboxIdentity !== null || sql.syntax.isEmbedded))) return;
    // The row is inserted, and a transaction that has not awaited the send may have ended.
    const identity = await sql.identityIn(tx).catch((error: unknown) => (isTransient(error) ? Promise.reject(error) : null));
    if (identity === null) return;
    if (identity === sql.outboxIdentity) return void this.#passed.add(tx as object);
    const isFirstUse = sql.outboxIdentity === null;
    const confirmed = this.#confirm(identity);
    if (isFirstUse) return;
    const { signal, cancel } = deadline(this.#cluster.host.clock, MAX_WAIT_MS, "The check");
    const error = await abortable(confirmed, signal).catch(() => null);
    cancel();
    if (error !== null) throw error;
  }

  /** Reads our own identity again, because a restart, a failover or new tables change it. */
  async #confirm(identity: string): Promise<SqlError | null> {
    const sql = this.#sql;
    const { host, logger } = this.#cluster;
    this.#reading ??= sql.timed(host.clock, DEFAULT_TIMEOUT_MS, (tx) => sql.locate(tx)).finally(() => (this.#reading = null));
    const [reading] = await Promise.allSettled([this.#reading]);
    if (reading.status === "rejected" || sql.outboxIdentity === null || sql.outboxIdentity === identity) return null;
    const facts = `tx writes to ${sql.tables.outbox} of another database or schema (${identity}) than this outbox relays (${sql.outboxIdentity})`;
    const error = new SqlError("INVALID_STATE", `Cannot send to the outbox: ${facts}. Create and run an outbox for each database`);
    logger.error({}, error.message);
    return error;
  }
}
