import { pushTo } from "@ottla/host";
import { batches, type pb } from "@ottla/protocol";

/**
 * Orders aborted transactions by their first records in a response. kafkajs takes at most one from this list for each record. In the order
 * of first offsets it would deliver aborted records whenever several transactions have begun before the response.
 */
export function inOrderOfRecords(
  aborted: readonly pb.AbortedTransaction[],
  records: readonly Uint8Array[],
): readonly pb.AbortedTransaction[] {
  if (aborted.length < 2) return aborted;
  const waiting = new Map<number, pb.AbortedTransaction[]>();
  // Each producer's earliest comes last.
  for (const each of aborted.toSorted((one, other) => other.firstOffset - one.firstOffset)) pushTo(waiting, each.producerId, each);
  const ordered: pb.AbortedTransaction[] = [];
  for (const part of records)
    for (const { header } of batches(part)) {
      const own = header.recordCount > 0 ? (waiting.get(header.producerId) ?? []) : [];
      while ((own.at(-1)?.firstOffset ?? Infinity) <= header.lastOffset) ordered.push(...own.splice(-1));
    }
  return [...ordered, ...[...waiting.values()].flatMap((own) => own.toReversed())];
}
