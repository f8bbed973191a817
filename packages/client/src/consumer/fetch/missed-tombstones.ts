// If compaction has removed a tombstone ahead of a reader, that reader may keep a deleted key. Only the reader knows whether it keeps
// anything, so every such reader is told, once, and reads on.
import { errorLogger, type Logger } from "@ottla/runtime";
import type { pb } from "@ottla/protocol";
import { ConsumeError } from "../../errors.ts";
import type { TopicPartitionOffset } from "../../records.ts";
import type { Partition } from "../partitions/partition.ts";
import type { ConsumerSettings } from "../settings.ts";

const NAMED_PARTITIONS_MAX = 3;

/** How far a log is compacted. */
export type Compaction = Pick<pb.FetchedPartition, "logStartOffset" | "compactedTo" | "tombstonesRemovedTo">;

/** A reader's position, and the log that it reads there. */
export interface CompactedPosition extends TopicPartitionOffset {
  readonly log: Compaction;
}

/**
 * Decides whether a reader has missed tombstones.
 * @param neededFrom what the previous check of this reader returned; null for its first check, at which the log's start is a fresh start
 * @returns `neededFrom`: removed tombstones below this offset are no news to the reader
 */
export function checkTombstones({ offset, log }: CompactedPosition, neededFrom: number | null): { isMissed: boolean; neededFrom: number } {
  // A reader that begins now never sees the values that compaction has removed, so it does not need their tombstones. Using the same
  // offset after a miss keeps a running compaction, which removes tombstones bit by bit, from causing one report after another.
  const compactedTo = Math.max(log.tombstonesRemovedTo, log.compactedTo);
  if (offset === 0 || (neededFrom === null && offset <= log.logStartOffset)) return { isMissed: false, neededFrom: compactedTo };
  const isMissed = log.tombstonesRemovedTo > Math.max(offset, neededFrom ?? 0);
  return { isMissed, neededFrom: isMissed ? compactedTo : (neededFrom ?? 0) };
}

/** What every interface tells a reader that has missed tombstones at these positions. */
export function missedTombstonesNotice(missed: readonly CompactedPosition[]): string {
  const named = missed
    .slice(0, NAMED_PARTITIONS_MAX)
    .map(({ topic, partition, offset, log }) => `offsets ${offset} to ${log.tombstonesRemovedTo - 1} of ${topic}-${partition}`);
  const others = missed.length > named.length ? `, and ${missed.length - named.length} more` : "";
  return `Compaction has removed tombstones in ${named.join(", ")}${others}. State that was built from earlier records may keep deleted keys: rebuild it from the beginning of the topic. Raise delete.retention.ms to allow longer pauses`;
}

type TombstoneSettings = Pick<ConsumerSettings, "group" | "expectsDeletedRecords" | "onMissedTombstones">;

/** Applies {@link checkTombstones} to the fetches of a consumer. */
export class MissedTombstones {
  readonly #settings: TombstoneSettings;
  readonly #logger: Logger;
  /** By topic id and partition, the offset below which the reader was told. It outlasts seeks and rebalances. */
  toldTo = new Map<string, number>();

  constructor(settings: TombstoneSettings, logger: Logger) {
    this.#settings = settings;
    this.#logger = logger;
  }

  /** Call this before the records of the answer are buffered.
   * @returns the error with which the partition fails, for a reader that rebuilds its state */
  onFetched(partition: Partition, log: Compaction): ConsumeError | null {
    const { group, expectsDeletedRecords, onMissedTombstones } = this.#settings;
    const position = { topic: partition.topic.name, partition: partition.partition, offset: partition.fetchOffset, log };
    // Stored progress may lie exactly at the log's start, if retention has deleted what was read.
    const isStored = position.offset === partition.committed || onMissedTombstones !== null;
    const { isMissed, neededFrom } = checkTombstones(position, partition.needsTombstonesFrom ?? (isStored ? 0 : null));
    if (isMissed && onMissedTombstones !== null)
      return onMissedTombstones(position)
        ? new ConsumeError("OFFSET_OUT_OF_RANGE", position.topic, position.partition, missedTombstonesNotice([position]))
        : null;
    partition.needsTombstonesFrom = neededFrom;
    if (!isMissed || expectsDeletedRecords) return null;
    const key = `${partition.topic.id}/${partition.partition}`;
    if (log.tombstonesRemovedTo <= (this.toldTo.get(key) ?? 0)) return null;
    this.toldTo.set(key, neededFrom);
    // The default logger shows only errors, as process warnings.
    this.#logger[this.#logger === errorLogger ? "error" : "warn"](
      { group, topic: position.topic, partition: position.partition, code: "MISSED_TOMBSTONES" },
      missedTombstonesNotice([position]),
    );
    return null;
  }
}
