import { Database } from "../database.ts";
import { type Adapter, hasRows, type Row } from "../sql/adapter.ts";
import { intercept, isOpen, watchTransactions } from "../sql/open-transactions.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape, serverDialect } from "./shapes.ts";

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
