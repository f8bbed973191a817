import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { Consumer, Ottla, TopicDescription, TopicPartition } from "@ottla/client";
import { assert, type RecordView } from "@ottla/protocol";
import {
  compileFilter,
  type DecodedRecord,
  EndOffsetTracker,
  type Filter,
  findEndOffsets,
  parsePosition,
  findStartOffsets,
  type RecordDecoder,
  type RecordPart,
  UsageError,
} from "@ottla/records";
import type { UnreadBatch } from "@ottla/client/internal";
import { type ResumePosition, topicTagOf } from "./event-position.ts";
import { findMissedTombstones, type NeededTombstones, reportMissedTombstones } from "./needed-tombstones.ts";
import { holdBatches } from "./read-budget.ts";

export const ISOLATION = "read_committed";
export const PROGRESS_EVERY_MS = 500;
/** The prefetch buffer of one request. It is small because there may be hundreds of slow readers. */
export const PREFETCH_BYTES = 2 << 20;
/** The records that a request has objects for at a time, which a slow reader keeps on the heap. */
const RECORDS_PER_PART = 500;
/** A part also ends at this much JSON, or this much time, from decoding by schema: a few bytes can stand for megabytes. */
const DECODED_BYTES_PER_PART = 1 << 20;
const DECODING_MS_PER_PART = 20;
/** A read lets other work run after this long. The small parts of many partitions share a turn, and so a write to the socket. */
const TURN_MS = 2;

/** The records of a topic that a request asks for. */
export interface RecordSelection {
  /** Whose share of the memory for large batches the request counts against. */
  readonly owner: string;
  readonly topic: string;
  /** The first record, in any form that `ottla consume --from` accepts. */
  readonly from: string;
  /** The first record that is not read, in the same forms; by default the end that the topic has now. */
  readonly until?: string | undefined;
  /** Whether to wait for new records at the end of the topic. */
  readonly follow: boolean;
  readonly partition?: number | undefined;
  readonly filter: Filter;
  /** What is decoded by schema before the filter sees it; nothing by default. */
  readonly decode?: readonly RecordPart[];
  /** Whether only the filter sees what is decoded, and records are returned as they are stored. */
  readonly returnsStored?: boolean | undefined;
  /** The most matching records to return. */
  readonly limit: number;
  /** Whether to report progress. */
  readonly progress?: boolean | undefined;
  /** Whether to return the dead letters that were sent back to a group too, and not only their originals. */
  readonly includesSentBack?: boolean | undefined;
  /** Where an earlier request stopped. It overrides `from`. */
  readonly resumed?: ResumePosition;
}

type Offset = TopicPartition & { readonly offset: number };

/** A {@link RecordSelection} resolved to partitions and offsets. */
export interface ReadPlan {
  readonly owner: string;
  readonly topicTag: number;
  /** The name of the topic if all its partitions are followed, including those added later; null otherwise. */
  readonly followedTopic: string | null;
  /** The partitions that are read, each with its first offset. */
  readonly starts: readonly Offset[];
  /** The offset at which reading stops in each partition (exclusive); null with `follow`. */
  readonly ends: readonly Offset[] | null;
  /** What to tell the reader if an open transaction makes `ends` earlier than requested; otherwise null. */
  readonly openTransaction: string | null;
  readonly filter: Filter;
  readonly decode: readonly RecordPart[];
  readonly returnsStored: boolean;
  readonly includesSentBack: boolean;
  /** What to tell the reader if it continues before removed tombstones; otherwise null. */
  readonly missedTombstones: string | null;
  readonly neededTombstones: NeededTombstones;
  readonly limit: number;
  /** The offset range of each partition against which progress is measured; null if no progress was requested. */
  readonly progressRanges: readonly (Offset & { readonly end: number })[] | null;
}

/** How many offsets have been searched, out of those that existed when reading began. */
export interface ReadProgress {
  readonly searched: number;
  readonly of: number;
}

/** The result of filtering one batch. */
export interface ReadBatch {
  readonly partition: number;
  /** The records that match the filter. */
  readonly records: readonly DecodedRecord[];
  /** The number of records that were searched. */
  readonly count: number;
  /** The offset to go on from. */
  readonly nextOffset: number;
  /** The processor time that the search took. */
  readonly workMs: number;
}

/** Resolves a selection to the partitions to read, with their start and end offsets.
 * @throws UsageError, ProtocolError */
