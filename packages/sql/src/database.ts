import type {
  DatabaseRunOptions,
  OffsetDatabase,
  Ottla,
  PartitionToReset,
  ResetOptions,
  SeekTarget,
  TopicPartitionOffset,
} from "@ottla/client";
import type { ConsumerParts } from "@ottla/client/internal";
import { requireMatchingClient } from "./client-version.ts";
import { rewind } from "./consumer/rewind.ts";
import { DatabaseRun } from "./consumer/run.ts";
import { runSettings } from "./consumer/settings.ts";
import type { Adapter } from "./sql/adapter.ts";
import { resetForNewCluster } from "./new-cluster.ts";
import { textOf } from "./sql/columns.ts";
import { Executor } from "./sql/executor.ts";
import type { TableOptions, TableSet } from "./sql/tables.ts";

/** "ottla" as a number. */
const CREATION_LOCK = 0x6f74746c61;

/** A database, for `createOutbox` and `Consumer.runExactlyOnce`. `fromPg` and its siblings create one; other drivers need an adapter. */
export class Database<Tx> implements OffsetDatabase<Tx> {
  /** @internal */
  readonly executor: Executor<Tx>;

  /** @throws OptionError */
  constructor(adapter: Adapter<Tx>, options: TableOptions = {}) {
    this.executor = new Executor(adapter, options);
  }

  /** Runs the callback in a transaction of the driver, without retries. An `outbox.send` that fails in it rolls it back. */
  transaction<T>(callback: (tx: Tx) => T | PromiseLike<T>): Promise<T> {
    const { executor } = this;
    return executor.transaction(async (tx) => {
      const result = await executor.runCallback(tx, callback);
      // In Postgres, a failed statement aborts the transaction even if the callback catches the error, and COMMIT then rolls back without
      // reporting an error. `select 1` throws in an aborted transaction, so the caller learns that nothing was committed.
      if (executor.syntax.failsAfterError) await executor.query(tx, () => "select 1");
      return result;
    });
  }

  /** Creates the tables that are missing. Any process may call it at any time: those that exist are not locked, and need no privilege.
   * @param only both sets by default */
  async createTables(only?: TableSet): Promise<void> {
    const { executor } = this;
    const { adapter, tables, syntax } = executor;
    const { catalog } = syntax;
    await executor.transaction(async (tx) => {
      // In Postgres, concurrent calls of "create table if not exists" collide. This lock ends with the transaction, so PgBouncer allows it.
      if (adapter.dialect === "postgres") await adapter.query(tx, `select 1 from pg_advisory_xact_lock(${CREATION_LOCK})`, []);
      const existing = catalog === null ? [] : await executor.query(tx, (bind) => catalog(bind(tables.schema)));
      for (const sql of tables.statements(only, new Set(existing.map(({ name }) => textOf(name))))) await adapter.query(tx, sql, []);
      if (syntax.schemaOf !== null) await executor.locate(tx);
    });
  }

  /**
   * Sets the offsets that a group has in this database, so that its consumers apply the records from there on again. They may be running,
   * and then follow within 5 s. Offsets outside of the log are clamped to its start or end.
   * @param partitions the name of a topic stands for all its partitions
   * @param to "beginning", `{ timestamp }`, `{ offset }` or "end"; "given" for the offset that comes with each partition
   * @returns the new offsets
   * @throws SqlError INVALID_STATE if the group does not use this database
   */
  async rewind(
    ottla: Ottla,
    group: string,
    partitions: readonly PartitionToReset[],
    to: SeekTarget | "given",
    options: ResetOptions = {},
  ): Promise<TopicPartitionOffset[]> {
    requireMatchingClient(ottla.context);
    return await rewind(this.executor, ottla, { group, partitions, to }, options);
  }

  /**
   * Lets the relay and consumers continue after the cluster was wiped, as in development. It deletes the offsets of topics that are gone
   * or new, and restarts the relay's count if the cluster has none of its batches. Waiting rows stay. Call it before they run.
   * Not for production, where a wrong address would look the same.
   */
  async resetForNewCluster(ottla: Ottla, options: { readonly signal?: AbortSignal } = {}): Promise<void> {
    requireMatchingClient(ottla.context);
    await resetForNewCluster(this.executor, ottla, options.signal);
  }

  /** @internal */
  async consume<R>(consumer: ConsumerParts, options: DatabaseRunOptions<R, Tx>): Promise<void> {
    requireMatchingClient(consumer.client);
    await new DatabaseRun(this.executor, consumer, runSettings(consumer, options)).run(options.signal);
  }
}
