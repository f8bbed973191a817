import { messageOf } from "@ottla/runtime";
import { DELIVER_AT, type Header, limits, type RecordToEncode } from "@ottla/protocol";
import { OptionError, ProduceError } from "../errors.ts";
import { describeValue } from "../options.ts";
import { encoded, type Codec } from "../topic/codec.ts";
import { type HeadersInput, replaceHeaders, toHeaders } from "../topic/headers.ts";
import { AsyncSchemaError } from "../topic/standard-schema.ts";
import type { CodecStep } from "../topic/topic-codec.ts";
import type { BoundCodecs } from "../topic/topic-codecs.ts";
import { tombstoneError, type Topic } from "../topic/topic.ts";
import type { OutgoingRecord } from "./api.ts";
import { MAX_RECORD_BYTES } from "./settings.ts";

/** The maximum size of a record apart from its key, value and headers: lengths, deltas and attributes. */
const RECORD_OVERHEAD_BYTES = 32;
const HEADER_OVERHEAD_BYTES = 10;
/**
 * The partitioner hashes text keys of up to this length in a scratch buffer, so they stay text until they are written into a batch. A
 * longer key is converted to bytes at once, and those serve for both the hash and the batch.
 */
export const MAX_TEXT_KEY_LENGTH = 40;
/** Up to this length, a string is estimated at three bytes per character, because computing its exact size is slower. */
const MAX_ESTIMATED_LENGTH = 1_000;
const MAX_CHARACTER_BYTES = 3;
const NO_HEADERS: [] = [];
/** The largest allowed `deliverAt`, in the year 33658. */
const LATEST_DELIVERY_MS = 999_999_999_999_999;

/** A record whose key, value and headers are encoded, ready for a batch. */
export interface SerializedRecord extends RecordToEncode {
  readonly headers: readonly Header[];
  /** The partition that the caller chose, or null. */
  readonly partition: number | null;
  /** Whether the caller has set `deliverAt`. */
  readonly isDelayed: boolean;
  /** An upper bound of its size in a batch, before compression. */
  readonly bytes: number;
  /** Set while the record lacks its key or value, or the headers of its codecs: see {@link completeRecord}. */
  readonly pending: PendingFields | null;
}

/** The steps that yield the key and the value; null for a part that is encoded already. */
interface PendingFields {
  key: CodecStep<Uint8Array> | null;
  value: CodecStep<Uint8Array> | null;
  readonly codecs: BoundCodecs;
}

/**
 * Validates and encodes a record that the application sends. The result may share memory with the application's buffers or the codec's, so
 * it must be written into a batch, or passed to {@link copyOfRecord}, before any of their code runs again.
 * @throws ProduceError when it cannot be encoded or is too large; OptionError for a partition or timestamp out of range
 */
export function serializeRecord(
  topic: string | Topic<unknown, unknown>,
  input: OutgoingRecord<unknown, unknown>,
  nowMs: number,
  codecs: BoundCodecs | null = null,
): SerializedRecord {
  const name = typeof topic === "string" ? topic : topic.name;
  const { timestamp = nowMs, partition = null } = input;
  if (!Number.isSafeInteger(timestamp) || timestamp < -1)
    throw new OptionError(
      "timestamp",
      `Cannot send to "${name}" with timestamp ${describeValue(timestamp)}: it must be whole milliseconds since 1970, at least 0, or -1 for none${typeof timestamp === "string" ? ", as a number" : ""}`,
    );
  if (partition !== null && !(Number.isInteger(partition) && partition >= 0))
    throw new OptionError("partition", `Cannot send to "${name}" partition ${partition}: it must be a whole number, at least 0`);
  if (input.value === null && typeof topic !== "string" && topic.tombstones === false)
    throw new ProduceError("INVALID_RECORD", name, null, "not-appended", `Cannot send to "${name}": ${tombstoneError(name).message}`);
  const pending: PendingFields | null = codecs === null ? null : { key: null, value: null, codecs };
  const encodedKey = encodeField(name, "key", typeof topic === "string" ? null : topic.key, input.key ?? null, pending);
  // The codec of the value may write into the same buffer as that of the key.
  const keptKey = encodedKey === input.key ? encodedKey : copyOfField(encodedKey);
  const key = typeof keptKey === "string" && keptKey.length > MAX_TEXT_KEY_LENGTH ? Buffer.from(keptKey) : keptKey;
  const value = encodeField(name, "value", typeof topic === "string" ? null : topic.value, input.value, pending);
  const bytes = RECORD_OVERHEAD_BYTES + maxBytesOf(key) + maxBytesOf(value);
  const isDelayed = input.deliverAt !== undefined;
  const inputHeaders =
    input.deliverAt === undefined
      ? (input.headers ?? NO_HEADERS)
      : withDeliveryTime(name, input.headers ?? NO_HEADERS, input.deliverAt, nowMs);
  const hasHeaders = !Array.isArray(inputHeaders) || inputHeaders.length > 0;
  const headers = hasHeaders ? encodeOrThrow(name, "headers", () => checkedCount(toHeaders(inputHeaders))) : NO_HEADERS;
  const headerBytes = hasHeaders ? bytesOfHeaders(headers) : 0;
  const record = checkSize(name, { key, value, headers, timestamp, partition, isDelayed, bytes: bytes + headerBytes, pending });
  return pending === null || pending.key !== null || pending.value !== null ? record : completeRecord(name, record, null, null);
}

