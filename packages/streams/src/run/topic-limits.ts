import { type ErrorName, ProtocolError } from "@ottla/client";
import { BATCH_HEADER_BYTES, DELIVER_AT, encodeBatchSync, encodeField, limits } from "@ottla/protocol";
import type { Traits } from "@ottla/client/internal";

type Field = Uint8Array | string | null;

export interface LimitedRecord {
  readonly key: Field;
  readonly value: Field;
  readonly headers?: readonly (readonly [name: string, value: Field])[];
  /** The present time if it is missing. */
  readonly timestamp?: number;
}

export interface LimitSettings {
  readonly maxBatchBytes: number;
  readonly isCompacted: boolean;
  /** How far a timestamp may be before and after the broker's clock. */
  readonly beforeMs: number;
  readonly afterMs: number;
  /** Whether the broker replaces the timestamps with its own time. */
  readonly stampsAppendTime: boolean;
  /** A delayed job must be due sooner than this after its timestamp. Infinity if the topic deletes nothing by age. */
  readonly retentionMs: number;
}

/** Smaller records are not measured exactly, unless the limit is that low. */
const SMALL_BYTES = 16 << 10;
/** An upper bound for the lengths and other numbers of a record, or of a header. */
const OVERHEAD_BYTES = 32;
const FIRST_CLOCK_MARGIN_MS = 1_000;
const MAX_CLOCK_MARGIN_MS = 600_000;

/** Decides, as its leader would, whether a topic accepts a record. */
export class TopicLimits {
  readonly #topic: string;
  readonly #settings: LimitSettings;
  readonly #traits: Traits;
  #maxBytes: number;
  /** The largest record that was measured and accepted. */
  #largestBytes = 0;
  /** How far the broker's clock, when it gets a record, may be from the one by which the record was checked. */
  #clockMarginMs = 0;

  constructor(topic: string, settings: LimitSettings, traits: Traits) {
    this.#topic = topic;
    this.#settings = settings;
    this.#traits = traits;
    this.#maxBytes = settings.maxBatchBytes;
  }

  hasSettings(settings: LimitSettings): boolean {
    return JSON.stringify(settings) === JSON.stringify(this.#settings);
  }

  /** @returns null if the topic accepts the record */
  rejectionOf(record: LimitedRecord, nowMs: number): ProtocolError | null {
    const { isCompacted, beforeMs, afterMs, stampsAppendTime, retentionMs } = this.#settings;
    const { key, headers = [], timestamp = nowMs } = record;
    if (isCompacted && key === null)
      return this.#rejection("INVALID_RECORD", "it has no key, and the topic is compacted (cleanup.policy); give it a key with keyBy");
    if (headers.length > limits.recordHeaders)
      return this.#rejection("INVALID_RECORD", `it has ${headers.length} headers, and the limit is ${limits.recordHeaders}`);
    const [side, distanceMs, maxMs] = timestamp > nowMs ? ["after", timestamp - nowMs, afterMs] : ["before", nowMs - timestamp, beforeMs];
    if (distanceMs > Math.max(0, maxMs - this.#clockMarginMs))
      return this.#rejection(
        "INVALID_TIMESTAMP",
        `its timestamp ${timestamp} is ${distanceMs} ms ${side} the present, and the limit is ${maxMs} ms; correct the time, or raise message.timestamp.${side}.max.ms of the topic`,
      );
    const dueMs = this.#traits.hasExtensions ? deliverAtOf(record) : 0;
    const earliestNowMs = nowMs - this.#clockMarginMs;
    if (dueMs > earliestNowMs && dueMs >= (stampsAppendTime ? earliestNowMs : timestamp) + retentionMs)
      return this.#rejection(
        "INVALID_TIMESTAMP",
        `its header ${DELIVER_AT} makes it a job that is due at ${dueMs}, and retention.ms of the topic is ${retentionMs}, so it would be deleted first; raise retention.ms, or set it to -1`,
      );
    if (maxBytesOf(record) <= Math.min(SMALL_BYTES, this.#maxBytes)) return null;
    const bytes = batchBytesOf(record);
    if (bytes > this.#maxBytes) {
      const setting =
        !this.#traits.hasMessageSizeLimit || this.#maxBytes === this.#settings.maxBatchBytes
          ? "max.message.bytes of the topic"
          : "grpc.max.message.bytes of the brokers";
      return this.#rejection(
        "MESSAGE_TOO_LARGE",
        `it has ${bytes} bytes, and the limit is ${this.#maxBytes}; make it smaller, or raise ${setting}`,
      );
    }
    this.#largestBytes = Math.max(this.#largestBytes, bytes);
    return null;
  }

  /** Called when a record was rejected although it was within these limits: another limit of its size is lower, or the clocks differ.
   * @returns false if the limits cannot be made stricter in a way that explains the error */
  tighten(error: ErrorName): boolean {
    if (error === "MESSAGE_TOO_LARGE" && this.#largestBytes > 0) {
      [this.#maxBytes, this.#largestBytes] = [this.#largestBytes - 1, 0];
      return true;
    }
    const marginMs = Math.max(FIRST_CLOCK_MARGIN_MS, 2 * this.#clockMarginMs);
    if (error !== "INVALID_TIMESTAMP" || marginMs > MAX_CLOCK_MARGIN_MS) return false;
    this.#clockMarginMs = marginMs;
    return true;
  }

  #rejection(error: ErrorName, why: string): ProtocolError {
    return new ProtocolError(error, `Cannot write a record to "${this.#topic}": ${why}`, { notAppended: true });
  }
}

/** The time for which a record is delayed; 0 if it is not. */
function deliverAtOf({ headers = [] }: LimitedRecord): number {
  const value = headers.find(([name]) => name === DELIVER_AT)?.[1] ?? "";
  const text = typeof value === "string" ? value : Buffer.from(value).toString();
  return /^\d{1,15}$/.test(text) ? Number(text) : 0;
}

/** An upper bound for {@link batchBytesOf}. A UTF-16 code unit takes up to three bytes in UTF-8. */
function maxBytesOf({ key, value, headers = [] }: LimitedRecord): number {
  const ofField = (field: Field): number => (typeof field === "string" ? 3 * field.length : (field?.length ?? 0));
  const ofHeaders = headers.reduce((sum, header) => sum + OVERHEAD_BYTES + ofField(header[0]) + ofField(header[1]), 0);
  return BATCH_HEADER_BYTES + OVERHEAD_BYTES + ofField(key) + ofField(value) + ofHeaders;
}

/** The size of a batch with only this record. The producer splits larger batches that are rejected. */
function batchBytesOf({ key, value, headers = [] }: LimitedRecord): number {
  const encodedHeaders = headers.map((header) => ({ key: header[0], value: encodeField(header[1]) }));
  return encodeBatchSync([{ key: encodeField(key), value: encodeField(value), headers: encodedHeaders, timestamp: 0 }]).length;
}