export async function planRead(ottla: Ottla, wanted: RecordSelection, signal: AbortSignal): Promise<ReadPlan> {
  const { topic, partition, from, until, follow, limit, filter, resumed, decode = [], progress = false, includesSentBack = false } = wanted;
  // The filter is compiled here only so that an invalid condition throws before anything is read.
  compileFilter(filter);
  const [fromPosition, untilPosition] = [parsePosition("from", from), parsePosition("until", until ?? "end")];
  if (follow && until !== undefined)
    throw new UsageError("follow and until cannot be combined, because follow never stops reading; leave one of them out");
  const [described] = await ottla.admin().describeTopics([topic], { signal });
  assert(described !== undefined, `describeTopics neither returned nor rejected ${topic}`);
  const partitions = partitionsOf(described, wanted);
  const topicTag = topicTagOf(described.id);
  const options = { signal, isolation: ISOLATION } as const;
  // A request that follows the topic has no end. It needs the current end offsets only to measure its progress.
  const findingEnds = follow && !progress ? null : findEndOffsets(ottla, partitions, untilPosition, options);
  const isResumed = resumed !== undefined && resumed.offsets.size > 0;
  // If the topic was deleted and created again since the earlier request, all its records are new.
  const resumedOffsets = (resumed?.topicTag ?? topicTag) === topicTag ? resumed?.offsets : undefined;
  const ignoreWarning = (): void => {};
  // A start that depends on the ends is found after them, so that a request for the last ten records never gets eleven.
  if (fromPosition.kind !== "beginning") await findingEnds;
  const [found, fromOffsets] = await Promise.all([
    findingEnds,
    isResumed ? [] : findStartOffsets(ottla, partitions, fromPosition, options, ignoreWarning),
  ]);
  // A resumed request has no offset for a partition that was added since the earlier request. It reads that one from 0, as the earlier
  // request would have.
  const starts = partitions.map((each, at) => ({ ...each, offset: resumedOffsets?.get(each.partition) ?? fromOffsets[at] ?? 0 }));
  const neededTombstones = new Map(resumedOffsets === undefined ? [] : resumed?.neededTombstones);
  const missedTombstones = await findMissedTombstones(ottla, starts, neededTombstones, found?.highWatermarks ?? [], signal);
  const ranges = starts.map((start) => ({ ...start, end: Math.max(start.offset, found?.ends.endOffsetOf(start) ?? 0) }));
  return {
    owner: wanted.owner,
    topicTag,
    followedTopic: follow && partition === undefined ? topic : null,
    starts,
    ends: follow ? null : ranges.map(({ topic, partition, end: offset }) => ({ topic, partition, offset })),
    openTransaction: follow ? null : (found?.openTransaction ?? null),
    filter,
    decode,
    returnsStored: wanted.returnsStored === true,
    includesSentBack,
    missedTombstones,
    neededTombstones,
    limit,
    progressRanges: progress ? ranges : null,
  };
}

/** The partitions that may hold wanted records. A key may be in any of them: clients hash keys differently, and topics grow. */
export function partitionsOf({ partitions }: TopicDescription, { topic, partition }: RecordSelection): TopicPartition[] {
  const all = partitions.map((each) => ({ topic, partition: each.partition }));
  if (partition !== undefined && !all.some((each) => each.partition === partition))
    throw new UsageError(`${topic} has no partition ${partition}; it has 0 to ${all.length - 1}`);
  return partition === undefined ? all : [{ topic, partition }];
}

/** Reads the wanted records, batch by batch.
 * @param onMissedTombstones called if compaction removes tombstones ahead of the reader while it reads
 * @param onProgress called when reading begins, then twice a second while it advances */
export async function* readBatches(
  ottla: Ottla,
  plan: ReadPlan,
  signal: AbortSignal,
  onMissedTombstones: (notice: string) => void,
  onProgress: (progress: ReadProgress) => void = () => {},
  decoder: RecordDecoder | null = null,
): AsyncGenerator<ReadBatch> {
  const { owner, followedTopic, starts, ends: endOffsets, filter, limit, progressRanges, includesSentBack, neededTombstones } = plan;
  const ends = endOffsets === null ? null : new EndOffsetTracker(endOffsets);
  // A partition that starts at or beyond its end is finished before anything is read.
  for (const start of starts) ends?.finishIfReached(start, start.offset);
  if (ends?.finished === true) return;
  const unfinished = ends === null ? starts : starts.filter((start) => ends.endOffsetOf(start) > 0);
  const isWanted = compileFilter(filter);
  // The consumer must also stop by itself at the end of the log: the last offsets may be transaction markers, which the loop below never
  // sees.
  const until = ends === null ? {} : { until: "end" as const, expectsOpenTransactions: true };
  await using consumer = ottla.consumer({
    // Assigning the topic by name makes the consumer also read partitions that are created later.
    assign: followedTopic === null ? unfinished : [...unfinished, followedTopic],
    offsetReset: "earliest",
    isolation: ISOLATION,
    prefetchBytes: PREFETCH_BYTES,
    includesSentBack,
    onMissedTombstones: reportMissedTombstones(neededTombstones, onMissedTombstones),
    signal,
    ...until,
  });
  using _ = progressRanges === null ? null : watchProgress(consumer, starts, unfinished, progressRanges, onProgress);
  let remaining = limit;
  let turnBeganMs = performance.now();
  const parts = decodeInParts(consumer.unread(), owner);
  for await (const { topic, partition, records: all, stored, beganMs } of decoder === null
    ? parts
    : decodeBySchema(parts, decoder, signal)) {
    const end = ends?.endOffsetOf({ topic, partition }) ?? Infinity;
    const returned = (plan.returnsStored ? stored : undefined) ?? all;
    const records = returned.filter((record, at) => record.offset < end && isWanted(all[at] ?? record)).slice(0, remaining);
    const next = (all.at(-1)?.offset ?? -1) + 1;
    yield { partition, records, count: all.length, nextOffset: next, workMs: performance.now() - beganMs };
    remaining -= records.length;
    if (remaining === 0) return;
    ends?.finishIfReached({ topic, partition }, next);
    if (ends !== null && ends.finished) return;
    // A search through many records must not hold up other requests.
    if (performance.now() - turnBeganMs < TURN_MS) continue;
    await yieldToEventLoop();
    turnBeganMs = performance.now();
  }
  signal.throwIfAborted();
}

