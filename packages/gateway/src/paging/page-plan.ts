import type { Ottla } from "@ottla/client";
import { assert } from "@ottla/protocol";
import {
  compileFilter,
  type Filter,
  findEndOffsets,
  findStartOffsets,
  offsetsAt,
  parsePosition,
  type RecordPart,
  UsageError,
} from "@ottla/records";
import { findMissedTombstones, type NeededTombstones } from "../reading/needed-tombstones.ts";
import { ISOLATION, partitionsOf, type RecordSelection } from "../reading/reading.ts";
import { checkTopic, neededTombstonesOf, parseCursor, withTopic, writeCursor } from "./cursor.ts";
import type { Direction, OffsetRange } from "./merge.ts";

const DEFAULT_RECORDS = 100;
const MAX_RECORDS = 1000;

/** A request for a page, resolved to offsets. */
export interface PagePlan {
  readonly owner: string;
  readonly topic: string;
  readonly topicId: string;
  readonly direction: Direction;
  /** The offsets that each partition has, and the one at which the page begins. */
  readonly logs: readonly (OffsetRange & { readonly from: number })[];
  /** The cursor for paging in the other direction; null if nothing lies there. */
  readonly previous: string | null;
  /** What to tell the reader if an open transaction hides the newest records of the topic; otherwise null. */
  readonly openTransaction: string | null;
  /** What the cursors carry. */
  readonly neededTombstones: NeededTombstones;
  /** What to tell the reader if it continues before removed tombstones; otherwise null. */
  readonly missedTombstones: string | null;
  readonly filter: Filter;
  readonly decode: readonly RecordPart[];
  readonly includesSentBack: boolean;
  readonly limit: number;
  readonly hasProgress: boolean;
}

/** @param page the parameters `page` and `cursor`; a cursor overrides `wanted.from`
 * @throws UsageError, ProtocolError */
export async function planPage(
  ottla: Ottla,
  wanted: RecordSelection,
  { direction, cursor }: { direction: string; cursor: string | undefined },
  signal: AbortSignal,
): Promise<PagePlan> {
  const { topic, filter, decode = [], progress = false, includesSentBack = false } = wanted;
  if (direction !== "newer" && direction !== "older")
    throw new UsageError(`page is ${JSON.stringify(direction)}; it must be newer or older`);
  const limit = wanted.limit === Infinity ? DEFAULT_RECORDS : wanted.limit;
  if (limit > MAX_RECORDS) throw new UsageError(`limit is ${limit}; a page has at most ${MAX_RECORDS} records`);
  compileFilter(filter);
  const place = cursor === undefined ? parsePosition("from", wanted.from) : parseCursor(cursor);
  const admin = ottla.admin();
  const [described] = await admin.describeTopics([topic], { signal });
  assert(described !== undefined, `describeTopics neither returned nor rejected ${topic}`);
  if (cursor !== undefined) checkTopic(cursor, described);
  const partitions = partitionsOf(described, wanted).toSorted((one, other) => one.partition - other.partition);
  const options = { signal, isolation: ISOLATION } as const;
  const [starts, { ends, highWatermarks, openTransaction }] = await Promise.all([
    offsetsAt(admin, partitions, "earliest", options),
    findEndOffsets(ottla, partitions, { kind: "end" }, options),
  ]);
  const ranges = starts.map((start) => {
    const end = ends.endOffsetOf(start);
    return { partition: start.partition, start: Math.min(start.offset, end), end };
  });
  let offsets: readonly number[];
  if (place instanceof Map) offsets = ranges.map(({ partition }) => place.get(partition) ?? 0);
  else if (place.kind === "beginning" || place.kind === "end")
    offsets = ranges.map(({ start, end }) => (place.kind === "end" ? end : start));
  else offsets = await findStartOffsets(ottla, partitions, place, options, () => {});
  const logs = ranges.map((range, at) => ({ ...range, from: clamp(offsets[at] ?? 0, range) }));
  const boundaries = logs.map(({ partition, from }) => ({ topic, partition, offset: from }));
  const needed = neededTombstonesOf(cursor ?? "");
  const missedTombstones = await findMissedTombstones(ottla, boundaries, needed, highWatermarks, signal);
  const hasPrevious = logs.some(({ start, from, end }) => (direction === "newer" ? start < from : from < end));
  const previous = hasPrevious ? withTopic(writeCursor(boundaries, needed), described.id) : null;
  return {
    owner: wanted.owner,
    topic,
    topicId: described.id,
    direction,
    logs,
    previous,
    openTransaction,
    neededTombstones: needed,
    // A reader that goes backwards does not continue anything.
    missedTombstones: direction === "newer" ? missedTombstones : null,
    filter,
    decode,
    includesSentBack,
    limit,
    hasProgress: progress,
  };
}

function clamp(offset: number, { start, end }: OffsetRange): number {
  return Math.min(Math.max(offset, start), end);
}
