// A cursor is the text for a place between two pages, which is one offset for each partition: `o0.5k.3-1z`. Its first part is the base,
// which stands for the partitions that are not listed. Earlier releases also wrote a time there (`tmjn4x2ab-7.41-9c`). That is shorter, but
// late records and compaction move the offsets of a time.
import { UsageError } from "@ottla/records";
import type { Boundary, Moment } from "./merge.ts";

/** The same offset in all partitions; or the first record of each that is not before a moment. */
export type CursorBase = { readonly offset: number } | Moment;

export interface Cursor {
  readonly base: CursorBase;
  /** The offsets of the partitions for which the base is wrong. */
  readonly offsets: ReadonlyMap<number, number>;
}

const RADIX = 36;
/** Precedes the mark of the topic. */
const TOPIC_ENTRY = ".zzzzzz-";
const BASE = /^(?:o([\da-z]{1,11})|t([\da-z]{1,11})-([\da-z]{1,6}))$/;
/** How many partitions are left out before this one, if any, and its offset. */
const ENTRY = /^(?:([\da-z]{1,6})-)?([\da-z]{1,11})$/;

/** The timestamp to look up in a partition. Among equal timestamps, lower partitions are older. */
export function timestampIn(partition: number, moment: Moment): number {
  return Math.max(0, moment.timestamp + (partition < moment.partition ? 1 : 0));
}

/** @param boundaries in the order of partitions */
export function writeCursor(boundaries: readonly Boundary[]): string {
  const listed = boundaries.filter(({ offset }) => offset > 0);
  const entries = listed.map(({ partition, offset }, at) => {
    const skipped = partition - (listed[at - 1]?.partition ?? -1) - 1;
    return `${skipped === 0 ? "" : `${digits(skipped)}-`}${digits(offset)}`;
  });
  return ["o0", ...entries].join(".");
}

/** Ties a cursor to its topic, because its offsets mean other records in a later topic of that name. */
export function withTopic(cursor: string, topicId: string): string {
  return `${cursor}${TOPIC_ENTRY}${digits(Buffer.from(topicId, "base64url").readUInt32BE(0))}`;
}

/** @throws UsageError if the cursor is tied to another topic */
export function checkTopic(cursor: string, { name, id }: { readonly name: string; readonly id: string }): void {
  if (cursor.includes(TOPIC_ENTRY) && !cursor.endsWith(withTopic("", id)))
    throw new UsageError(`cursor is of another topic, or "${name}" was deleted and created again; start again at the first page`);
}

/** @throws UsageError */
export function parseCursor(text: string): Cursor {
  const [head = "", ...entries] = text.split(".");
  const number = (given: string | undefined): number => {
    const value = Number.parseInt(given ?? "", RADIX);
    if (Number.isSafeInteger(value)) return value;
    throw new UsageError(`cursor is ${JSON.stringify(text.slice(0, 60))}; it must be the "next" or "previous" of a page, unchanged`);
  };
  const [, offset, timestamp, tiedPartition] = BASE.exec(head) ?? [];
  const base = offset === undefined ? { timestamp: number(timestamp), partition: number(tiedPartition) } : { offset: number(offset) };
  const offsets = new Map<number, number>();
  let partition = -1;
  for (const entry of entries) {
    const [, skipped = "0", itsOffset] = ENTRY.exec(entry) ?? [];
    partition += number(skipped) + 1;
    offsets.set(partition, number(itsOffset));
  }
  return { base, offsets };
}

function digits(value: number): string {
  return value.toString(RADIX);
}
