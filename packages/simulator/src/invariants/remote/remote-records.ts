import { batchIndexOf } from "../../disk/replica-log.ts";
import { batchText, type CommittedBatch, type CommittedLog, same } from "../committed-log.ts";
import type { RemoteContent } from "./stored-objects.ts";

/**
 * Compares a remote log with the committed batches between two offsets, except for those that compaction may have changed.
 * @returns a description of the first difference, or null
 */
export function remoteDifference(committed: CommittedLog, { batches }: RemoteContent, from: number, until: number): string | null {
  if (until > committed.highWatermark) return `it ends at ${until}, but the high watermark is ${committed.highWatermark}`;
  const bytesFrom = Math.max(from, committed.compactedTo);
  let heldIndex = batchIndexOf(batches, bytesFrom);
  for (const batch of committed.between(bytesFrom, until)) {
    const held = batches[heldIndex];
    if (held !== undefined && same(held, batch)) heldIndex += 1;
    else if (batch.damaged !== true) return `it has ${batchText(held)} where ${batchText(batch)} is committed`;
  }
  return null;
}

/** For each producer whose transaction has no marker below the offset, the first batch of that transaction. */
export function openTransactions(committed: CommittedLog, offset: number): Map<number, CommittedBatch> {
  const open = new Map<number, CommittedBatch>();
  for (const batch of committed.between(0, offset)) {
    if (batch.transaction === "commit" || batch.transaction === "abort") open.delete(batch.producerId);
    else if (batch.transaction === "part" && !open.has(batch.producerId)) open.set(batch.producerId, batch);
  }
  return open;
}
