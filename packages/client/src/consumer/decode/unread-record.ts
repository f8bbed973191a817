import type { RecordCursor } from "@ottla/protocol";
import type { ReceivedRecord } from "../../records.ts";
import type { Codec } from "../../topic/codec.ts";
import type { KeyValueDecoder } from "./key-value-decoder.ts";
import { bufferView, headerBuffers, withoutAddress } from "./record.ts";

/** The fields that all records of a batch share. */
export interface SharedBatchFields {
  readonly topic: string;
  readonly partition: number;
  readonly leaderEpoch: number;
  /** Whether the reader shows or copies the log, and so gets all headers. */
  readonly showsAddress: boolean;
  /** Holds the bytes of the batch, and decodes keys and values from them. */
  readonly decoder: KeyValueDecoder;
}

/**
 * A record whose key and value stay in the bytes of their batch. Decoding them from there with {@link decodeKey} and {@link decodeValue} is
 * faster than making a Buffer of each first. @ottla/streams reads records this way.
 */
export class UnreadRecord implements ReceivedRecord {
  readonly offset: number;
  readonly timestamp: number;
  readonly headers: ReceivedRecord["headers"];
  readonly #origin: SharedBatchFields;
  /** The positions of the key and the value in the bytes of the batch. A negative start means null. */
  readonly #keyFrom: number;
  readonly #keyUntil: number;
  readonly #valueFrom: number;
  readonly #valueUntil: number;

  /** @internal */
  constructor(origin: SharedBatchFields, cursor: RecordCursor) {
    this.offset = cursor.offset;
    this.timestamp = cursor.timestamp;
    this.headers = headerBuffers(origin.showsAddress ? cursor.headers : withoutAddress(cursor.headers));
    this.#origin = origin;
    this.#keyFrom = cursor.keyFrom;
    this.#keyUntil = cursor.keyUntil;
    this.#valueFrom = cursor.valueFrom;
    this.#valueUntil = cursor.valueUntil;
  }

  get topic(): string {
    return this.#origin.topic;
  }

  get partition(): number {
    return this.#origin.partition;
  }

  get leaderEpoch(): number {
    return this.#origin.leaderEpoch;
  }

  get key(): Buffer | null {
    return this.#keyFrom < 0 ? null : bufferView(this.#origin.decoder.bytes, this.#keyFrom, this.#keyUntil);
  }

  get value(): Buffer | null {
    return this.isTombstone ? null : bufferView(this.#origin.decoder.bytes, this.#valueFrom, this.#valueUntil);
  }

  header(name: string): Buffer | null | undefined {
    return this.headers.findLast(({ key }) => key === name)?.value;
  }

  get isTombstone(): boolean {
    return this.#valueFrom < 0;
  }

  decodeKey<K>(codec: Codec<K, never>): K | null {
    return this.#keyFrom < 0 ? null : this.#origin.decoder.decode(codec, this.#keyFrom, this.#keyUntil);
  }

  decodeValue<V>(codec: Codec<V, never>): V | null {
    return this.isTombstone ? null : this.#origin.decoder.decode(codec, this.#valueFrom, this.#valueUntil);
  }
}
