import type { Codec, ConsumerRecord } from "@ottla/client";
import type { StreamRecord } from "../record.ts";
import type { StepContext } from "../program/step.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";

/** The stored form of a record that waits until stream time reaches its source time, without its key and timestamp. */
export interface DeferredRecord {
  /** The encoded value, as latin1 text. */
  readonly value: string;
  readonly headers?: readonly (readonly [key: string, value: string | null])[] | undefined;
  /** The topic from which the record was read; with `offset`, it identifies the record in errors. */
  readonly topic?: string | undefined;
  readonly offset?: number | undefined;
  /** The source time, if it is later than the timestamp. */
  readonly sourceTime?: number | undefined;
}

/** Converts the records that a step defers to their stored form and back. */
export class DeferredRecords<V, K> {
  readonly #context: StepContext;
  readonly #keys: Codec<K>;
  readonly #values: Codec<V>;
  /** The values of records that were deferred in this transaction, which need not be decoded. */
  readonly #decoded = new WeakMap<DeferredRecord, V>();

  constructor(context: StepContext, keys: Codec<K>, values: Codec<V>) {
    this.#context = context;
    this.#keys = keys;
    this.#values = values;
  }

  toStored({ value, timestamp, headers }: StreamRecord<V, K>, sourceMs: number): DeferredRecord {
    const { source } = this.#context;
    const deferred = {
      value: toLatin1(this.#values.encode(value)),
      headers: headers.length === 0 ? undefined : headers.map((header) => [header.key, header.value && toLatin1(header.value)] as const),
      topic: source?.topic,
      offset: source?.offset,
      sourceTime: sourceMs > timestamp ? sourceMs : undefined,
    };
    this.#decoded.set(deferred, value);
    return deferred;
  }

  /** Calls `process` with the record. If it fails, the record is reported like one that was just read. */
  resume(key: K, timestamp: number, deferred: DeferredRecord, process: (record: StreamRecord<V, K>) => void): void {
    const { topic, offset = 0 } = deferred;
    const { partition } = this.#context;
    const headers = (deferred.headers ?? []).map(([name, value]) => ({ key: name, value: value === null ? null : fromLatin1(value) }));
    const bytes = fromLatin1(deferred.value);
    const source: ConsumerRecord | null =
      topic === undefined
        ? null
        : { topic, partition, offset, leaderEpoch: 0, timestamp, key: this.#keys.encode(key), value: bytes, headers };
    this.#context.attempt(
      () => process({ key, value: this.#decoded.get(deferred) ?? this.#values.decode(bytes), timestamp, headers }),
      source,
    );
  }
}
