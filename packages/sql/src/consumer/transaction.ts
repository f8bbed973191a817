import type { TopicPartition } from "@ottla/client";
import type { ConsumerParts, Partition } from "@ottla/client/internal";
import { uuidFromBytes, uuidToText } from "@ottla/protocol";
import { noEffectError, SqlError } from "../errors.ts";
import type { Executor } from "../sql/executor.ts";
import { describe, isCausedByWrites, isDenied, isTransient } from "../sql/failures.ts";
import { compareRows, type OffsetRow, OffsetRows, type Position } from "./offset-rows.ts";

/** A partition in a transaction, with the offset that its row must have. */
export interface Expected {
  readonly partition: Partition;
  readonly nextOffset: number;
}

/** The position after the last processed record of each partition that the work has got to; null if it has processed none. */
export type Reached = ReadonlyMap<Partition, Position | null>;

/**
 * `unaligned` means that the database may have another offset than the consumer expects. `rejected` means that the transaction was rolled
 * back, and that the records are at fault.
 */
export type Outcome =
  | { readonly kind: "committed"; readonly positions: Reached }
  | { readonly kind: "unaligned" }
  | { readonly kind: "rejected"; readonly error: unknown };

/** Processes records in the transaction. */
export type Work<Tx> = (tx: Tx) => Promise<Reached>;

/**
 * Runs the work and stores the new offsets in one transaction. First, the row of each partition is locked, and its offset is compared with
 * `nextOffset`. The comparison fences a consumer that has lost the partition, and the lock waits for an earlier COMMIT whose outcome is
 * unknown.
 * @throws errors of the database, after which the transaction may have been committed; SqlError
 */
