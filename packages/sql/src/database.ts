import type { DatabaseRunOptions, OffsetDatabase } from "@ottla/client";
import type { ConsumerParts } from "@ottla/client/internal";
import { DatabaseRun } from "./consumer/run.ts";
import { runSettings } from "./consumer/settings.ts";
import type { Adapter } from "./sql/adapter.ts";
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
      // This fails after an error that the callback has caught, whereas COMMIT would roll back silently.
      if (executor.syntax.failsAfterError) await executor.query(tx, () => "select 1");
      return result;
    });
  }

  /** Creates the tables that are missing. Several processes may call it at the same time.
   * @param only both sets by default */
  async createTables(only?: TableSet): Promise<void> {
    const { adapter, tables } = this.executor;
    // In Postgres, concurrent calls of "create table if not exists" collide. This lock ends with the transaction, so PgBouncer allows it.
    const lock = adapter.dialect === "postgres" ? [`select 1 from pg_advisory_xact_lock(${CREATION_LOCK})`] : [];
    await this.executor.transaction(async (tx) => {
      for (const sql of [...lock, ...tables.statements(only)]) await adapter.query(tx, sql, []);
    });
  }

  /** @internal */
  async consume<R>(consumer: ConsumerParts, options: DatabaseRunOptions<R, Tx>): Promise<void> {
    await new DatabaseRun(this.executor, consumer, runSettings(consumer, options)).run(options.signal);
  }
}
