import type { Consumer, ConsumerRecord, Ottla, ReceivedRecord } from "@ottla/client";
import type { GlobalTable } from "../program/global-table.ts";
import { GlobalValues } from "../state/global-values.ts";
import { ProcessError } from "./errors.ts";

type AnyTable = GlobalTable<unknown, unknown>;

/** Keeps the values of global tables up to date, by reading their topics. Each process holds a global table completely, in memory. */
export class GlobalTables {
  readonly values: GlobalValues;
  /** Rejects when a value cannot be decoded, or its topic cannot be read. */
  readonly failed: Promise<never>;
  #fail: (error: unknown) => void = () => {};

  private constructor(tables: Iterable<AnyTable>) {
    this.values = new GlobalValues(tables);
    this.failed = new Promise((_, reject) => (this.#fail = reject));
    this.failed.catch(() => {}); // `App` awaits `failed` and reports the error
  }

  /** Resolves once all existing records of the topics have been read. Later records are read in the background. */
  static async open(ottla: Ottla, tables: Iterable<AnyTable>): Promise<GlobalTables> {
    const all = new GlobalTables(tables);
    for (const table of tables) await all.#read(ottla, table);
    return all;
  }

  async #read(ottla: Ottla, table: AnyTable): Promise<void> {
    const { name } = table.topic;
    await using initial = ottla.consumer({ assign: [name], offsetReset: "earliest", until: "end" });
    await this.#applyAll(table, initial);
    const nextOffsets = await Promise.all(
      (await initial.assignment()).map(async (partition) => ({ ...partition, offset: Math.max(0, await initial.position(partition)) })),
    );
    // The table is kept up to date by a second consumer, which reads until the client is closed.
    this.#applyAll(table, ottla.consumer({ assign: nextOffsets, offsetReset: "earliest" })).catch(this.#fail);
  }

  async #applyAll(table: AnyTable, consumer: Consumer<ReceivedRecord>): Promise<void> {
    for await (const { records } of consumer.batches()) for (const record of records) this.#set(table, record);
  }

  #set(table: AnyTable, record: ConsumerRecord): void {
    try {
      // Decodes the record and applies it to the table.
      this.values.applyRecord(table, record);
    } catch (cause) {
      throw new ProcessError(record, cause);
    }
  }
}
