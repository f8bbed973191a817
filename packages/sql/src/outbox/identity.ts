import type { Cluster } from "@ottla/client/internal";
import { abortable, BoundedMap, deadline } from "@ottla/runtime";
import { SqlError } from "../errors.ts";
import type { TableNames } from "../sql/dialects.ts";
import { DEFAULT_TIMEOUT_MS, type Executor } from "../sql/executor.ts";
import { describe, isCausedByWrites, isTransient } from "../sql/failures.ts";
import { readRelayRow } from "./progress.ts";

/**
 * How long a send waits while the outbox looks up the identity of its own database. The send holds one connection and the lookup needs a
 * second one, so with a full pool the wait might never end.
 */
const MAX_WAIT_MS = 1_000;
const MAX_ALIASES = 1_000;

/**
 * Notices a `tx` that writes to the outbox of another database or schema, where this outbox's relay would never see the row. It compares
 * the "identity" that `tx` reports with the identity on the outbox's own connection. An identity is a text that differs between two outbox
 * tables (`Syntax.identity` in dialects.ts).
 */
export class IdentityCheck<Tx> {
  readonly #cluster: Cluster;
  readonly #sql: Executor<Tx>;
  readonly #passed = new WeakSet<object>();
  /** Parallel sends of a transaction share one check. */
  readonly #running = new WeakMap<object, Promise<void>>();
  /**
   * Identities that differ from ours but have proved to be the same database, because their relay table has the same random name as ours.
   * For example, each node of a Galera cluster has its own identity.
   */
  readonly #aliases = new BoundedMap<string, true>(MAX_ALIASES);
  #lookup: { readonly relayName: Promise<string | undefined>; readonly isInTime: Promise<boolean> } | null = null;

  constructor(cluster: Cluster, sql: Executor<Tx>) {
    this.#cluster = cluster;
    this.#sql = sql;
  }

  /**
   * @param names the table names that were in force when the send began
   * @throws SqlError if `tx` belongs to another database. If the lookup takes too long, the mismatch is only logged
   */
  async check(tx: Tx, names: TableNames): Promise<void> {
    const sql = this.#sql;
    if (this.#passed.has(tx as object) || (sql.owns(tx) && (sql.outboxIdentity !== null || sql.syntax.isEmbedded))) return;
    const running = this.#running.get(tx as object) ?? this.#compare(tx, names).finally(() => this.#running.delete(tx as object));
    this.#running.set(tx as object, running);
    await running;
  }

  async #compare(tx: Tx, names: TableNames): Promise<void> {
    const sql = this.#sql;
    const identity = await this.#identityIn(tx, names);
    if (identity === null) return;
    if (identity === sql.outboxIdentity || this.#aliases.has(identity)) return void this.#passed.add(tx as object);
    // Our own identity is unknown at first, and a restart or a failover of the database changes it. So it is looked up again before a
    // mismatch is reported.
    const { relayName, isInTime } = (this.#lookup ??= this.#lookUp());
    if (!(await isInTime)) return void relayName.then(() => this.#isForeign(identity) && this.#report(identity)).catch(() => {});
    if (!this.#isForeign(identity)) return;
    const ours = await relayName;
    if (ours === undefined || ours !== (await this.#relayName(tx))) throw this.#report(identity);
    this.#aliases.set(identity, true);
  }

  async #identityIn(tx: Tx, names: TableNames): Promise<string | null> {
    const sql = this.#sql;
    try {
      return await sql.identityIn(tx, names);
    } catch (error) {
      // An error that has aborted the transaction must be thrown, because the COMMIT would otherwise roll back silently.
      if (sql.syntax.failsAfterError && (await sql.query(tx, () => "select 1").then(() => false, isCausedByWrites))) throw error;
      return ignoreUnlessTransient(error);
    }
  }

  #lookUp(): { relayName: Promise<string | undefined>; isInTime: Promise<boolean> } {
    const { host, logger } = this.#cluster;
    const { clock } = host;
    const relayName = this.#sql
      .timed(clock, DEFAULT_TIMEOUT_MS, (tx) => this.#sql.identify(tx).then(() => this.#relayName(tx)))
      .finally(() => (this.#lookup = null));
    relayName.catch((error: unknown) =>
      logger.error({}, `cannot check that tx belongs to the database of this outbox: ${describe(error)}`),
    );
    const { signal, cancel } = deadline(clock, MAX_WAIT_MS, "The lookup");
    const isInTime = abortable(relayName, signal).then(
      () => true,
      () => false,
    );
    return { relayName, isInTime: isInTime.finally(cancel) };
  }

  /**
   * Reads the outbox's random name from the relay table. In Postgres it returns undefined without reading, because a missing privilege
   * would abort the transaction there.
   */
  async #relayName(tx: Tx): Promise<string | undefined> {
    return this.#sql.syntax.failsAfterError ? undefined : (await readRelayRow(this.#sql, tx).catch(ignoreUnlessTransient))?.name;
  }

  #isForeign(identity: string): boolean {
    return this.#sql.outboxIdentity !== null && this.#sql.outboxIdentity !== identity;
  }

  #report(identity: string): SqlError {
    const { tables, outboxIdentity } = this.#sql;
    const facts = `tx writes to ${tables.outbox} of another database or schema (${identity}) than this outbox relays (${outboxIdentity})`;
    const fix = "Create and run an outbox for each database, or give the adapter the option schema";
    const error = new SqlError("INVALID_STATE", `Cannot send to the outbox: ${facts}. ${fix}`);
    this.#cluster.logger.error({}, error.message);
    return error;
  }
}

/**
 * Rethrows a transient error of the identity check, and ignores any other error. The send's row is already inserted by then, and the check
 * may have failed only because the application ended its transaction without awaiting the send.
 */
function ignoreUnlessTransient(error: unknown): null {
  if (isTransient(error)) throw error;
  return null;
}
