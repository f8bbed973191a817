import { OptionError } from "@ottla/client";
import { parseDurationMs } from "@ottla/host";
import type { Duration } from "../program/duration.ts";
import type { Windowed } from "../record.ts";
import type { WindowResult } from "../program/table-internals.ts";
import type { Table } from "../dsl/table.ts";
import { ANY_TIME, type Entry, type TableQuery } from "./entries.ts";

/** Finds entries of a table, as of the last commit.
 * @throws ElsewhereError if the query needs a partition that another process of the program owns, and that process cannot be queried */
export type TableReader<V, K> = (query: TableQuery) => AsyncIterable<Entry<V, K>>;

/** A time: milliseconds since the Unix epoch, or a time span before now, such as "-10m". */
export type When = number | `-${Extract<Duration, string>}`;

/** Converts a {@link When} to milliseconds since the Unix epoch.
 * @throws OptionError */
export function timeOf(option: string, when: When, nowMs: number): number {
  if (typeof when === "number") return when;
  const ms = when.startsWith("-") ? nowMs - (parseDurationMs(when.slice(1)) ?? NaN) : NaN;
  if (!Number.isNaN(ms)) return ms;
  throw new OptionError(
    option,
    `Cannot use ${option}: ${JSON.stringify(when)}: it must be a time span before now, such as "-10m", or milliseconds since the Unix epoch`,
  );
}

/** Reads the values of a table while its program runs. */
export class TableView<V, K> {
  readonly #table: Table<V, K>;
  readonly #read: TableReader<V, K>;

  /** @internal */
  constructor(table: Table<V, K>, read: TableReader<V, K>) {
    this.#table = table;
    this.#read = read;
  }

  /** The value of a key as of the last commit; null if there is none.
   * @throws ElsewhereError if another process owns the key and cannot be queried */
  async get(key: K): Promise<V | null> {
    // A table without windows is queried with an unrestricted time range.
    for await (const [, value] of this.#read({ ...ANY_TIME, key: this.#table.internals.keys.encode(key) })) return value;
    return null;
  }

  /** Yields all entries: those of the whole program if it runs with the option `listen`, which lets its processes query each other;
   * otherwise only those in this process.
   * @throws ElsewhereError if another process cannot be queried */
  async *all(): AsyncGenerator<readonly [key: K, value: V]> {
    yield* this.#read({ ...ANY_TIME, key: null });
  }
}

/** Reads the results of windows while their program runs. */
export class WindowView<V, K> {
  readonly #table: Table<V, Windowed<K>>;
  readonly #read: TableReader<V, Windowed<K>>;
  readonly #nowMs: () => number;

  /** @internal */
  constructor(table: Table<V, Windowed<K>>, read: TableReader<V, Windowed<K>>, nowMs: () => number) {
    this.#table = table;
    this.#read = read;
    this.#nowMs = nowMs;
  }

  /**
   * The results of a key for the windows that begin between `from` and `to`, inclusive, the earliest first. The default range is the last
   * hour.
   * @throws ElsewhereError if another process owns the key and cannot be queried
   */
  async get(key: K, { from = "-1h", to = this.#nowMs() }: { readonly from?: When; readonly to?: When } = {}): Promise<WindowResult<V>[]> {
    const results: WindowResult<V>[] = [];
    const query = { key: this.#table.internals.groupKeys?.encode(key) ?? null, ...this.#times(from, to) };
    for await (const [{ start, end }, value] of this.#read(query)) results.push({ start, end, value });
    return results;
  }

  /**
   * The results of all keys for the same windows as {@link get}: of the whole program if it runs with the option `listen`, otherwise those
   * that this process has.
   * @throws ElsewhereError if another process cannot be queried
   */
  async *all({ from = "-1h", to = this.#nowMs() }: { readonly from?: When; readonly to?: When } = {}): AsyncGenerator<
    readonly [key: Windowed<K>, value: V]
  > {
    yield* this.#read({ key: null, ...this.#times(from, to) });
  }

  #times(from: When, to: When): Pick<TableQuery, "fromMs" | "toMs"> {
    return { fromMs: timeOf("from", from, this.#nowMs()), toMs: timeOf("to", to, this.#nowMs()) };
  }
}
