import type { Consumer, Ottla, ReceivedRecord, TopicPartitionOffset } from "@ottla/client";
import type { GlobalTable } from "../program/global-table.ts";
import { GlobalValues } from "../program/global-values.ts";
import { ProcessError } from "../errors.ts";
import { isLostHistory } from "./lost-history.ts";
import type { TopicCodecs } from "../program/topic-codecs.ts";
import type { RunSettings } from "../run-options.ts";

type AnyTable = GlobalTable<unknown, unknown>;
type InputLimits = RunSettings["inputLimits"];

/** Keeps the values of global tables up to date, by reading their topics. Each process holds a global table completely, in memory. */
export class GlobalTables {
  readonly values: GlobalValues;
  /** Rejects when a value cannot be decoded, or its topic cannot be read. */
  readonly failed: Promise<never>;
  #fail: (error: unknown) => void = () => {};

  readonly #codecs: TopicCodecs;
  readonly #limits: InputLimits;

  private constructor(tables: Iterable<AnyTable>, codecs: TopicCodecs, limits: InputLimits) {
    this.#limits = limits;
    this.#codecs = codecs;
    this.values = new GlobalValues(tables, ({ topic }) => codecs.of(topic));
    this.failed = new Promise((_, reject) => (this.#fail = reject));
    this.failed.catch(() => {}); // `App` awaits `failed` and reports the error
  }

  /** Resolves once all existing records of the topics have been read. Later records are read in the background. */
  static async open(ottla: Ottla, tables: Iterable<AnyTable>, codecs: TopicCodecs, limits: InputLimits): Promise<GlobalTables> {
    const all = new GlobalTables(tables, codecs, limits);
    for (const table of tables) all.#follow(ottla, table, await all.#load(ottla, table)).catch(all.#fail);
    return all;
  }

  /** Reads a table from its beginning, and then replaces its contents.
   * @returns the offsets at which to continue */
  async #load(ottla: Ottla, table: AnyTable): Promise<TopicPartitionOffset[]> {
    const loading = new GlobalValues([], ({ topic }) => this.#codecs.of(topic));
    await using consumer = ottla.consumer({
      assign: [table.topic.name],
      offsetReset: "earliest",
      until: "end",
      expectsOpenTransactions: true,
      failsOnLostRecords: true,
      ...this.#limits,
    });
    await applyAll(loading, table, consumer, this.#codecs);
    const nextOffsets = await Promise.all(
      (await consumer.assignment()).map(async (partition) => ({ ...partition, offset: Math.max(0, await consumer.position(partition)) })),
    );
    this.values.replace(table, loading);
    return nextOffsets;
  }

  /** Keeps a table up to date until the client is closed. */
  async #follow(ottla: Ottla, table: AnyTable, start: TopicPartitionOffset[]): Promise<void> {
    for (let assign: TopicPartitionOffset[] | null = start; ;)
      try {
        if (assign === null) {
          const loading = this.#load(ottla, table);
          this.values.loaded = Promise.allSettled([this.values.loaded, loading]).then(() => {});
          assign = await loading;
        }
        await using consumer = ottla.consumer({
          assign,
          offsetReset: "earliest",
          failsOnLostRecords: true,
          onMissedTombstones: () => true,
          ...this.#limits,
        });
        return await applyAll(this.values, table, consumer, this.#codecs);
      } catch (error) {
        if (!isLostHistory(error)) throw error;
        // Nothing in the topic undoes a record that it has lost, or replaces a missed tombstone, so the table is read again.
        assign = null;
      }
  }
}

async function applyAll(values: GlobalValues, table: AnyTable, consumer: Consumer<ReceivedRecord>, codecs: TopicCodecs): Promise<void> {
  for await (const { records } of consumer.batches())
    for (const record of records) {
      const preparing = codecs.prepare(record);
      if (preparing !== null) await preparing;
      try {
        values.applyRecord(table, record);
      } catch (cause) {
        throw new ProcessError(record, cause);
      }
    }
}