export async function transact<Tx>(
  sql: Executor<Tx>,
  { client, group }: ConsumerParts,
  { expected, timeoutMs }: { expected: readonly Expected[]; timeoutMs: number },
  work: Work<Tx>,
): Promise<Outcome> {
  const { clock, random } = client.cluster.host;
  const rows = new OffsetRows(sql, group);
  const claim = uuidToText(uuidFromBytes(random.uuid()));
  const { failsAfterError, isEmbedded } = sql.syntax;
  const table = sql.tables.offsets;
  const partitions = expected.map(({ partition }) => partition);
  const subject = subjectOf(group, expected);
  // Each row has a statement of its own: MySQL may scan the table for a statement with several keys, and then locks all its rows.
  const lockRows = async (tx: Tx): Promise<void> => {
    const sorted = expected.toSorted((one, other) => compareRows(keyOf(one), keyOf(other)));
    for (const { partition, nextOffset } of sorted) await rows.lock(tx, partition, claim, nextOffset);
  };
  const closeRows = async (tx: Tx, positions?: Reached): Promise<void> => {
    for (const partition of partitions) await rows.close(tx, partition, claim, positions?.get(partition) ?? null);
  };
  // The outcome is noted in `verdict` and not read from the thrown error, because a driver may replace our error by the error of its
  // ROLLBACK.
  const verdict: { rejection?: Outcome; fatal?: SqlError; isWorkDone?: true } = {};
  const onRolledBack = async (tx: Tx, cause?: unknown): Promise<never> => {
    // In MySQL we throw an ordinary error, which leads to a retry. That is safe, because `Syntax.guard` turns autocommit off, so the
    // statements that the callback ran after the rollback were not committed.
    if (!failsAfterError && !isEmbedded) throw cause ?? new Error(`the callback for ${subject} has continued after a rollback`);
    verdict.fatal = brokenError(table, group, expected, cause);
    // The transaction has ended, so the callback's later statements were committed one by one. The open claim that we write now (see
    // offset-rows.ts) is committed in the same way, and stops a restarted consumer from repeating those statements.
    await lockRows(tx);
    throw verdict.fatal;
  };
  const hasLostClaim = (row: OffsetRow | undefined): boolean => row !== undefined && row.claim !== claim;
  const runWork = async (tx: Tx, expired: AbortSignal): Promise<Reached> => {
    try {
      return await sql.runCallback(tx, work, expired);
    } catch (error) {
      expired.throwIfAborted();
      // A good record must not become a dead letter because the connection was lost. No list of error codes covers every lost connection,
      // so we test the connection with a query.
      const found = await rows.readEach(tx, partitions).catch((failure: unknown) => {
        if (!isCausedByWrites(failure) && !isDenied(failure)) throw error;
      });
      // If our claim is gone, the transaction was rolled back during the callback. SQLite is exempt, because it rolls back by itself after
      // some errors, so a missing claim there does not show that the callback has ended the transaction.
      if (found?.some(hasLostClaim) === true && !isEmbedded) await onRolledBack(tx, error);
      if (!isTransient(error) && !(error instanceof SqlError)) verdict.rejection = { kind: "rejected", error };
      throw error;
    }
  };
  try {
    return await sql.locking(clock, timeoutMs, async (tx, expired): Promise<Outcome> => {
      await lockRows(tx);
      const locked = await rows.readEach(tx, partitions);
      if (expected.some(({ nextOffset }, at) => locked[at]?.nextOffset !== nextOffset)) {
        // The transaction is committed, so the other rows must not keep an open claim.
        if (locked.some((row) => row?.claim === claim)) await closeRows(tx);
        return { kind: "unaligned" };
      }
      const broken = expected.filter((_, at) => hasLostClaim(locked[at]) && locked[at]?.isOpen === true);
      if (broken.length > 0) throw brokenError(table, group, broken);
      if (locked.some(hasLostClaim)) throw noEffectError("UPDATE", table);
      const positions = await runWork(tx, expired);
      verdict.isWorkDone = true;
      // The offsets are stored last. In Postgres that fails if the callback has caught the error of an earlier statement, whereas
      // COMMIT would roll back silently.
      await closeRows(tx, positions);
      const stored = await rows.readEach(tx, partitions);
      if (stored.some(hasLostClaim)) await onRolledBack(tx);
      if (stored.some((row) => row === undefined || row.isOpen)) throw unreachableError(table, subject);
      return { kind: "committed", positions };
    });
  } catch (cause) {
    if (verdict.fatal !== undefined) throw verdict.fatal;
    if (verdict.rejection !== undefined) return verdict.rejection;
    if (verdict.isWorkDone !== true) throw cause;
    if (isDenied(cause)) throw unreachableError(table, subject, cause);
    if (!isCausedByWrites(cause)) throw cause;
    const why = `a deferred constraint has failed, or the callback has caught the error of a statement: ${describe(cause)}`;
    return { kind: "rejected", error: new Error(`Cannot commit records of ${labelsOf(expected)}: ${why}`, { cause }) };
  }
}

function keyOf({ partition: { topic, partition } }: Expected): TopicPartition {
  return { topic: topic.name, partition };
}

function labelsOf(expected: readonly Expected[]): string {
  return expected.map(({ partition }) => partition.label).join(", ");
}

function subjectOf(group: string, expected: readonly Expected[]): string {
  return `${labelsOf(expected)} for group "${group}"`;
}

function brokenError(table: string, group: string, expected: readonly Expected[], cause?: unknown): SqlError {
  const offset = expected.map(({ nextOffset }) => nextOffset).join(", ");
  const why = `a callback has run on after a COMMIT or ROLLBACK of its transaction, so the records from offset ${offset} on may be applied in part`;
  const fix = `Undo those writes, use savepoints in the callback, and run: update ${table} set claim = null where claim like 'open %'`;
  return new SqlError("INVALID_STATE", `Cannot continue ${subjectOf(group, expected)}: ${why}. ${fix}`, { cause });
}

function unreachableError(table: string, subject: string, cause?: unknown): SqlError {
  const fix = "If the callback changes the role, end it with RESET ROLE, or let that role read and update all rows of the table";
  return new SqlError(
    "INVALID_STATE",
    `Cannot store the offset of ${subject}: its row of ${table} is out of reach after the callback. ${fix}`,
    { cause },
  );
}
