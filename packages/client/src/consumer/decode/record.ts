import type { Header } from "@ottla/protocol";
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

const NO_HEADERS: ReceivedRecord["headers"] = Object.freeze([]);

/** Returns the headers with their values as Buffers, without copying the bytes. */
export function headerBuffers(headers: readonly Header[]): ReceivedRecord["headers"] {
  return headers.length === 0 ? NO_HEADERS : headers.map(({ key, value }) => ({ key, value: value && bufferView(value, 0, value.length) }));
}

/** Returns a Buffer that shares the memory of a part of `bytes`. */
export function bufferView(bytes: Uint8Array, from: number, until: number): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset + from, until - from);
}
