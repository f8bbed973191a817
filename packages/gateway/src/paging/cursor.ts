// A cursor is the text for a place between two pages, which is one offset for each partition: `o0.5k.3-1z`. The partitions that it does not
// list are at offset 0.
import { UsageError } from "@ottla/records";
import type { NeededTombstones } from "../reading/needed-tombstones.ts";
import type { Boundary } from "./merge.ts";

const HEAD = "o0";
const RADIX = 36;
/** Precedes the mark of the topic. */
const TOPIC_ENTRY = ".zzzzzz-";
/** Precedes a second list of offsets: the {@link NeededTombstones}. */
const TOMBSTONES_ENTRY = ".zzzzzy-0";
/** How many partitions are left out before this one, if any, and its offset. */
const ENTRY = /^(?:([\da-z]{1,6})-)?([\da-z]{1,11})$/;

/** @param boundaries in the order of partitions */
export function writeCursor(boundaries: readonly Boundary[], neededTombstones: NeededTombstones = new Map()): string {
  const ahead = boundaries.flatMap(({ partition, offset }) => {
    const from = neededTombstones.get(partition) ?? 0;
    return from > offset ? { partition, offset: from } : [];
  });
  return writeList(HEAD, boundaries) + (ahead.length === 0 ? "" : writeList(TOMBSTONES_ENTRY, ahead));
}

function writeList(head: string, boundaries: readonly Boundary[]): string {
  const listed = boundaries.filter(({ offset }) => offset > 0);
  const entries = listed.map(({ partition, offset }, at) => {
    const skipped = partition - (listed[at - 1]?.partition ?? -1) - 1;
    return `${skipped === 0 ? "" : `${digits(skipped)}-`}${digits(offset)}`;
  });
  return [head, ...entries].join(".");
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

/** @returns the offsets of the listed partitions
 * @throws UsageError */
export function parseCursor(text: string): Map<number, number> {
  const [head, ...entries] = text.split(".");
  const offsets = new Map<number, number>();
  let partition = -1;
  for (const entry of entries) {
    const [, skipped = "0", offset = ""] = ENTRY.exec(entry) ?? [];
    partition += Number.parseInt(skipped, RADIX) + 1;
    offsets.set(partition, Number.parseInt(offset, RADIX));
  }
  if (head === HEAD && [...offsets.values()].every(Number.isSafeInteger)) return offsets;
  throw new UsageError(`cursor is ${JSON.stringify(text.slice(0, 60))}; it must be the "next" or "previous" of a page, unchanged`);
}

/** @param cursor one that {@link parseCursor} accepts */
export function neededTombstonesOf(cursor: string): NeededTombstones {
  const [, list = ""] = cursor.split(TOMBSTONES_ENTRY);
  return parseCursor(`${HEAD}${list}`);
}

function digits(value: number): string {
  return value.toString(RADIX);
}
