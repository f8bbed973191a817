// With these libraries, a query can use a transaction without calling a method of `tx`, so a stand-in for `tx` (see `lend`) cannot stop it.
// Each adapter therefore has its own `cutOff`, which makes the later queries of a failed callback fail.
import { OptionError } from "@ottla/client";
import { Database } from "../database.ts";
import { type Adapter, hasRows, type Row, type Value } from "../sql/adapter.ts";
import { endedError, lend } from "../sql/lending.ts";
import { intercept, isOpen, watchTransactions } from "../sql/open-transactions.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape, serverDialect, splitAtPlaceholders } from "./shapes.ts";

interface TypeOrmManager {
  readonly queryRunner?: { readonly isTransactionActive: boolean } | undefined;
  query(sql: string, values: Value[]): Promise<unknown>;
  transaction<T>(callback: (tx: unknown) => Promise<T>): Promise<T>;
}

export interface TypeOrmOptions extends TableOptions {
  /**
   * The function of this name from typeorm-transactional, if you use that. `@Transactional()` methods then join a callback's transaction.
   */
  readonly runInTransaction?: (callback: () => Promise<unknown>, options: never) => Promise<unknown>;
}

/** For a `DataSource` of TypeORM on Postgres or MySQL. `tx` is an `EntityManager`. */
export function fromTypeOrm<Tx extends TypeOrmManager>(
  dataSource: { readonly manager: Tx; readonly options: { readonly type: string } },
  { runInTransaction, ...options }: TypeOrmOptions = {},
): Database<Tx> {
  requireShape(dataSource, "createQueryRunner", "fromTypeOrm", "a DataSource");
  // The manager is read only once, because typeorm-transactional makes this property return the manager of the current transaction.
  const { manager } = dataSource;
  watchTransactions(manager, "transaction");
  const ourValues = new WeakSet<object>();
  const adapter: Adapter<Tx> = {
    dialect: serverDialect("fromTypeOrm", dataSource.options.type),
    async transaction<T>(callback: (tx: Tx) => Promise<T>) {
      const isPropagating = Object.getOwnPropertyDescriptor(dataSource, "manager")?.get !== undefined;
      if (!isPropagating) return await manager.transaction((tx) => callback(tx as Tx));
      if (runInTransaction === undefined) throw propagationError();
      const inContext = (): Promise<T> =>
        dataSource.manager.queryRunner?.isTransactionActive === true ? callback(dataSource.manager) : Promise.reject(propagationError());
      return (await runInTransaction(inContext, { propagation: "REQUIRES_NEW" } as never)) as T;
    },
    async query(tx, sql, values) {
      ourValues.add(values);
      return (await tx.query(sql, values)) as Row[];
    },
    // A TypeORM subscriber may still send between the end of the callback and the commit. So after the callback, the server is asked.
    isTransaction: (tx) => tx.queryRunner?.isTransactionActive === true && (isOpen(tx) || undefined),
    cutOff({ queryRunner }) {
      // While a savepoint is open, TypeORM would roll back only that, and return the connection with our transaction still open.
      Reflect.defineProperty(Object(queryRunner), "transactionDepth", { get: () => 1, set() {} });
      intercept(Object(queryRunner), "query", (call, args) =>
        args[0] === "ROLLBACK" || ourValues.has(Object(args[1])) ? call(args) : Promise.reject(endedError()),
      );
    },
  };
  return new Database(adapter, options);
}

function propagationError(): OptionError {
  const fix = "Pass its function for this data source: fromTypeOrm(dataSource, { runInTransaction })";
  return new OptionError(
    "runInTransaction",
    `Cannot begin a transaction that typeorm-transactional does not know, because your services would write outside it. ${fix}`,
  );
}

