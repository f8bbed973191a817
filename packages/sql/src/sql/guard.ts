// Applies `Syntax.guard` to a transaction, so that the server ends the transaction if this process freezes. In MySQL that changes settings
// of the session. The connection belongs to the application, so it returns to the pool only after the server has confirmed that the
// settings are restored. If restoring them fails, we close the connection.
import type { Adapter } from "./adapter.ts";
import { SYNTAX, type Undo } from "./dialects.ts";
import { intercept } from "./open-transactions.ts";

/**
 * The transactions whose session we have changed and not yet restored. Some pools use the same `tx` object for their next transaction, so
 * `withGuard` removes an entry only if it is still its own.
 */
const changedSessions = new WeakMap<object, ChangedSession>();

export function hasChangedSession(tx: object): boolean {
  return changedSessions.has(tx);
}

/** @param limitMs how long the transaction may be idle */
export async function withGuard<Tx, T>(adapter: Adapter<Tx>, tx: Tx, limitMs: number, work: () => Promise<T>): Promise<T> {
  const { guard } = SYNTAX[adapter.dialect];
  const run = async (sql: string): Promise<unknown> => await adapter.query(tx, sql, []);
  if (guard === null) return await work();
  if (guard.undo === undefined) return await run(guard.set(limitMs)).then(work);
  const session = new ChangedSession(run, guard.undo);
  changedSessions.set(tx as object, session);
  restoreBeforeRelease(adapter, tx);
  try {
    await run(guard.set(limitMs));
    const result = await work();
    // We commit here and do not leave that to the driver. The driver's commit comes after the idle timeout has been restored, so a process
    // that froze between the two would keep its locks.
    await run("commit");
    await session.restoreAfterCommit();
    return result;
  } finally {
    await session.rollBackAndRestore();
    if (changedSessions.get(tx as object) === session) changedSessions.delete(tx as object);
  }
}

function restoreBeforeRelease<Tx>(adapter: Adapter<Tx>, tx: Tx): void {
  for (const method of adapter.releasedBy ?? ["commit", "rollback"])
    intercept(tx as object, method, (call, args) => {
      const session = changedSessions.get(tx as object);
      if (session === undefined || adapter.hasBegunAnother?.(tx) === true) return call(args);
      return (method === "commit" ? session.commitEarly() : session.rollBackAndRestore()).then(() => call(args));
    });
}

/** Restores the settings of a session. Only the first call of any of its methods runs statements; later calls get the same promise. */
class ChangedSession {
  readonly #run: (sql: string) => Promise<unknown>;
  readonly #undo: Undo;
  #restoring: Promise<unknown> | null = null;

  constructor(run: (sql: string) => Promise<unknown>, undo: Undo) {
    this.#run = run;
    this.#undo = undo;
  }

  restoreAfterCommit(): Promise<unknown> {
    return this.#restoreWith([this.#undo.restore]);
  }

  /** The callback may still be running. So the last statement begins a new transaction for its writes, which the driver rolls back. */
  rollBackAndRestore(): Promise<unknown> {
    return this.#restoreWith(["rollback", this.#undo.restore, "rollback and chain"]);
  }

  /** Commits and restores the session when the callback itself calls `tx.commit()`. */
  commitEarly(): Promise<unknown> {
    return this.#restoreWith(["commit", this.#undo.restore, "commit and chain"]);
  }

  /** The statements are passed to the driver together, so that no statement of the callback gets between them. */
  #restoreWith(statements: readonly string[]): Promise<unknown> {
    return (this.#restoring ??= Promise.all(statements.map(this.#run))
      .catch(() => this.#run(this.#undo.disconnect))
      .catch(() => {})); // a statement that closes its own connection fails
  }
}
