import type { ConsumerParts, Partition } from "@ottla/client/internal";
import { uuidFromBytes, uuidToText } from "@ottla/protocol";
import { noEffectError, SqlError } from "../errors.ts";
import type { Executor } from "../sql/executor.ts";
import { describe, isCausedByWrites, isDenied, isTransient } from "../sql/failures.ts";
import { OffsetRows, type Position } from "./offset-rows.ts";

/**
 * `unaligned` means that the database may have another offset than the consumer expects. `rejected` means that the transaction was rolled
 * back, and that the records are at fault.
 */
export type Outcome =
  | { readonly kind: "committed"; readonly nextOffset: number }
  | { readonly kind: "unaligned" }
  | { readonly kind: "rejected"; readonly error: unknown };

/**
 * Processes records in the transaction. Resolves with the position after the last processed record, or with null if it has processed none.
 */
export type Work<Tx> = (tx: Tx) => Promise<Position | null>;

/**
 * Runs the work and stores the new offset in one transaction. First, the partition's row is locked, and its offset is compared with
 * `nextOffset`. The comparison fences a consumer that has lost the partition, and the lock waits for an earlier COMMIT whose outcome is
 * unknown.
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
  const claim = uuidToText(uuidFromBytes(random.uuid()));
  const { failsAfterError, isEmbedded } = sql.syntax;
  const table = sql.tables.offsets;
  const subject = `${partition.label} for group "${group}"`;
  // The outcome is noted in `verdict` and not read from the thrown error, because a driver may replace our error by the error of its
  // ROLLBACK.
  const verdict: { rejection?: Outcome; fatal?: SqlError; isWorkDone?: true } = {};
  const onRolledBack = async (tx: Tx, cause?: unknown): Promise<never> => {
    // In MySQL we throw an ordinary error, which leads to a retry. That is safe, because `Syntax.guard` turns autocommit off, so the
    // statements that the callback ran after the rollback were not committed.
    if (!failsAfterError && !isEmbedded) throw cause ?? new Error(`the callback for ${subject} has continued after a rollback`);
    verdict.fatal = brokenError(table, subject, nextOffset, cause);
    // The transaction has ended, so the callback's later statements were committed one by one. The open claim that we write now (see
    // offset-rows.ts) is committed in the same way, and stops a restarted consumer from repeating those statements.
    await rows.lock(tx, partition, claim, nextOffset);
    throw verdict.fatal;
  };
  const runWork = async (tx: Tx, expired: AbortSignal): Promise<Position | null> => {
    try {
      return await sql.runCallback(tx, work, expired);
    } catch (error) {
      expired.throwIfAborted();
      // A good record must not become a dead letter because the connection was lost. No list of error codes covers every lost connection,
      // so we test the connection with a query.
      const row = await rows.read(tx, partition).catch((failure: unknown) => {
        if (!isCausedByWrites(failure) && !isDenied(failure)) throw error;
      });
      // If our claim is gone, the transaction was rolled back during the callback. SQLite is exempt, because it rolls back by itself after
      // some errors, so a missing claim there does not show that the callback has ended the transaction.
      if (row !== undefined && row.claim !== claim && !isEmbedded) await onRolledBack(tx, error);
      if (!isTransient(error) && !(error instanceof SqlError)) verdict.rejection = { kind: "rejected", error };
      throw error;
    }
  };
  try {
    return await sql.locking(clock, timeoutMs, async (tx, expired): Promise<Outcome> => {
      const locked = await rows.lock(tx, partition, claim, nextOffset);
      if (locked?.nextOffset !== nextOffset) return { kind: "unaligned" };
      if (locked.claim !== claim) throw locked.isOpen ? brokenError(table, subject, nextOffset) : noEffectError("UPDATE", table);
      const position = await runWork(tx, expired);
      verdict.isWorkDone = true;
      // The offset is stored last. In Postgres this statement fails if the callback has caught the error of an earlier statement, whereas
      // COMMIT would roll back silently.
      const stored = await rows.close(tx, partition, claim, position);
      if (stored !== undefined && stored.claim !== claim) await onRolledBack(tx);
      if (stored === undefined || stored.isOpen) throw unreachableError(table, subject);
      return { kind: "committed", nextOffset: stored.nextOffset };
    });
  } catch (cause) {
    if (verdict.fatal !== undefined) throw verdict.fatal;
    if (verdict.rejection !== undefined) return verdict.rejection;
    if (verdict.isWorkDone !== true) throw cause;
    if (isDenied(cause)) throw unreachableError(table, subject, cause);
    if (!isCausedByWrites(cause)) throw cause;
    const why = `a deferred constraint has failed, or the callback has caught the error of a statement: ${describe(cause)}`;
    return { kind: "rejected", error: new Error(`Cannot commit records of ${partition.label}: ${why}`, { cause }) };
  }
}

function brokenError(table: string, subject: string, offset: number, cause?: unknown): SqlError {
  const why = `a callback has run on after a COMMIT or ROLLBACK of its transaction, so the records from offset ${offset} on may be applied in part`;
  const fix = `Undo those writes, use savepoints in the callback, and run: update ${table} set claim = null where claim like 'open %'`;
  return new SqlError("INVALID_STATE", `Cannot continue ${subject}: ${why}. ${fix}`, { cause });
}

function unreachableError(table: string, subject: string, cause?: unknown): SqlError {
  const fix = "If the callback changes the role, end it with RESET ROLE, or let that role read and update all rows of the table";
  return new SqlError(
    "INVALID_STATE",
    `Cannot store the offset of ${subject}: its row of ${table} is out of reach after the callback. ${fix}`,
    { cause },
  );
}
