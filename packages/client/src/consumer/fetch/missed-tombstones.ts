import type { Logger } from "@ottla/runtime";
import type { pb } from "@ottla/protocol";
import { ConsumeError } from "../../errors.ts";
import type { Partition } from "../partitions/partition.ts";
import type { ConsumerSettings } from "../settings.ts";

export type TombstoneSettings = Pick<ConsumerSettings, "group" | "expectsDeletedRecords" | "failsOnMissedTombstones">;

/**
 * Logs an error if compaction has removed tombstones beyond the fetch offset, whose keys the reader may still have. Call this before the
 * records of the answer are buffered.
 * @returns the error with which the partition fails instead, for a reader that rebuilds its state
 */
export function checkForMissedTombstones(
  partition: Partition,
  { tombstonesRemovedTo, compactedTo }: pb.FetchedPartition,
  { group, expectsDeletedRecords, failsOnMissedTombstones }: TombstoneSettings,
  logger: Logger,
): ConsumeError | null {
  const { fetchOffset: from, label } = partition;
  // A reader that begins now never sees the values that compaction has removed, so it does not need their tombstones.
  const notNeededNow = Math.max(tombstonesRemovedTo, compactedTo);
  const resumes = from === partition.committed || failsOnMissedTombstones !== null;
  if (from === 0) partition.needsTombstonesFrom = notNeededNow;
  partition.needsTombstonesFrom ??= resumes ? from : notNeededNow;
  if (tombstonesRemovedTo <= Math.max(from, partition.needsTombstonesFrom)) return null;

  const place = { topic: partition.topic.name, partition: partition.partition };
  const reader = group === null ? "this consumer" : `group "${group}"`;
  // The broker counts removed transaction markers too, and a committed offset does not tell when the group began to read.
  const what = `${reader} may have missed tombstones in offsets ${from} to ${tombstonesRemovedTo - 1} of ${label}, because compaction has removed tombstones or transaction markers there`;
  if (failsOnMissedTombstones !== null)
    return failsOnMissedTombstones(place) ? new ConsumeError("OFFSET_OUT_OF_RANGE", place.topic, place.partition, what) : null;
  // A running compaction raises `tombstonesRemovedTo` bit by bit, which must not repeat the message for each fetch.
  partition.needsTombstonesFrom = notNeededNow;
  // A client without a logger reports only errors.
  logger[expectsDeletedRecords ? "debug" : "error"](
    { ...place, from, to: tombstonesRemovedTo },
    `${what}; continuing. State that was built from earlier records may keep deleted keys: discard it and read the topic from the beginning (for a stream application, run "ottla streams reset"). Nothing is wrong if the reading began at the beginning less than delete.retention.ms ago, and was only interrupted. Raise that setting to allow longer pauses`,
  );
  return null;
}
