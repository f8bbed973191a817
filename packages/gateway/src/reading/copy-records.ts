import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import type { Ottla } from "@ottla/client";
import { type DecodedRecord, type RecordDecoder, recordJsonPieces } from "@ottla/records";
import { EventPosition, missedTombstonesEvent } from "./event-position.ts";
import { type ReadProgress, readBatches, type ReadPlan } from "./reading.ts";

/** A response that has had no records for this long gets a heartbeat, so that no proxy closes its connection as idle. */
const HEARTBEAT_MS = 15_000;
/**
 * The heartbeat between lines of JSON. Parsers skip a space before the next record, whereas an empty line would break those that parse each
 * line.
 */
const LINE_HEARTBEAT = " ";
/** CPU time is charged to the user's quota whenever this much has accumulated. */
export const CHARGE_EVERY_MS = 50;
/** The text of a batch is written in pieces of about this length. As one string, a whole batch could exceed the maximum string length
 * or the heap: the id of each server-sent event lists the offsets of all partitions, and escapes multiply the length of a value. */
const PIECE_LENGTH = 256 << 10;

/** Where the text of a response goes. */
export interface ResponseOutput {
  /** Whether the buffer is full because the HTTP client reads too slowly (backpressure). */
  readonly isFull: boolean;
  /** Resolves when there is room for more. */
  write(text: string | Uint8Array): Promise<void>;
  /** Charges CPU time to the user's quota. Resolves once the user is no longer throttled. */
  chargeCpuTime(ms: number): Promise<void>;
}

export interface CopyOptions {
  readonly ottla: Ottla;
  /** The partitions, offsets and filter to read with. */
  readonly reading: ReadPlan;
  /** Null for records as they are stored. */
  readonly decoder: RecordDecoder | null;
  /** Whether the response is for an EventSource. */
  readonly isEvents: boolean;
  readonly output: ResponseOutput;
  readonly signal: AbortSignal;
  /** Copying stops at the end of a batch once this many records have been searched. */
  readonly maxRecords: number;
  /** Called with the CPU time of each batch from `maxRecords` on. Copying continues as long as it returns true. */
  readonly mayContinue?: ((workMs: number) => boolean) | undefined;
}

/** Reads records from a topic and writes the matching ones to an HTTP response as JSON: one line or one server-sent event for each.
 * @returns the part that is left to read after `maxRecords`; null if nothing is left */
export async function copyRecords(options: CopyOptions): Promise<ReadPlan | null> {
  const { ottla, reading, decoder, isEvents, output, signal, maxRecords, mayContinue } = options;
  const position = new EventPosition(reading);
  /** A piece may end in the middle of a record, where no other text may go. */
  let isWritingBatch = false;
  const writeUnlessFull = (text: string): void => {
    // Progress and heartbeats are skipped under backpressure: a later one replaces them. A write error surfaces when the next records are
    // written.
    if (!output.isFull && !isWritingBatch) void output.write(text).catch(() => {});
  };
  const writeProgress = (progress: ReadProgress): void =>
    writeUnlessFull(isEvents ? `event: progress\ndata: ${JSON.stringify(progress)}\n\n` : `${JSON.stringify({ progress })}\n`);
  let notices = "";
  const writeNotices = (): void => {
    if (notices !== "") void output.write(notices).catch(() => {});
    notices = "";
  };
  const onMissedTombstones = (missedTombstones: string): void => {
    notices += isEvents ? missedTombstonesEvent(missedTombstones) : `${JSON.stringify({ missedTombstones })}\n`;
    if (!isWritingBatch) writeNotices();
  };
  const writeHeartbeat = (): void => writeUnlessFull(isEvents ? position.positionEvent : LINE_HEARTBEAT);
  // Lines with a fixed end get none: no record may come after it, and the output would end with a blank line.
  const heartbeat = isEvents || reading.ends === null ? setInterval(writeHeartbeat, HEARTBEAT_MS) : undefined;
  let [searched, matched, unchargedMs] = [0, 0, 0];
  const chargeCpuTime = async (): Promise<void> => {
    const ms = unchargedMs;
    unchargedMs = 0;
    if (ms > 0) await output.chargeCpuTime(ms);
  };
  let rest: ReadPlan | null = null;
  try {
    const batches = readBatches(ottla, reading, signal, onMissedTombstones, writeProgress, decoder);
    for await (const { partition, records, count, nextOffset, workMs } of batches) {
      let batchMs = workMs;
      isWritingBatch = true;
      for (const texts = formatRecords(records, isEvents ? position : null); ;) {
        const beganMs = performance.now();
        const text = nextPiece(texts);
        batchMs += performance.now() - beganMs;
        if (text.length === 0) break;
        // Waiting for a slow reader holds up only the consumer of this request.
        await output.write(text);
        heartbeat?.refresh();
      }
      isWritingBatch = false;
      writeNotices();
      position.advance(partition, nextOffset);
      searched += count;
      matched += records.length;
      unchargedMs += batchMs;
      if (unchargedMs >= CHARGE_EVERY_MS) await chargeCpuTime();
      if (searched < maxRecords || mayContinue?.(batchMs) === true) continue;
      rest = remainingPlan(reading, position.offsets, matched);
      break;
    }
    // The remaining CPU time is charged, too. Otherwise many short searches would use nothing of the quota.
    await chargeCpuTime();
    return rest;
  } catch (error) {
    // The text of this turn is still in a buffer, and must leave before the failure breaks the response off.
    await yieldToEventLoop();
    throw error;
  } finally {
    clearInterval(heartbeat);
  }
}

/** @param position null for lines of JSON instead of events */
function* formatRecords(records: readonly DecodedRecord[], position: EventPosition | null): Generator<string> {
  for (const record of records) {
    if (position !== null) yield `id: ${position.advancePast(record)}\ndata: `;
    yield* recordJsonPieces(record);
    yield position === null ? "\n" : "\n\n";
  }
}

/** Joins texts until they reach PIECE_LENGTH; the next call continues from there. The result is empty when none is left. It is
 * bytes, so that it waits for a slow reader outside the heap. */
export function nextPiece(texts: Iterator<string>): Uint8Array {
  let piece = "";
  while (piece.length < PIECE_LENGTH) {
    const next = texts.next();
    if (next.done === true) break;
    piece += next.value;
  }
  return Buffer.from(piece);
}

/**
 * What is left to read from `offsets` on, after `matched` records were found; null if `reading.limit` or the end of every partition is
 * reached.
 */
function remainingPlan(reading: ReadPlan, offsets: ReadonlyMap<number, number>, matched: number): ReadPlan | null {
  const limit = reading.limit - matched;
  // The starts are rebuilt from `offsets`, because a topic that is followed may have gained partitions.
  const topic = reading.starts[0]?.topic ?? "";
  const starts = [...offsets].map(([partition, offset]) => ({ topic, partition, offset }));
  // A followed topic has no `ends`. For other topics, `ends` and `starts` list the partitions in the same order.
  const isAtEnd = reading.ends !== null && reading.ends.every(({ offset }, at) => offset <= (starts[at]?.offset ?? 0));
  return limit === 0 || isAtEnd ? null : { ...reading, starts, limit };
}
