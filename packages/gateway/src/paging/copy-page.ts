import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { Ottla } from "@ottla/client";
import { compileFilter, type DecodedRecord, type RecordDecoder, recordJsonPieces } from "@ottla/records";
import { CHARGE_EVERY_MS, nextPiece, type ResponseOutput } from "../reading/copy-records.ts";
import { reportMissedTombstones } from "../reading/needed-tombstones.ts";
import { decodeBySchema, decodeInParts, ISOLATION, type Part, PREFETCH_BYTES, PROGRESS_EVERY_MS } from "../reading/reading.ts";
import { withTopic, writeCursor } from "./cursor.ts";
import { type Match, type OffsetRange, PageMerge, type ScannedPart } from "./merge.ts";
import type { PagePlan } from "./page-plan.ts";

const PAGE_BYTES = 4 << 20;
/** The lines of the first matches are kept while scanning. Others are read again if they get on the page. */
const KEPT_BYTES = 2 << 20;
/** Matches that are at most this many offsets apart are read again together. */
const MAX_GAP = 1000;
/** What is fetched beyond a window is wasted, so fetches are sized by a guess of the bytes per offset. */
const PARTITION_FETCH = { bytesPerOffset: 512, minBytes: 64 << 10, maxBytes: 1 << 20 };

interface PageCopy {
  readonly ottla: Ottla;
  readonly plan: PagePlan;
  readonly decoder: RecordDecoder | null;
  readonly output: ResponseOutput;
  readonly signal: AbortSignal;
}

interface PageRead extends PageCopy {
  readonly onMissedTombstones: (notice: string) => void;
}

/** Writes the records of a page as lines of JSON, each as soon as its place is certain, and then a line with the cursors. */
export async function copyPage(request: PageCopy): Promise<void> {
  const { plan, decoder, output } = request;
  const { direction, logs, previous } = plan;
  let { missedTombstones } = plan;
  const onMissedTombstones = (notice: string): void => {
    if (direction === "newer") missedTombstones ??= notice;
  };
  const copy = { ...request, onMissedTombstones };
  const ranges = logs.map(({ partition, start, from, end }) => ({
    partition,
    ...(direction === "newer" ? { start: from, end } : { start, end: from }),
  }));
  const merge = new PageMerge(ranges, direction, { records: plan.limit, bytes: PAGE_BYTES });
  const isWanted = compileFilter(plan.filter);
  const kept = new Map<string, Uint8Array[]>();
  let keptBytes = 0;
  const progress = { searched: 0, of: offsetCount(ranges) };
  let reportedMs = -Infinity;
  const report = async (): Promise<void> => {
    if (!plan.hasProgress || performance.now() - reportedMs < PROGRESS_EVERY_MS) return;
    reportedMs = performance.now();
    await output.write(`${JSON.stringify({ progress })}\n`);
  };
  async function* scan(windows: readonly OffsetRange[]): AsyncGenerator<ScannedPart> {
    const searchedAfter = progress.searched + offsetCount(windows);
    for await (const { partition, records } of readWindows(copy, windows)) {
      const matches = records.filter(isWanted).map((record) => {
        const match = { partition, offset: record.offset, timestamp: record.timestamp, sizeBytes: sizeOf(record) };
        if (keptBytes + match.sizeBytes <= KEPT_BYTES) {
          const line = lineOf(record);
          kept.set(placeOf(record), line);
          for (const piece of line) keptBytes += piece.length;
        }
        return match;
      });
      yield { partition, firstTimestamp: records[0]?.timestamp ?? 0, lastTimestamp: records.at(-1)?.timestamp ?? 0, matches };
      progress.searched += records.length;
      await report();
    }
    progress.searched = searchedAfter;
    await report();
  }
  // Nothing is written before the first fetch, so that its error, such as a missing permission, gets a status.
  while (!merge.isComplete) {
    await merge.scan(scan);
    const taken = merge.take();
    const reread = await readAgain(
      copy,
      taken.filter((match) => !kept.has(placeOf(match))),
    );
    // A record that compaction or retention has removed since the scan has no line.
    const pieces = taken.flatMap((match) => kept.get(placeOf(match)) ?? reread.get(placeOf(match)) ?? []);
    if (pieces.length > 0) await output.write(Buffer.concat(pieces));
  }
  const { next: end } = merge;
  const next = end === null ? null : withTopic(writeCursor(end, plan.neededTombstones), plan.topicId);
  const page = {
    next,
    previous,
    warning: decoder?.registryProblem ?? undefined,
    openTransaction: plan.openTransaction ?? undefined,
    missedTombstones: missedTombstones ?? undefined,
  };
  await output.write(`${JSON.stringify({ page })}\n`);
}

