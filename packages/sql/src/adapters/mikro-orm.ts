import { OptionError } from "@ottla/client";
import { Database } from "../database.ts";
import type { Adapter, Row, Value } from "../sql/adapter.ts";
import { endedError, lend } from "../sql/lending.ts";
import type { TableOptions } from "../sql/tables.ts";
import { requireShape, serverDialect, splitAtPlaceholders } from "./shapes.ts";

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
