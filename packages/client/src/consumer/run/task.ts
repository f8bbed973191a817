import { asBuffer } from "@ottla/runtime";
import { decodeRecord, decodeRecords } from "../decode/decode.ts";
import type { Cursor, Partition, RawRecord } from "../partitions/partition.ts";
import type { RunSettings } from "./settings.ts";

/** A record, or a batch of them, that the callback of `run` has to process. */
export interface Task {
  readonly partition: Partition;
  /**
   * The value of `partition.generation` when the task's records were buffered. Each seek increments that counter, which makes the task
   * obsolete.
   */
  readonly generation: number;
  readonly records: readonly [RawRecord, ...RawRecord[]];
  /** The partition is processed up to here once this task and all before it are done. */
  readonly nextOffset: number;
  /** Identifies the partition, or the partition and key. Tasks with the same lane run one after the other. */
  readonly lane: string;
  /** Decodes and returns the callback's argument.
   * @throws RecordDecodeError */
  readonly decode: () => unknown;
  done: boolean;
}

/**
 * Creates tasks for the cursor's undelivered records, at most `maxRecords` of them. A cursor holds fetched records of one partition; those
 * before its `index` have been delivered.
 */
export function tasksOf(cursor: Cursor, { each, order }: Pick<RunSettings, "each" | "order">, maxRecords: number): Task[] {
  // No closure may refer to the cursor, or a waiting task would keep all its records in memory.
  const { partition, generation, nextOffset: cursorEnd, highWatermark } = cursor;
  const lastOfCursor = cursor.records.at(-1);
  const isLimited = maxRecords < cursor.records.length - cursor.index;
  const records = cursor.records.slice(cursor.index, isLimited ? cursor.index + maxRecords : undefined);
  // A dead letter that was sent back must not run at the same time as a record of its original partition and key.
  const partitionLane = `${partition.shown.topic}-${partition.partition}`;
  const task = (part: readonly RawRecord[], decode: () => unknown, lane = partitionLane): Task[] => {
    const [first, ...others] = part;
    if (first === undefined) return [];
    const last = part[part.length - 1];
    const nextOffset = last === undefined || last === lastOfCursor ? cursorEnd : last.offset + 1;
    return [{ partition, generation, records: [first, ...others], nextOffset, lane, decode, done: false }];
  };
  if (each === "record")
    return records.flatMap((record) =>
      task([record], () => decodeRecord(partition, record), order === "key" ? laneOfKey(partitionLane, record) : undefined),
    );
  const batch = (part: readonly unknown[]) => ({
    topic: partition.shown.topic,
    partition: partition.shown.partition,
    records: part,
    highWatermark,
  });
  if (partition.codecs === null) return task(records, () => batch(records));
  // The batch is split at the first record that cannot be decoded, so that the records before it are still processed. Those after
  // it stay in the cursor.
  const readable = readablePart(partition, records);
  const unreadable = records.slice(readable.length, readable.length + 1);
  return [
    ...task(records.slice(0, readable.length), () => batch(readable)),
    ...task(unreadable, () => batch(decodeRecords(partition, unreadable))),
  ];
}

/**
 * Decodes the records before the first one that cannot be decoded. `decodeRecords` stops there, and throws only if that is the very first
 * record.
 */
function readablePart(partition: Partition, records: readonly RawRecord[]): readonly unknown[] {
  try {
    return decodeRecords(partition, records);
  } catch {
    return []; // the task of these records throws the error again
  }
}

/** Returns a lane for the records with this key. A record without a key gets a lane of its own, because it needs no order. */
function laneOfKey(label: string, { key, offset }: RawRecord): string {
  if (key === null) return `${label} at ${offset}`;
  return `${label} of ${asBuffer(key).toString("latin1")}`;
}

/** Called before each attempt at a batch. An earlier attempt may have moved the position back. */
export function openBatchOf({ partition, generation, records, nextOffset }: Task): void {
  const lastOffset = (records.at(-1) ?? records[0]).offset;
  partition.openBatch.begin({ generation, firstOffset: records[0].offset, lastOffset });
  if (generation === partition.generation) partition.onDelivered(lastOffset, nextOffset);
}