/** The lines of the matches, by their places. */
async function readAgain(copy: PageRead, matches: readonly Match[]): Promise<Map<string, Uint8Array[]>> {
  const wanted = new Set(matches.map(placeOf));
  const lines = new Map<string, Uint8Array[]>();
  for (let rest = matches.toSorted((one, other) => one.offset - other.offset); rest.length > 0;) {
    const windows = new Map<number, OffsetRange>();
    rest = rest.filter(({ partition, offset }) => {
      const { start, end } = windows.get(partition) ?? { start: offset, end: offset };
      if (offset - end > MAX_GAP) return true;
      windows.set(partition, { partition, start, end: offset + 1 });
      return false;
    });
    for await (const { records } of readWindows(copy, [...windows.values()]))
      for (const record of records) if (wanted.has(placeOf(record))) lines.set(placeOf(record), lineOf(record));
  }
  return lines;
}

/** Reads and decodes the records in the windows, at most one in each partition. No part is empty. */
async function* readWindows(copy: PageRead, windows: readonly OffsetRange[]): AsyncGenerator<Part> {
  const { ottla, plan, decoder, output, signal, onMissedTombstones } = copy;
  const { topic } = plan;
  const { bytesPerOffset, minBytes, maxBytes } = PARTITION_FETCH;
  const widest = windows.reduce((most, { start, end }) => Math.max(most, end - start), 0);
  await using consumer = ottla.consumer({
    assign: windows.map(({ partition, start }) => ({ topic, partition, offset: start })),
    until: "end",
    expectsOpenTransactions: true,
    includesSentBack: plan.includesSentBack,
    onMissedTombstones: reportMissedTombstones(plan.neededTombstones, onMissedTombstones),
    offsetReset: "earliest",
    isolation: ISOLATION,
    prefetchBytes: PREFETCH_BYTES,
    maxPartitionBytes: Math.min(maxBytes, Math.max(minBytes, widest * bytesPerOffset)),
    signal,
  });
  const logEnds = new Map(plan.logs.map(({ partition, end }) => [partition, end]));
  const unfinished = new Map(windows.map(({ partition, end }) => [partition, end]));
  async function* inWindows(): AsyncGenerator<Part> {
    for await (const part of decodeInParts(consumer.unread(), plan.owner)) {
      const { partition } = part;
      const end = unfinished.get(partition);
      if (end === undefined) continue;
      const records = part.records.filter(({ offset }) => offset < end);
      if (records.length > 0) yield { ...part, records };
      if ((part.records.at(-1)?.offset ?? 0) + 1 < end) continue;
      unfinished.delete(partition);
      if (unfinished.size === 0) return;
      // A window may end in transaction markers, and only the end of the consumer tells that. A paused partition would keep it from ending.
      await consumer.seek({ topic, partition }, logEnds.get(partition) ?? end);
    }
  }
  let unchargedMs = 0;
  for await (const part of decoder === null ? inWindows() : decodeBySchema(inWindows(), decoder, signal)) {
    yield part;
    unchargedMs += performance.now() - part.beganMs;
    if (unchargedMs >= CHARGE_EVERY_MS) {
      await output.chargeCpuTime(unchargedMs);
      unchargedMs = 0;
    }
    await yieldToEventLoop();
  }
  signal.throwIfAborted();
  await output.chargeCpuTime(unchargedMs);
}

function lineOf(record: DecodedRecord): Uint8Array[] {
  const texts = (function* () {
    yield* recordJsonPieces(record);
    yield "\n";
  })();
  const pieces: Uint8Array[] = [];
  for (let piece = nextPiece(texts); piece.length > 0; piece = nextPiece(texts)) pieces.push(piece);
  return pieces;
}

function sizeOf({ key, value, headers }: DecodedRecord): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0);
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0) + '["",""],'.length;
  return bytes;
}

function placeOf({ partition, offset }: Pick<Match, "partition" | "offset">): string {
  return `${partition}/${offset}`;
}

function offsetCount(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, { start, end }) => sum + end - start, 0);
}
