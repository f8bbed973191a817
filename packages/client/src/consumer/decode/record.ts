import { type Header, ONLY_FOR, ORIGINAL_TIMESTAMP, originalTopicOf, sentBackPartition } from "@ottla/protocol";
import type { ReceivedRecord } from "../../records.ts";

type Fields<V, K> = Omit<ReceivedRecord<V, K>, "header">;

/**
 * A record as a consumer delivers it. `header` is a method of the prototype, so that records can be cloned, compared and printed like plain
 * objects.
 */
export class DeliveredRecord<V, K> implements ReceivedRecord<V, K> {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: K | null;
  readonly value: V | null;
  readonly headers: ReceivedRecord["headers"];
  readonly leaderEpoch: number;

  constructor({ topic, partition, offset, timestamp, key, value, headers, leaderEpoch }: Fields<V, K>) {
    this.topic = topic;
    this.partition = partition;
    this.offset = offset;
    this.timestamp = timestamp;
    this.key = key;
    this.value = value;
    this.headers = headers;
    this.leaderEpoch = leaderEpoch;
  }

  header(name: string): Buffer | null | undefined {
    return this.headers.findLast(({ key }) => key === name)?.value;
  }
}

/** Presents a dead letter that was sent back with the topic, timestamp and headers of its original, and with a negative partition. */
export function asOriginal<V, K>(copy: ReceivedRecord<V, K>): DeliveredRecord<V, K> {
  const { topic, partition, offset, timestamp, key, value, headers, leaderEpoch } = copy;
  const last = headers.at(-1);
  const hasTime = last?.key === ORIGINAL_TIMESTAMP;
  return new DeliveredRecord({
    topic: originalTopicOf(topic) ?? topic,
    partition: sentBackPartition(partition),
    offset,
    timestamp: hasTime ? Number(String(last.value)) : timestamp,
    key,
    value,
    headers: hasTime ? headers.slice(0, -1) : headers,
    leaderEpoch,
  });
}

/** Removes the header {@link ONLY_FOR}. An application that copied it to a new record would hide that record from all other groups. */
export function withoutAddress(headers: readonly Header[]): readonly Header[] {
  return headers.some(({ key }) => key === ONLY_FOR) ? headers.filter(({ key }) => key !== ONLY_FOR) : headers;
}

const NO_HEADERS: ReceivedRecord["headers"] = Object.freeze([]);

/** Returns the headers with their values as Buffers, without copying the bytes. */
export function headerBuffers(headers: readonly Header[]): ReceivedRecord["headers"] {
  return headers.length === 0 ? NO_HEADERS : headers.map(({ key, value }) => ({ key, value: value && bufferView(value, 0, value.length) }));
}

/** Returns a Buffer that shares the memory of a part of `bytes`. */
export function bufferView(bytes: Uint8Array, from: number, until: number): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset + from, until - from);
}
