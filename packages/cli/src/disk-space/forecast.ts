// Computes what a deletion of records frees. A replica deletes a segment file once the log start offset has reached the segment's end.
import type { pb } from "@ottla/protocol";
import type { BrokerDisk, StoredPartition, TopicStorage } from "./topic-storage.ts";

/** The first offset to keep, or "end" to keep no record. */
export type Before = number | "end";

export interface PartitionForecast {
  readonly partition: number;
  /** The number of offsets that are deleted; null if the leader does not answer. */
  readonly offsets: number | null;
  /** The freed disk space, summed over the replicas whose brokers have listed their segments. */
  readonly freedBytes: number;
}

export interface DiskForecast extends BrokerDisk {
  readonly freedBytes: number;
  /** The bytes that the topic's chosen partitions still occupy on this disk after the deletion. */
  readonly keptBytes: number;
}

/** A trim to suggest to the user: the smallest trim of one partition that frees more than the planned deletion on every replica. */
export interface FurtherTrim {
  readonly partition: number;
  readonly before: Before;
  readonly moreOffsets: number;
  readonly moreBytes: number;
  /** The offsets that the partition has afterwards. */
  readonly leftOffsets: number;
}

export interface Forecast {
  readonly partitions: readonly PartitionForecast[];
  readonly disks: readonly DiskForecast[];
  /** The trim that frees the most comes first. */
  readonly furtherTrims: readonly FurtherTrim[];
}

/** A negative value means no limit. */
export interface RetentionLimits {
  readonly ms: number;
  readonly bytes: number;
  /** Whether retention.ms stays as it is. If it is the default, it then continues to spare the unfinished jobs of share groups. */
  readonly keepsMs?: boolean;
}

export function forecastDeletion(storage: TopicStorage, beforeOf: (partition: StoredPartition) => Before): Forecast {
  const deletions = storage.partitions.map((stored) => {
    const before = beforeOf(stored);
    return { stored, offset: before === "end" ? Infinity : before };
  });
  return {
    partitions: deletions.map(({ stored, offset }) => ({
      partition: stored.partition,
      offsets: stored.offsets === null ? null : offsetsBefore(stored.offsets, offset),
      freedBytes: bytesBefore(segmentsOf(stored), offset),
    })),
    disks: storage.disks.map((disk) => {
      const freedBytes = sum(deletions.map(({ stored, offset }) => bytesBefore(segmentsOf(stored, disk.nodeId), offset)));
      const sizeBytes = sum(deletions.map(({ stored }) => bytesBefore(segmentsOf(stored, disk.nodeId), Infinity)));
      return { ...disk, freedBytes, keptBytes: sizeBytes - freedBytes };
    }),
    furtherTrims: deletions
      .flatMap(({ stored, offset }) => furtherTrim(stored, offset) ?? [])
      .toSorted((a, b) => b.moreBytes - a.moreBytes),
  };
}

/**
 * Predicts the offset before which the leader's next retention check deletes all records. This repeats the rule of `startAfterRetention` in
 * `@ottla/log`: the leader deletes whole segments, oldest first. It deletes the active segment only for retention.ms, never for
 * retention.bytes.
 */
export function offsetAfterRetention({ leader, replicas, offsets }: StoredPartition, { ms, bytes, keepsMs }: RetentionLimits): number {
  const { segments = [], heldFrom = Infinity } = replicas.find(({ nodeId }) => nodeId === leader) ?? {};
  let excessBytes = bytesBefore(segments, Infinity) - bytes;
  let offset = 0;
  for (const { endOffset, sizeBytes, ageMs, active } of segments) {
    const isExpired = ms >= 0 && ageMs > ms && !(keepsMs === true && endOffset > heldFrom);
    const exceedsSize = bytes >= 0 && excessBytes >= sizeBytes && !active;
    if ((!isExpired && !exceedsSize) || endOffset > (offsets?.end ?? Infinity)) break;
    excessBytes -= sizeBytes;
    offset = endOffset;
  }
  return offset;
}

/** Whether the broker refuses writes now, and still will after the deletion. */
export function staysFull({ freeBytes, freedBytes, minFreeBytes }: DiskForecast): boolean {
  return minFreeBytes !== null && freeBytes + freedBytes < minFreeBytes;
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

function furtherTrim(stored: StoredPartition, offset: number): FurtherTrim | null {
  const { partition, offsets, replicas } = stored;
  const nextEnds = replicas.flatMap(({ segments }) => segments.find(({ endOffset }) => endOffset > offset)?.endOffset ?? []);
  if (offsets === null || nextEnds.length === 0) return null;
  // Each replica rolls its segments independently, so their end offsets may differ. The highest offset frees a segment on every replica.
  const next = Math.max(...nextEnds);
  const segments = segmentsOf(stored);
  // We suggest `--before end` instead of a number if the offset is above the high watermark, or if a segment to delete is still active.
  // Producers may append to an active segment before the user runs the suggested command. A trim to the segment's present end offset would
  // then leave records in the segment, and the broker could not delete the file.
  const needsEnd = next > offsets.end || segments.some(({ active, endOffset }) => active && nextEnds.includes(endOffset));
  const until = needsEnd ? Infinity : next;
  return {
    partition,
    before: needsEnd ? "end" : next,
    moreOffsets: offsetsBefore(offsets, until) - offsetsBefore(offsets, offset),
    moreBytes: bytesBefore(segments, until) - bytesBefore(segments, offset),
    leftOffsets: offsetsBefore(offsets, Infinity) - offsetsBefore(offsets, until),
  };
}

/** The segments of all known replicas, or of the replica on one broker. */
function segmentsOf({ replicas }: StoredPartition, onlyNodeId?: number): pb.LogSegment[] {
  return replicas.filter(({ nodeId }) => onlyNodeId === undefined || nodeId === onlyNodeId).flatMap(({ segments }) => segments);
}

function bytesBefore(segments: readonly pb.LogSegment[], offset: number): number {
  return sum(segments.filter(({ endOffset }) => endOffset <= offset).map(({ sizeBytes }) => sizeBytes));
}

function offsetsBefore({ start, end }: { readonly start: number; readonly end: number }, offset: number): number {
  return Math.max(0, Math.min(offset, end) - start);
}