/** For Sequelize 6 on Postgres or MySQL. Pass `tx` to each query, as the option `transaction`. */
export function fromSequelize<Tx extends { rollback(): Promise<void> }>(
  sequelize: { transaction(): Promise<Tx>; getDialect(): string; query(sql: string, options: never): Promise<unknown> },
  options?: TableOptions,
): Database<Tx> {
  requireShape(sequelize, "getDialect", "fromSequelize", "an instance of Sequelize");
  watchTransactions(sequelize, "transaction");
  const managed = sequelize as unknown as Pick<Adapter<Tx>, "transaction">;
  const dialect = serverDialect("fromSequelize", sequelize.getDialect());
  const cut = new WeakSet<Tx>();
  const adapter: Adapter<Tx> = {
    dialect,
    transaction: (callback) => Reflect.apply(managed.transaction, sequelize, [callback]),
    async query(transaction, sql, values) {
      const given = values.length === 0 ? {} : { [dialect === "postgres" ? "bind" : "replacements"]: values };
      const result = { type: hasRows(sql) ? "SELECT" : "RAW", raw: true, plain: false };
      // Retries are turned off. By default Sequelize repeats a query after some errors, although the error may have ended the transaction.
      const once = { transaction, completesTransaction: cut.has(transaction), retry: { max: 0 } };
      return (await sequelize.query(sql, { ...given, ...result, ...once, logging: false } as never)) as Row[];
    },
    isTransaction: (tx) => "rollback" in tx && Reflect.get(tx, "finished") === undefined && isOpen(tx),
    cutOff(tx) {
      if (Reflect.get(tx, "finished") !== undefined) return;
      // Marking the transaction as finished makes Sequelize reject its queries. Sequelize would reject the rollback too, so the mark is
      // removed for that.
      cut.add(Object.assign(tx, { finished: "rollback" }));
      intercept(tx, "rollback", (call, args) => {
        cut.delete(Object.assign(tx, { finished: undefined }));
        return call(args);
      });
    },
  };
  return new Database(adapter, options);
}

interface MikroOrmManager {
  fork(options: object): { transactional<T>(callback: (tx: unknown) => Promise<T>): Promise<T> };
  flush(): Promise<void>;
  getPlatform(): { getDefaultCharset(): string; getDefaultSchemaName(): string | undefined };
  getConnection(): { execute(sql: string, values: Value[], method: "all", context: never): Promise<unknown> };
  getTransactionContext(): unknown;
  setTransactionContext(context: never): void;
}

/** For an `EntityManager` of MikroORM on Postgres or MySQL. `tx` is a fork, which is flushed when the callback returns. */
export function fromMikroOrm<Tx extends MikroOrmManager>(em: Tx, options?: TableOptions): Database<Tx> {
  requireShape(em, "transactional", "fromMikroOrm", "an EntityManager, such as orm.em");
  const platform = em.getPlatform();
  const isMysql = platform.getDefaultCharset() === "utf8mb4";
  const begun = new WeakMap<Tx, { readonly context: unknown; isCutOff: boolean }>();
  const adapter: Adapter<Tx> = {
    dialect: serverDialect("fromMikroOrm", platform.getDefaultSchemaName() === "public" ? "postgres" : isMysql ? "mysql" : "this driver"),
    transaction: (callback) =>
      // Without this option, MikroORM would fork the manager of whichever request or transaction has called us.
      em.fork({ disableContextResolution: true }).transactional((fork) => {
        const tx = fork as Tx;
        const state = { context: tx.getTransactionContext(), isCutOff: false };
        if (state.context === undefined) throw new OptionError("database", "Cannot use fromMikroOrm with disableTransactions");
        begun.set(tx, state);
        tx.setTransactionContext(lend(state.context, () => state.isCutOff) as never);
        return callback(tx);
      }),
    async query(tx, sql, values) {
      const context = begun.get(tx)?.context ?? tx.getTransactionContext();
      if (context === undefined) throw endedError();
      return (await tx.getConnection().execute(splitAtPlaceholders(sql).join("?"), values, "all", context as never)) as Row[];
    },
    isTransaction: (tx) => (tx.getTransactionContext() === undefined ? false : undefined),
    flush: (tx) => tx.flush(),
    cutOff: (tx) => void Object.assign(begun.get(tx) ?? {}, { isCutOff: true }),
  };
  return new Database(adapter, options);
}
