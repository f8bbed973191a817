import type { Codec } from "@ottla/client";
import type { StreamRecord } from "../record.ts";
import type { StepContext } from "../program/step.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import type { Store, StoreDefinition } from "../state/store.ts";
import { type DeferredRecord, DeferredRecords } from "./deferred-record.ts";

/**
 * The store key of a record is this prefix, its arrival time and a sequence number, so that keys sort in the order in which records are
 * due.
 */
const PREFIX = "deferred/";
const LAST_SEQUENCE = "sequence";

interface Stored {
  /** The encoded key, as latin1 text. */
  readonly key: string;
  readonly timestamp: number;
  readonly record: DeferredRecord;
}

/**
 * The records that a session step has deferred until stream time reaches their arrival time. They are few and short-lived, so they share
 * the store of the step's stream time, whose values are any JSON. A store of their own would add a changelog topic to every program with
 * sessions.
 */
export class OutOfOrderRecords<V, K> {
  readonly #numbers: Store<number, string>;
  readonly #records: Store<Stored, string>;
  readonly #keys: Codec<K>;
  readonly #deferred: DeferredRecords<V, K>;

  constructor(context: StepContext, times: StoreDefinition<number, string>, keys: Codec<K>, values: Codec<V>) {
    this.#numbers = context.store(times);
    this.#records = context.store(times as StoreDefinition as StoreDefinition<Stored, string>);
    this.#keys = keys;
    this.#deferred = new DeferredRecords(context, keys, values);
  }

  defer(record: StreamRecord<V, K>, key: K, arrivalMs: number): void {
    const sequence = 1 + (this.#numbers.get(LAST_SEQUENCE) ?? 0);
    const stored = {
      key: toLatin1(this.#keys.encode(key)),
      timestamp: record.timestamp,
      record: this.#deferred.toStored(record, arrivalMs),
    };
    this.#numbers.set(LAST_SEQUENCE, sequence);
    this.#records.set(`${PREFIX}${sortable(arrivalMs)}/${sortable(sequence)}`, stored);
  }

  /** Removes the records that are due at the time `streamMs`, and passes them to `add`, the earliest first. */
  async resumeUntil(streamMs: number, add: (record: StreamRecord<V, K>, key: K, arrivalMs: number) => void): Promise<void> {
    if (this.#numbers.get(LAST_SEQUENCE) === null) return; // spares a scan to the steps that never defer
    const due: [string, Stored][] = [];
    for await (const entry of this.#records.scan(Buffer.from(PREFIX), Buffer.from(PREFIX + sortable(streamMs + 1)))) due.push(entry);
    for (const [id, { key: bytes, timestamp, record }] of due.sort(([one], [other]) => (one < other ? -1 : 1))) {
      const key = this.#keys.decode(fromLatin1(bytes));
      this.#records.set(id, null);
      this.#deferred.resume(key, timestamp, record, (resumed) => add(resumed, key, record.sourceTime ?? timestamp));
    }
  }
}

function sortable(number: number): string {
  return String(number).padStart(20, "0");
}
