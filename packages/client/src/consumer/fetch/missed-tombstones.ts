import type { Logger } from "@ottla/runtime";
import type { pb } from "@ottla/protocol";
import { ConsumeError } from "../../errors.ts";
import type { SeekTarget } from "../api.ts";
import type { Partition } from "../partitions/partition.ts";
import type { ConsumerSettings } from "../settings.ts";

type TombstoneSettings = Pick<ConsumerSettings, "group" | "expectsDeletedRecords" | "failsOnMissedTombstones" | "onlyLooks">;

/** @returns -1 for a target that a program cannot have stored as its progress, such as a time */
export function offsetOfTarget(target: SeekTarget | null): number {
  if (typeof target === "number") return target;
  return target !== null && typeof target === "object" && "offset" in target ? target.offset : -1;
}

/** The offset up to which the reader has got records of the partition, across seeks; -1 if it has got none. */
export function readUntilOf({ offsets, readUntilLastSeek }: Partition): number {
  return Math.max(readUntilLastSeek, offsets.lastDelivered < 0 ? -1 : offsets.position);
}

/** Reports that compaction has removed tombstones which the reader has not got, and whose keys it may still have. */
export class MissedTombstones {
  readonly #settings: TombstoneSettings;
  readonly #logger: Logger;

  constructor(settings: TombstoneSettings, logger: Logger) {
    this.#settings = settings;
    this.#logger = logger;
  }

  /** Call this before the partition moves.
   * @param isStored whether the target is known to be the reader's stored progress, whatever it was delivered before */
  onSeek(partition: Partition, target: SeekTarget, isStored: boolean): void {
    const offset = offsetOfTarget(target);
    const readUntil = isStored ? -1 : readUntilOf(partition);
    partition.readUntilLastSeek = readUntil;
    if (offset >= 0 && offset <= readUntil) {
      // The reader repeats records, and still needs the tombstones that it has not reached.
      partition.needsTombstonesFrom = Math.max(partition.needsTombstonesFrom ?? 0, readUntil);
      return;
    }
    partition.needsTombstonesFrom = null;
    // A reader that jumps ahead after it has read records skips the rest on purpose.
    partition.givenStartOffset = readUntil < 0 ? offset : -1;
  }

  /** Call this before the records of the answer are buffered.
   * @returns the error with which the partition fails in place of a report, for a reader that rebuilds its state */
  onFetched(partition: Partition, { tombstonesRemovedTo, compactedTo, logStartOffset }: pb.FetchedPartition): ConsumeError | null {
    const { group, expectsDeletedRecords, failsOnMissedTombstones, onlyLooks } = this.#settings;
    const { fetchOffset: from, label } = partition;
    // A reader that begins now never sees the values that compaction has removed, so it does not need their tombstones.
    const notNeededNow = Math.max(tombstonesRemovedTo, compactedTo);
    const mayBeStoredOffset = from === partition.givenStartOffset && from > logStartOffset && !onlyLooks;
    const resumes = from === partition.committed || mayBeStoredOffset || failsOnMissedTombstones !== null;
    if (from === 0) partition.needsTombstonesFrom = notNeededNow;
    partition.needsTombstonesFrom ??= resumes ? from : notNeededNow;
    if (tombstonesRemovedTo <= Math.max(from, partition.needsTombstonesFrom)) return null;

    const place = { topic: partition.topic.name, partition: partition.partition };
    const reader = group === null ? "this consumer" : `group "${group}"`;
    // The broker counts removed transaction markers too, and a stored offset does not tell when the reading began.
    const what = `${reader} may have missed tombstones in offsets ${from} to ${tombstonesRemovedTo - 1} of ${label}, because compaction has removed tombstones or transaction markers there`;
    if (failsOnMissedTombstones !== null)
      return failsOnMissedTombstones(place, tombstonesRemovedTo)
        ? new ConsumeError("OFFSET_OUT_OF_RANGE", place.topic, place.partition, what)
        : null;
    // A running compaction raises `tombstonesRemovedTo` bit by bit, which must not repeat the message for each fetch.
    partition.needsTombstonesFrom = notNeededNow;
    // A client without a logger reports only errors.
    this.#logger[expectsDeletedRecords ? "debug" : "error"](
      { ...place, from, to: tombstonesRemovedTo },
      `${what}; continuing. State that was built from earlier records may keep deleted keys: discard it and read the topic from the beginning (for a stream application, run "ottla streams reset"). Nothing is wrong if there is no such state, or if the reading began at the beginning less than delete.retention.ms ago, and was only interrupted. Raise that setting to allow longer pauses`,
    );
    return null;
  }
}