/** Completes a pending record with the results of its steps, and with the headers of its codecs.
 * @throws ProduceError when it is too large */
export function completeRecord(
  topic: string,
  record: SerializedRecord,
  keyOfStep: Uint8Array | null,
  valueOfStep: Uint8Array | null,
): SerializedRecord {
  const { timestamp, partition, isDelayed, pending } = record;
  const key = keyOfStep ?? record.key;
  const value = valueOfStep ?? record.value;
  const headers = withHeadersOf(topic, "value", pending, value, withHeadersOf(topic, "key", pending, key, record.headers));
  const bytes = RECORD_OVERHEAD_BYTES + maxBytesOf(key) + maxBytesOf(value) + bytesOfHeaders(headers);
  return checkSize(topic, { key, value, headers, timestamp, partition, isDelayed, bytes, pending: null });
}

const SCHEMA_ID_HEADERS = { key: "__key_schema_id", value: "__value_schema_id" } as const;

/** Unlike trace headers, those of a codec are never left out: the record could not be read without them. */
function withHeadersOf(
  topic: string,
  part: "key" | "value",
  pending: PendingFields | null,
  field: Uint8Array | string | null,
  headers: readonly Header[],
): readonly Header[] {
  const added = field === null ? undefined : pending?.codecs[part]?.headers;
  if (added === undefined || added.length + headers.length === 0) return headers;
  // An id among headers that were copied from another record would make readers use the wrong schema.
  const others = headers.filter(({ key }) => key !== SCHEMA_ID_HEADERS[part] && !added.some((header) => header.key === key));
  return encodeOrThrow(topic, "headers", () => checkedCount([...others, ...added]));
}

/** {@link serializeRecord} for each record of a `sendAll` call. */
export function serializeRecords(
  topic: string | Topic<unknown, unknown>,
  inputs: readonly OutgoingRecord<unknown, unknown>[],
  nowMs: number,
  codecs: BoundCodecs | null = null,
): SerializedRecord[] {
  return inputs.map((input) => {
    const record = serializeRecord(topic, input, nowMs, codecs);
    const { key, value, headers, timestamp, partition, isDelayed, bytes, pending } = record;
    if (typeof value === "string" || value === input.value) return record;
    // The codec may write the next value into the same buffer.
    return { key, value: copyOfField(value), headers, timestamp, partition, isDelayed, bytes, pending };
  });
}

/** Returns the record with these headers in place of its own of the same names; unchanged if that would exceed the limits of a record. */
export function withHeaders(record: SerializedRecord, added: readonly Header[]): SerializedRecord {
  const { key, value, timestamp, partition, isDelayed, pending } = record;
  const headers = replaceHeaders(record.headers, added);
  const bytes = record.bytes - bytesOfHeaders(record.headers) + bytesOfHeaders(headers);
  return bytes > MAX_RECORD_BYTES ? record : { key, value, headers, timestamp, partition, isDelayed, bytes, pending };
}

function bytesOfHeaders(headers: readonly Header[]): number {
  let bytes = 0;
  for (const { key, value } of headers) bytes += HEADER_OVERHEAD_BYTES + Buffer.byteLength(key) + (value === null ? 0 : value.length);
  return bytes;
}

/** Rejects the call `send({ topic, messages })` of kafkajs, and a call without a record.
 * @throws OptionError */
export function checkSendArguments(topic: unknown, records: unknown): void {
  if (records !== undefined) return;
  const name = typeof topic === "object" && topic !== null ? (Reflect.get(topic, "topic") ?? Reflect.get(topic, "name")) : topic;
  const example = JSON.stringify(typeof name === "string" ? name : "orders");
  throw new OptionError(
    "record",
    `Cannot send with one argument: give the topic first, then the record, as in send(${example}, { key, value }), or sendAll(${example}, messages) for several`,
  );
}

/** Returns a record that shares no memory with the original. */
export function copyOfRecord({ key, value, headers, timestamp, partition, isDelayed, bytes, pending }: SerializedRecord): SerializedRecord {
  const copies = headers.length === 0 ? NO_HEADERS : headers.map((header) => ({ key: header.key, value: copyOfField(header.value) }));
  return { key: copyOfField(key), value: copyOfField(value), headers: copies, timestamp, partition, isDelayed, bytes, pending };
}

function copyOfField<T extends Uint8Array | string | null>(field: T): T | Uint8Array {
  return field === null || typeof field === "string" ? field : Buffer.from(field);
}

