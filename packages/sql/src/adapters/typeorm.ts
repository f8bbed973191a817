import { OptionError } from "@ottla/client";
import { Database } from "../database.ts";
import type { Adapter, Row, Value } from "../sql/adapter.ts";
import { endedError } from "../sql/lending.ts";
import { intercept, isOpen, watchTransactions } from "../sql/open-transactions.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape, serverDialect } from "./shapes.ts";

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
