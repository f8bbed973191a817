// The node remembers nothing between requests, so cursors and event ids carry the result of `checkTombstones` to the next one.
import type { Ottla, TopicPartitionOffset } from "@ottla/client";
import { checkTombstones, type CompactedPosition, describeCompaction, missedTombstonesNotice } from "@ottla/client/internal";

/** A partition without a leader must not keep a reader from following the others. {@link reportMissedTombstones} still covers it. */
const LEADER_WAIT_MS = 5_000;

/** By partition, the offset below which removed tombstones are no news to a reader. It lists only offsets that were ahead of the reader. */
export type NeededTombstones = Map<number, number>;

/** Checks the start of a read, so that the response can tell the reader in a header. It updates `needed`.
 * @param highWatermarks those that the caller has just listed, if any
 * @returns what to tell the reader; null if it misses nothing */
export async function findMissedTombstones(
  ottla: Ottla,
  starts: readonly TopicPartitionOffset[],
  needed: NeededTombstones,
  highWatermarks: readonly TopicPartitionOffset[],
  signal: AbortSignal,
): Promise<string | null> {
  const ends = new Map(highWatermarks.map(({ partition, offset }) => [partition, offset]));
  // Nothing is compacted beyond the end of a log. A topic's settings prove nothing, because it may have been compacted under earlier ones.
  const behind = starts.filter(({ partition, offset }) => offset < (ends.get(partition) ?? Infinity));
  const logs = await describeCompaction(ottla.context.cluster, behind, { signal, silenceMs: LEADER_WAIT_MS }, ends);
  const missed = behind.flatMap((start) => {
    const log = logs.get(start.partition);
    return log !== undefined && check({ ...start, log }, needed) ? { ...start, log } : [];
  });
  return missed.length === 0 ? null : missedTombstonesNotice(missed);
}

/** The consumer's option `onMissedTombstones`, for tombstones that are removed while a read runs. It updates `needed`. */
export function reportMissedTombstones(needed: NeededTombstones, report: (notice: string) => void): (position: CompactedPosition) => false {
  return (position) => {
    if (check(position, needed)) report(missedTombstonesNotice([position]));
    return false;
  };
}

function check(position: CompactedPosition, needed: NeededTombstones): boolean {
  const { isMissed, neededFrom } = checkTombstones(position, needed.get(position.partition) ?? null);
  if (neededFrom > position.offset) needed.set(position.partition, neededFrom);
  else needed.delete(position.partition);
  return isMissed;
}
