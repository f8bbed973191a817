import type { RecordHeader } from "@ottla/client";

/** A record on its way through a program. */
export interface StreamRecord<V = unknown, K = unknown> {
  readonly key: K | null;
  readonly value: V;
  /** The time of the record, in milliseconds since the Unix epoch. */
  readonly timestamp: number;
  readonly headers: readonly RecordHeader[];
}

/** The same record with another value. */
export function withValue<W, K>({ key, timestamp, headers }: StreamRecord<unknown, K>, value: W): StreamRecord<W, K> {
  return { key, value, timestamp, headers };
}

/** A change of one key of a table, with its former and its new value; null stands for no value. */
export interface Change<V = unknown> {
  readonly before: V | null;
  readonly after: V | null;
}

/**
 * The key of a windowed result. The window runs from `start`, inclusive, to `end`, exclusive, with two exceptions: a sliding window
 * includes `end`, and the `end` of a session is the time of its last record.
 */
export interface Windowed<K> {
  readonly key: K;
  readonly start: number;
  readonly end: number;
}
