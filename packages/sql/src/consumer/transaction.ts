import type { ConsumerParts, Partition } from "@ottla/client/internal";
import { uuidFromBytes } from "@ottla/protocol";
import { SqlError } from "../errors.ts";
import type { Executor } from "../sql/executor.ts";
import { describe, isCausedByWrites, isTransient } from "../sql/failures.ts";
import { OffsetRows, type Position } from "./offset-rows.ts";

/** `unaligned`: the database may have another offset. `rejected`: rolled back, and the records are at fault. */
export type Outcome =
  | { readonly kind: "committed"; readonly nextOffset: number }
  | { readonly kind: "unaligned" }
  | { readonly kind: "rejected"; readonly error: unknown };

/** Resolves with the position after its records; null if it has processed none. */
export type Work<Tx> = (tx: Tx) => Promise<Position | null>;

/**
 * Runs the work in one transaction with the offset. The row is locked and compared first, which fences a consumer that has lost the
 * partition, and waits for an earlier COMMIT whose outcome is unknown.
 * @throws errors of the database, after which the transaction may have been committed; SqlError
 */
export async function transact<Tx>(
  sql: Executor<Tx>,
  { client, group }: ConsumerParts,
  { partition, nextOffset, timeoutMs }: { partition: Partition; nextOffset: number; timeoutMs: number },
  work: Work<Tx>,
): Promise<Outcome> {
  const { clock, random } = client.cluster.host;
  const rows = new OffsetRows(sql, group);
  const claim = uuidFromBytes(random.uuid());
  const hasClaim = async (tx: Tx): Promise<boolean> => (await rows.read(tx, partition))?.claim === claim;
  // Not taken from the rejection, which a driver may replace by that of its ROLLBACK.
  const verdict: { rejection?: Outcome; isWorkDone?: true } = {};
  const runWork = async (tx: Tx, expired: AbortSignal): Promise<Position | null> => {
    try {
      return await sql.runCallback(tx, work, expired);
    } catch (error) {
      expired.throwIfAborted();
      // No list of codes covers every lost connection, and a good record must not become a dead letter. So ask the connection.
      const isOpen = await hasClaim(tx).then((has) => has || sql.syntax.isEmbedded, isCausedByWrites);
      if (isOpen && !isTransient(error) && !(error instanceof SqlError)) verdict.rejection = { kind: "rejected", error };
      throw error;
    }
  };
  try {
    return await sql.locking(clock, timeoutMs, async (tx, expired): Promise<Outcome> => {
      if ((await rows.lock(tx, partition, claim))?.nextOffset !== nextOffset) return { kind: "unaligned" };
      const position = await runWork(tx, expired);
      verdict.isWorkDone = true;
      if (!sql.syntax.failsAfterError && !(await hasClaim(tx))) throw endedError(sql, partition);
      // Last, because in Postgres this fails after a swallowed error, whereas COMMIT would roll back silently.
      if (position !== null) await rows.update(tx, partition, position);
      return { kind: "committed", nextOffset: position?.nextOffset ?? nextOffset };
    });
  } catch (cause) {
    if (verdict.rejection !== undefined) return verdict.rejection;
    if (verdict.isWorkDone !== true || !isCausedByWrites(cause)) throw cause;
    const why = `a deferred constraint has failed, or the callback has caught the error of a statement: ${describe(cause)}`;
    return { kind: "rejected", error: new Error(`Cannot commit records of ${partition.label}: ${why}`, { cause }) };
  }
}

/** In SQLite nothing keeps the statements after a rollback from being committed, so a retry would repeat them. */
function endedError<Tx>(sql: Executor<Tx>, { label }: Partition): Error {
  const text = `The transaction for ${label} was rolled back, but the callback has caught the error and continued`;
  return sql.syntax.isEmbedded ? new SqlError("INVALID_STATE", `${text}. Undo its later writes before you restart`) : new Error(text);
}