/** Records of one partition, and when their decoding began. */
export interface Part extends TopicPartition {
  readonly records: readonly DecodedRecord[];
  /** The same records before they were decoded by schema; missing if they were not. */
  readonly stored?: readonly RecordView[];
  readonly beganMs: number;
}

export async function* decodeInParts(consumer: Consumer<UnreadBatch>, owner: string): AsyncGenerator<Part> {
  for await (const { topic, partition, records: batches } of consumer.batches()) {
    using _ = holdBatches(
      owner,
      batches.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    );
    const records: RecordView[] = [];
    let beganMs = performance.now();
    try {
      for (const batch of batches)
        for (let record = batch.nextView(); record !== null; record = batch.nextView()) {
          if (records.push(record) < RECORDS_PER_PART) continue;
          yield { topic, partition, records: records.splice(0), beganMs };
          beganMs = performance.now();
        }
    } catch (error) {
      // The records before an unreadable one are still delivered.
      if (records.length > 0) yield { topic, partition, records, beganMs };
      throw error;
    }
    if (records.length > 0) yield { topic, partition, records, beganMs };
  }
}

export async function* decodeBySchema(parts: AsyncIterable<Part>, decoder: RecordDecoder, signal: AbortSignal): AsyncGenerator<Part> {
  for await (const { topic, partition, records: stored, beganMs: firstBeganMs } of parts) {
    const records: DecodedRecord[] = [];
    let [first, bytes, beganMs] = [0, 0, firstBeganMs];
    for (const [at, each] of stored.entries()) {
      const isFull = bytes >= DECODED_BYTES_PER_PART || performance.now() - beganMs >= DECODING_MS_PER_PART;
      if (isFull && records.length > 0) {
        yield { topic, partition, records: records.splice(0), stored: stored.slice(first, at), beganMs };
        [first, bytes, beganMs] = [at, 0, performance.now()];
      }
      const fetched = decoder.prepare(each, signal);
      if (fetched !== null) await fetched;
      const record = decoder.decode(each);
      records.push(record);
      bytes += (record.key?.length ?? 0) + (record.value?.length ?? 0);
    }
    yield { topic, partition, records, stored: stored.slice(first), beganMs };
  }
}

function watchProgress(
  consumer: Pick<Consumer<unknown>, "position">,
  starts: ReadPlan["starts"],
  assigned: readonly TopicPartition[],
  ranges: NonNullable<ReadPlan["progressRanges"]>,
  onProgress: (progress: ReadProgress) => void,
): Disposable {
  const total = ranges.reduce((sum, { offset, end }) => sum + end - offset, 0);
  const countSearched = (positions: readonly number[]): number =>
    ranges.reduce((sum, { offset, end }, at) => sum + Math.max(0, Math.min(positions[at] ?? 0, end) - offset), 0);
  let searched = countSearched(starts.map(({ offset }) => offset));
  onProgress({ searched, of: total });
  const numbers = new Set(assigned.map(({ partition }) => partition));
  const positionOf = async (range: (typeof ranges)[number]): Promise<number> =>
    numbers.has(range.partition) ? await consumer.position(range) : range.end;
  const report = async (): Promise<void> => {
    // The consumer's positions are used because they also advance past transaction markers.
    const count = countSearched(await Promise.all(ranges.map(positionOf)));
    if (count > searched) onProgress({ searched: (searched = count), of: total });
  };
  // The positions cannot be read once the consumer is closed. Nobody needs the progress then.
  const timer = setInterval(() => void report().catch(() => {}), PROGRESS_EVERY_MS);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}
