import { messageOf } from "@ottla/runtime";
import { ConsumeError, RecordDecodeError } from "../../errors.ts";
import type { ReceivedRecord } from "../../records.ts";
import { AsyncSchemaError } from "../../topic/standard-schema.ts";
import type { CodecStep } from "../../topic/topic-codec.ts";
import type { BoundCodecs } from "../../topic/topic-codecs.ts";
import { tombstoneError } from "../../topic/topic.ts";
import type { Partition, RawRecord } from "../partitions/partition.ts";
import { DeliveredRecord } from "./record.ts";

/** Decodes the key and value of a record with the codecs of its topic.
 * @throws RecordDecodeError for a bad record; ConsumeError if a codec is at fault */
export function decodeRecord(
  { codecs, boundCodecs }: Pick<Partition, "codecs" | "boundCodecs">,
  record: RawRecord,
): ReceivedRecord<unknown, unknown> {
  if (codecs === null) return record;
  const { topic, partition, offset } = record;
  if (record.value === null && codecs.tombstones === false)
    throw new RecordDecodeError(topic, partition, offset, "value", codecs.value.name, tombstoneError(topic));
  const read = (what: "key" | "value", bytes: Uint8Array | null): unknown => {
    if (bytes === null) return null;
    const codec = what === "key" ? codecs.key : codecs.value;
    const bound = boundCodecs?.[what] ?? null;
    try {
      return bound === null ? codec.decode(bytes) : bound.decode(bytes, record.headers);
    } catch (cause) {
      // A codec may have dropped what its step fetched from its cache.
      if (cause instanceof AsyncSchemaError || bound?.prepareDecode(bytes, record.headers)) throw codecFailedError(record, cause);
      throw new RecordDecodeError(topic, partition, offset, what, codec.name, withSchemaHint(codec.name, bytes, cause));
    }
  };
  const [key, value] = [read("key", record.key), read("value", record.value)];
  return new DeliveredRecord({ ...record, key, value });
}

/** JSON never starts with a zero byte, but a registry's wire format does, and the parser's message would only show boxes. */
function withSchemaHint(codecName: string, bytes: Uint8Array, cause: unknown): unknown {
  if (codecName !== "json" || bytes.length < 5 || bytes[0] !== 0) return cause;
  return new SyntaxError(
    "it is not JSON, and seems to start with a schema id. Use avro(), protobuf() or jsonSchema() of @ottla/schemas, which `ottla schema pull` writes for you",
    { cause },
  );
}

/** The steps that must run before the record can be decoded; null if there are none. */
export function stepsBeforeDecoding(codecs: BoundCodecs | null, { key, value, headers }: RawRecord): CodecStep<void>[] | null {
  if (codecs === null) return null;
  const ofKey = key === null ? null : (codecs.key?.prepareDecode(key, headers) ?? null);
  const ofValue = value === null ? null : (codecs.value?.prepareDecode(value, headers) ?? null);
  return ofKey === null && ofValue === null ? null : [ofKey, ofValue].filter((step) => step !== null);
}

/** The error for a record that may be fine, but that its codec cannot work on. */
export function codecFailedError({ topic, partition, offset }: RawRecord, cause: unknown): ConsumeError {
  const why = `Cannot read ${topic}-${partition} at offset ${offset}: ${messageOf(cause)}`;
  return new ConsumeError("INVALID_CONFIG", topic, partition, why, cause);
}

/** Decodes records, and stops before the first one that the codecs cannot decode.
 * @throws RecordDecodeError if the very first record cannot be decoded */
export function decodeRecords(partition: Partition, records: readonly RawRecord[]): ReceivedRecord<unknown, unknown>[] {
  const decoded: ReceivedRecord<unknown, unknown>[] = [];
  for (const record of records) {
    try {
      decoded.push(decodeRecord(partition, record));
    } catch (error) {
      if (decoded.length === 0) throw error;
      break;
    }
  }
  return decoded;
}