/** Returns the headers plus the one that tells share groups when to deliver the record.
 * @throws OptionError for a time that a share group could not read, or that is obviously a mistake */
function withDeliveryTime(topic: string, headers: HeadersInput, time: number | Date, nowMs: number): HeadersInput {
  // Unlike `instanceof`, this also recognizes a Date from another realm, as under Jest.
  const deliverAt = typeof time === "object" && typeof time?.getTime === "function" ? time.getTime() : (time as number);
  // A value below 1 % of the current time is a date in 1970, so the record would be delivered at once. The caller probably meant a delay,
  // or seconds.
  const isDelayOrSeconds = deliverAt > 0 && deliverAt < nowMs / 100;
  if (!Number.isSafeInteger(deliverAt) || deliverAt < 0 || deliverAt > LATEST_DELIVERY_MS || isDelayOrSeconds)
    throw new OptionError(
      "deliverAt",
      `Cannot send to "${topic}" for delivery at ${String(time)}: it must be a Date or whole milliseconds since 1970, such as Date.now() + 3_600_000${isDelayOrSeconds ? ", not a delay or seconds" : ""}`,
    );
  // The headers of a consumed job have its former time, and brokers read only the first such header.
  const others = encodeOrThrow(topic, "headers", () => toHeaders(headers)).filter(({ key }) => key !== DELIVER_AT);
  return [...others, { key: DELIVER_AT, value: String(deliverAt) }];
}

/** The broker would reject the record's whole batch.
 * @throws RangeError */
function checkedCount(headers: Header[]): Header[] {
  if (headers.length <= limits.recordHeaders) return headers;
  throw new RangeError(`there are ${headers.length}, and the limit is ${limits.recordHeaders}; put such data into the value`);
}

/** @throws ProduceError MESSAGE_TOO_LARGE */
function checkSize(topic: string, outgoing: SerializedRecord): SerializedRecord {
  if (outgoing.bytes <= MAX_RECORD_BYTES) return outgoing;
  throw new ProduceError(
    "MESSAGE_TOO_LARGE",
    topic,
    outgoing.partition,
    "not-appended",
    `Cannot send a record of ${outgoing.bytes} bytes to "${topic}": the limit of this client is ${MAX_RECORD_BYTES} bytes, which fits the default of grpc.max.message.bytes and does not rise with that setting; split the record, or store it elsewhere and send a reference to it`,
  );
}

function maxBytesOf(field: Uint8Array | string | null): number {
  if (field === null) return 0;
  if (typeof field !== "string") return field.length;
  return field.length <= MAX_ESTIMATED_LENGTH ? MAX_CHARACTER_BYTES * field.length : Buffer.byteLength(field);
}

/** Encodes a key or a value. The result may be a string, which becomes UTF-8 when it is written into a batch.
 * @param codec null if the topic was given by its name only
 * @param pending receives the step, if the codec returns one; the result is null then */
function encodeField(
  topic: string,
  what: "key" | "value",
  codec: Codec<unknown> | null,
  value: unknown,
  pending: PendingFields | null,
): Uint8Array | string | null {
  if (value === null) return null;
  if (codec === null && (typeof value === "string" || value instanceof Uint8Array)) return value;
  if (value === undefined)
    throw new OptionError(
      what,
      `Cannot send to "${topic}": the record's ${what} is undefined. A record has the form { key, value }, with your data in value; null, not undefined, writes a tombstone`,
    );
  const bound = pending?.codecs[what] ?? null;
  if (codec !== null && pending !== null && bound !== null)
    return encodeOrThrow(topic, what, () => {
      const result = bound.encode(value);
      if (typeof result !== "function") return checkedBytes(codec, result);
      pending[what] = result;
      return null;
    });
  if (codec !== null) return encodeOrThrow(topic, what, () => checkedBytes(codec, encoded(codec, value)));
  throw new OptionError(
    what,
    `Cannot send to "${topic}" with a ${what} of type ${typeof value}: it must be text, bytes or null; give the topic a codec for other types: topic(name, json())`,
  );
}

/** Checks what a codec has returned: in untyped JavaScript it may be a Promise, or nothing.
 * @throws TypeError */
function checkedBytes({ name }: Codec<unknown>, result: Uint8Array | string | null | undefined): Uint8Array | string | null {
  if (result === null || typeof result?.length === "number") return result;
  const what = Object.prototype.toString.call(result).slice("[object ".length, -1);
  throw new TypeError(`the codec ${name} has returned ${what} in place of bytes`);
}

function encodeOrThrow<T>(topic: string, what: string, run: () => T): T {
  try {
    return run();
  } catch (cause) {
    if (cause instanceof AsyncSchemaError) throw cause;
    throw new ProduceError(
      "INVALID_RECORD",
      topic,
      null,
      "not-appended",
      `Cannot send to "${topic}": its ${what} cannot be written: ${messageOf(cause)}`,
      cause,
    );
  }
}
