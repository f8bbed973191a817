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

interface Repositories<Tx> {
  getRepository(name: string): { readonly manager: Tx };
}

export interface TypeOrmOptions extends TableOptions {
  /**
   * If you use typeorm-transactional, pass its function `runInTransaction`. The `@Transactional()` methods that a callback calls then join
   * the callback's transaction.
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
      if (runInTransaction === undefined) {
        if (Object.getOwnPropertyDescriptor(dataSource, "manager")?.get !== undefined) throw propagationError();
        return await manager.transaction((tx) => callback(tx as Tx));
      }
      const inContext = (): Promise<T> => {
        // With typeorm-transactional's option `patch: false`, only a repository knows the current transaction. Any repository does, even
        // one for a name that is not an entity.
        const tx = (manager as Tx & Repositories<Tx>).getRepository("@ottla/sql").manager;
        return tx.queryRunner?.isTransactionActive === true ? callback(tx) : Promise.reject(propagationError());
      };
      return (await runInTransaction(inContext, { propagation: "REQUIRES_NEW" } as never)) as T;
    },
    async query(tx, sql, values) {
      ourValues.add(values);
      return (await tx.query(sql, values)) as Row[];
    },
    // A TypeORM subscriber may still send between the end of the callback and the commit. So after the callback this returns undefined,
    // which makes the send ask the server.
    isTransaction: (tx) => tx.queryRunner?.isTransactionActive === true && (isOpen(tx) || undefined),
    releasedBy: [],
    cutOff: ({ queryRunner }) => cutOff(Object(queryRunner), ourValues),
  };
  return new Database(adapter, options);
}

/**
 * Makes the further queries of a failed callback fail. They can reach the transaction without calling a method of `tx`, so a stand-in (see
 * `lend`) could not stop them. The query runner belongs to this one transaction, so the connection itself is not changed.
 * @param ourValues the parameter arrays of this package's own statements, by which those statements are recognized and still allowed
 */
function cutOff(queryRunner: { query(sql: string): Promise<unknown> }, ourValues: WeakSet<object>): void {
  let isRolledBack = false;
  intercept(queryRunner, "query", (call, args) => {
    const [sql, values] = args;
    if (!String(sql).startsWith("ROLLBACK") && !ourValues.has(Object(values))) return Promise.reject(endedError());
    isRolledBack = sql === "ROLLBACK";
    return call(args);
  });
  // TypeORM would return the connection with its transaction open if the callback has left a savepoint open, or if we have rejected the
  // query of a `beforeTransactionRollback` subscriber.
  intercept(queryRunner, "release", async (call, args) => {
    if (!isRolledBack) await queryRunner.query("ROLLBACK").catch(() => {}); // the connection is lost, which rolls back too
    return await call(args);
  });
}

function propagationError(): OptionError {
  const fix =
    "Register this data source with addTransactionalDataSource, and pass the function that begins its transactions: fromTypeOrm(dataSource, { runInTransaction })";
  return new OptionError(
    "runInTransaction",
    `Cannot begin a transaction that typeorm-transactional does not know, because your services would write outside it. ${fix}`,
  );
}
