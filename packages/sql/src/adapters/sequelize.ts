import { Database } from "../database.ts";
import { type Adapter, hasRows, type Row } from "../sql/adapter.ts";
import { isOpen, watchTransactions } from "../sql/open-transactions.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape, serverDialect, splitAtPlaceholders } from "./shapes.ts";

/** For Sequelize 6 on Postgres or MySQL. Pass `tx` to each query, as the option `transaction`. */
export function fromSequelize<Tx extends { rollback(): Promise<void> }>(
  sequelize: { transaction(): Promise<Tx>; getDialect(): string; query(sql: string, options: never): Promise<unknown> },
  options?: TableOptions,
): Database<Tx> {
  requireShape(sequelize, "getDialect", "fromSequelize", "an instance of Sequelize");
  watchTransactions(sequelize, "transaction");
  const managed = sequelize as unknown as Pick<Adapter<Tx>, "transaction">;
  const adapter: Adapter<Tx> = {
    dialect: serverDialect("fromSequelize", sequelize.getDialect()),
    transaction: (callback) => Reflect.apply(managed.transaction, sequelize, [callback]),
    async query(transaction, sql, values) {
      // With `prependSearchPath`, Sequelize puts a SET before each statement, and Postgres accepts no bound values for two statements.
      const given = values.length === 0 ? {} : { replacements: values };
      const result = { type: hasRows(sql) ? "SELECT" : "RAW", raw: true, plain: false };
      // Retries are turned off. By default Sequelize repeats a query after some errors, although the error may have ended the transaction.
      const once = { transaction, retry: { max: 0 } };
      const text = splitAtPlaceholders(sql).join("?");
      return (await sequelize.query(text, { ...given, ...result, ...once, logging: false } as never)) as Row[];
    },
    isTransaction: (tx) => "rollback" in tx && isOpen(tx),
    // After a deadlock in MySQL, Sequelize itself calls `rollback`, while the callback is still running.
    releasedBy: ["commit", "rollback"],
    // There is nothing to do: once Sequelize has issued the ROLLBACK, it rejects every further query of the transaction.
    cutOff() {},
  };
  return new Database(adapter, options);
}
