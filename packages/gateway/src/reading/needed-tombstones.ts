// A reader that continues at an offset needs every tombstone from there on, or it keeps deleted keys. A reader that begins never sees the
// values that compaction has removed, so it needs only the tombstones that were not compacted yet. The node remembers nothing between
// requests, so cursors and event ids carry that offset until the reader has passed it.
import type { Ottla, TopicPartition } from "@ottla/client";
import { describeCompaction } from "@ottla/client/internal";
import { ProtocolError } from "@ottla/protocol";

/** A partition without a leader must not keep a reader from following the others. {@link tombstoneCheck} still covers it. */
const LEADER_WAIT_MS = 5_000;

/** By partition, the offset from which on a reader needs every tombstone. It lists only partitions where that is ahead of the reader. */
export type NeededTombstones = ReadonlyMap<number, number>;

/** A range of offsets, with both ends, in which the reader needs tombstones that may be gone. */
export interface MissedRange extends TopicPartition {
  readonly first: number;
  readonly last: number;
}

/** @param earlier what the earlier request needed: empty if only its offset is known, and null if the reader begins now
 * @param highWatermarks those that the caller has just listed, if any */
export async function findNeededTombstones(
  ottla: Ottla,
  starts: readonly (TopicPartition & { readonly offset: number })[],
  earlier: NeededTombstones | null,
  highWatermarks: readonly (TopicPartition & { readonly offset: number })[],
  signal: AbortSignal,
): Promise<{ needed: NeededTombstones; missed: MissedRange | null }> {
  const ends = new Map(highWatermarks.map(({ partition, offset }) => [partition, offset]));
  // Nothing is compacted beyond the end of a log. A topic's settings prove nothing, because it may have been compacted under earlier ones.
  const behind = starts.filter(({ partition, offset }) => offset < (ends.get(partition) ?? Infinity));
  const logs = await describeCompaction(ottla.context.cluster, behind, { signal, silenceMs: LEADER_WAIT_MS }, ends);
  const needed = new Map<number, number>();
  let missed: MissedRange | null = null;
  for (const { topic, partition, offset } of starts) {
    const { logStartOffset = 0, compactedTo = 0, tombstonesRemovedTo = 0 } = logs.get(partition) ?? {};
    const begins = earlier === null || offset <= logStartOffset;
    const from = begins ? Math.max(compactedTo, tombstonesRemovedTo) : (earlier.get(partition) ?? 0);
    if (from > offset) needed.set(partition, from);
    if (tombstonesRemovedTo > Math.max(from, offset)) missed ??= { topic, partition, first: offset, last: tombstonesRemovedTo - 1 };
  }
  return { needed, missed };
}

/** The options with which a consumer fails if compaction removes a needed tombstone while it reads.
 * @param needed null for a reader that needs none */
export function tombstoneCheck(needed: NeededTombstones | null): {
  onlyLooks: true;
  failsOnMissedTombstones?: (partition: TopicPartition, removedTo: number) => boolean;
} {
  if (needed === null) return { onlyLooks: true };
  return { onlyLooks: true, failsOnMissedTombstones: ({ partition }, removedTo) => removedTo > (needed.get(partition) ?? 0) };
}

export function missedTombstonesHint({ topic, partition, first, last }: MissedRange): string {
  return `Compaction has removed tombstones or transaction markers in offsets ${first} to ${last} of ${topic}-${partition}, so a key may have been deleted there without a record that shows it`;
}

export function missedTombstonesError(missed: MissedRange): ProtocolError {
  return new ProtocolError(
    "OFFSET_OUT_OF_RANGE",
    `Cannot continue at offset ${missed.first} of ${missed.topic}-${missed.partition}. ${missedTombstonesHint(missed)}. ` +
      "If you keep state from earlier records, discard it and read from the beginning, in one request or with the cursors of pages. Raise delete.retention.ms to allow longer pauses. " +
      "If you keep no such state, or began at the beginning less than delete.retention.ms ago, add only-looks (in gRPC, only_looks)",
  );
}
