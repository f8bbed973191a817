// Computes the expected results of streams programs with plain loops over the whole input, without the engine of `@ottla/streams`.
import { pushTo } from "@ottla/host";
import type { TimeWindows } from "@ottla/streams";
import type { Event, Row } from "./input.ts";

/** The values of each key as JSON, in the order in which they were written. */
export type Values = ReadonlyMap<string, readonly string[]>;

export function valuesOf(entries: Iterable<readonly [key: string, value: unknown]>): Values {
  const values = new Map<string, string[]>();
  for (const [key, value] of entries) pushTo(values, key, JSON.stringify(value));
  return values;
}

export function byKey(rows: readonly Row<Event>[]): ReadonlyMap<string, readonly Row<Event>[]> {
  return Map.groupBy(rows, (row) => row.key);
}

export interface Window {
  readonly key: string;
  readonly rows: readonly Row<Event>[];
  /** Whether the window is closed: its end and grace time have passed. */
  readonly isClosed: boolean;
  readonly end: number;
}

/** Puts each record into its windows, except for windows that are already closed when the record is read.
 * @param nowMs the stream time at the end, if it is the same for all partitions */
export function windowsOf(rows: readonly Row<Event>[], { sizeMs, everyMs, graceMs }: TimeWindows, nowMs?: number): Window[] {
  const windows = new Map<string, { readonly end: number; readonly partition: number; readonly rows: Row<Event>[] }>();
  /** The stream time of each partition. */
  const times = new Map<number, number>();
  for (const row of rows) {
    const { key, timestamp, partition } = row;
    const now = Math.max(timestamp, times.get(partition) ?? 0);
    times.set(partition, now);
    for (let start = timestamp - (timestamp % everyMs); start > timestamp - sizeMs; start -= everyMs) {
      const end = start + sizeMs;
      if (end + graceMs <= now) continue;
      const name = windowKey(key, start, end);
      const window = windows.get(name);
      if (window === undefined) windows.set(name, { end, partition, rows: [row] });
      else window.rows.push(row);
    }
  }
  return Array.from(windows, ([key, { end, partition, rows }]) => ({
    key,
    rows,
    end,
    isClosed: end + graceMs <= (nowMs ?? times.get(partition) ?? 0),
  }));
}

/**
 * Puts each record into all sliding windows that contain it. There is a window that ends at each record, and one that begins right after
 * each record. No record is late.
 */
export function slidingWindowsOf(rows: readonly Row<Event>[], sizeMs: number): Pick<Window, "key" | "rows">[] {
  return [...byKey(rows)].flatMap(([key, own]) =>
    [...new Set(own.flatMap(({ timestamp }) => [timestamp - sizeMs, timestamp + 1]))].flatMap((start) => {
      const within = own.filter(({ timestamp }) => timestamp >= start && timestamp <= start + sizeMs);
      return within.length === 0 ? [] : [{ key: windowKey(key, start, start + sizeMs), rows: within }];
    }),
  );
}

/** Counts the records in each session of each key. */
export function sessionsOf(rows: readonly Row<Event>[], gapMs: number): (readonly [key: string, count: number])[] {
  return [...byKey(rows)].flatMap(([key, own]) => {
    const found: { start: number; end: number; count: number }[] = [];
    for (const timestamp of own.map((row) => row.timestamp).sort((one, other) => one - other)) {
      const last = found.at(-1);
      if (last === undefined || timestamp > last.end + gapMs) found.push({ start: timestamp, end: timestamp, count: 1 });
      else Object.assign(last, { end: timestamp, count: last.count + 1 });
    }
    return found.map(({ start, end, count }) => [windowKey(key, start, end), count] as const);
  });
}

/** The key of a window, as `@ottla/streams` writes it to topics. */
function windowKey(key: string, start: number, end: number): string {
  return JSON.stringify({ key, start: new Date(start).toISOString(), end: new Date(end).toISOString() });
}
