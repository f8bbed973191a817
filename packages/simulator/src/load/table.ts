import { Ottla, type Producer } from "@ottla/client";
import { delay, type Host, messageOf, type Random } from "@ottla/host";
import type { ClusterAccess } from "../cluster/cluster.ts";
import type { Anomaly } from "../history/history.ts";
import type { Trace } from "../trace.ts";
import { certainlyNotAppended } from "./program.ts";

/** The topic of the table. */
export const TABLE_TOPIC = "customers";

/** Small segments and short times, so that a short run compacts often, and removes tombstones. */
export const tableSettings = {
  "cleanup.policy": "compact",
  "segment.bytes": "1024",
  "min.cleanable.dirty.ratio": "0.2",
  "min.compaction.lag.ms": "500",
  "max.compaction.lag.ms": "2000",
  "delete.retention.ms": "3000",
  "flush.policy": "commit",
};

/** A setting for all brokers, which makes the log cleaner run more often than by default. */
export const fastCleanerSettings = { "log.cleaner.backoff.ms": "3000" };

const KEYS = 24;
const MAX_BURST = 24;
const WRITE_EVERY_MS = 1_000;
const READ_EVERY_MS = 8_000;

export interface TableOptions {
  readonly host: Host;
  readonly access: ClusterAccess;
  readonly random: Random;
  readonly trace: Trace;
  onAcknowledged(offset: number): void;
  onRead(offset: number): void;
}

/** A program that keeps a table in a compacted topic: it sets and deletes keys, and reads everything back from time to time. */
export class TableClient {
  readonly #options: TableOptions;
  readonly #ottla: Ottla;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>[] = [];
  /**
   * The values that each key may have. A write whose outcome is unknown adds its value to the earlier ones. Null stands for a deleted key.
   */
  readonly #values = new Map<string, (string | null)[]>();
  /** The record that was written or read at each offset. */
  readonly #records = new Map<number, string>();
  readonly #anomalies: Anomaly[] = [];
  /** How often each error message has occurred. */
  readonly errors = new Map<string, number>();
  #writes = 0;

  constructor(options: TableOptions) {
    this.#options = options;
    const { host, access, trace } = options;
    this.#ottla = new Ottla({ host, ...access, clientId: "table", logger: trace.logger("table"), requestTimeoutMs: 10_000 });
  }

  start(): void {
    this.#running.push(this.#write(), this.#read());
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
    await this.#ottla.close();
  }

  /** Reads the table once more and compares it with what was written.
   * @returns the anomalies, including those of earlier reads */
  async check(ottla: Ottla): Promise<readonly Anomaly[]> {
    const table = await this.#readAll(ottla);
    for (const [key, values] of this.#values) {
      const found = table.get(key) ?? null;
      if (!values.includes(found))
        this.#reportAnomaly(`${key} is ${found} in the table, but the last value written was ${values.join(" or ")}`);
    }
    return this.#anomalies;
  }

  async #write(): Promise<void> {
    const { random, host } = this.#options;
    const producer = this.#ottla.producer({ lingerMs: 2, deliveryTimeoutMs: 120_000 });
    while (!this.#stop.signal.aborted) {
      const burst = Array.from({ length: 1 + random.below(MAX_BURST) }, () => this.#set(producer, `k${random.below(KEYS)}`));
      // The sends may settle in any order, but their results must be applied to `#values` in the order of the writes.
      for (const write of burst) {
        const applyResult = await write;
        applyResult();
      }
      await delay(host.clock, (WRITE_EVERY_MS * (50 + random.below(100))) / 100);
    }
    await producer.close();
  }

  /** Gives a key a new value, or deletes it.
   * @returns a function that applies the result to `#values` */
  async #set(producer: Producer, key: string): Promise<() => void> {
    const value = this.#options.random.below(4) === 0 ? null : `${(this.#writes += 1)}`.padEnd(20, ".");
    const before = (): (string | null)[] => this.#values.get(key) ?? [null];
    try {
      const { offset } = await producer.send(TABLE_TOPIC, { key, value, partition: 0 });
      this.#options.onAcknowledged(offset);
      this.#checkRecordAt(offset, key, value);
      return () => this.#values.set(key, [value]);
    } catch (error) {
      this.#countError("set a key", error);
      return () => this.#values.set(key, certainlyNotAppended(error) ? before() : [...before(), value]);
    }
  }

  async #read(): Promise<void> {
    const { random, host } = this.#options;
    while (!this.#stop.signal.aborted) {
      await delay(host.clock, (READ_EVERY_MS * (50 + random.below(100))) / 100);
      await this.#readAll(this.#ottla, this.#stop.signal).catch((error: unknown) => this.#countError("read the table", error));
    }
  }

  /** Reads all records from the start to the end. */
  async #readAll(ottla: Ottla, signal?: AbortSignal): Promise<Map<string, string | null>> {
    const table = new Map<string, string | null>();
    await using consumer = ottla.consumer({
      assign: [{ topic: TABLE_TOPIC, offset: "beginning" }],
      until: "end",
      ...(signal === undefined ? {} : { signal }),
    });
    let last = -1;
    for await (const { records } of consumer.batches())
      for (const { offset, key, value } of records) {
        this.#options.onRead(offset);
        if (offset <= last) this.#reportAnomaly(`a reader got ${offset} after ${last}`);
        last = offset;
        const name = Buffer.from(key ?? "").toString();
        const text = value === null ? null : Buffer.from(value).toString();
        this.#checkRecordAt(offset, name, text);
        table.set(name, text);
      }
    return table;
  }

  /** Remembers the record at an offset, and reports an anomaly if another record was seen there before. */
  #checkRecordAt(offset: number, key: string, value: string | null): void {
    const record = `${key}=${value}`;
    const before = this.#records.get(offset);
    if (before === undefined) this.#records.set(offset, record);
    else if (before !== record) this.#reportAnomaly(`offset ${offset} holds ${record}, but earlier held ${before}`);
  }

  #reportAnomaly(text: string): void {
    this.#anomalies.push({ kind: "inconsistent", text: `${TABLE_TOPIC}: ${text}` });
  }

  #countError(what: string, error: unknown): void {
    const text = `${what}: ${messageOf(error)}`;
    this.errors.set(text, (this.errors.get(text) ?? 0) + 1);
  }
}
