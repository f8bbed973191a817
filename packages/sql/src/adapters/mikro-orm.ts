import { OptionError } from "@ottla/client";
import { Database } from "../database.ts";
import type { Adapter, Row, Value } from "../sql/adapter.ts";
import { endedError, lend } from "../sql/lending.ts";
import type { TableOptions } from "../sql/tables.ts";
import { changedEntities, type EntityTracker, lockRows } from "./mikro-orm-locks.ts";
import { requirePrivateFields, requireShape, serverDialect, splitAtPlaceholders } from "./shapes.ts";

interface MikroOrmManager {
  fork(options: object): { transactional<T>(callback: (tx: unknown) => Promise<T>): Promise<T> };
  flush(): Promise<void>;
  getPlatform(): { getDefaultCharset(): string; getDefaultSchemaName(): string | undefined };
  getConnection(): { execute(sql: string, values: Value[], method: "all", context: never): Promise<unknown> };
  getTransactionContext(): unknown;
  setTransactionContext(context: never): void;
}

/** Further methods that the adapter uses. They are kept out of {@link MikroOrmManager}, because that is part of our public types. */
interface Internals<Tx> {
  /** MikroORM marks this method as internal. It returns the fork of the caller's transaction or request. */
  getContext(validate: false): Tx;
  /** Before MikroORM 7, `getAll` returns a plain object. */
  getMetadata(): { getAll(): Map<unknown, TypeMetadata> | Record<string, TypeMetadata> };
}

interface TypeMetadata {
  readonly prototype?: object;
}

/** For an `EntityManager` of MikroORM on Postgres or MySQL. `tx` is a fork, which is flushed when the callback returns. */
export function fromMikroOrm<Tx extends MikroOrmManager>(em: Tx, options?: TableOptions): Database<Tx> {
  requireShape(em, "transactional", "fromMikroOrm", "an EntityManager, such as orm.em");
  requireInternals(em as Tx & Internals<Tx>);
  const platform = em.getPlatform();
  const isMysql = platform.getDefaultCharset() === "utf8mb4";
  const dialect = serverDialect(
    "fromMikroOrm",
    platform.getDefaultSchemaName() === "public" ? "postgres" : isMysql ? "mysql" : "this driver",
  );
  const begun = new WeakMap<Tx, { readonly context: unknown; readonly lent: unknown; isCutOff: boolean }>();
  /**
   * The entities whose rows we have locked, by MikroORM's transaction context. A savepoint has a context of its own, so the locks that its
   * rollback releases are forgotten with it.
   */
  const lockedByContext = new WeakMap<object, WeakSet<object>>();
  const contextOf = (tx: Tx): object => {
    const context = begun.get(tx)?.context ?? tx.getTransactionContext();
    if (context === undefined) throw endedError();
    return context as object;
  };
  const execute = async (tx: Tx, sql: string, values: Value[]): Promise<Row[]> =>
    (await tx.getConnection().execute(sql, values, "all", contextOf(tx) as never)) as Row[];
  const adapter: Adapter<Tx> = {
    dialect,
    transaction: (callback) =>
      // Without this option, MikroORM would fork the manager of whichever request or transaction has called us.
      em.fork({ disableContextResolution: true }).transactional((fork) => {
        const tx = fork as Tx;
        const state = { context: tx.getTransactionContext(), isCutOff: false };
        if (state.context === undefined) throw new OptionError("database", "Cannot use fromMikroOrm with disableTransactions");
        const lent = lend(state.context, () => state.isCutOff);
        begun.set(tx, Object.assign(state, { lent }));
        tx.setTransactionContext(lent as never);
        return callback(tx);
      }),
    query: (tx, sql, values) => execute(tx, splitAtPlaceholders(sql).join("?"), values),
    resolve: (tx) => (tx as Tx & Internals<Tx>).getContext(false),
    async lockChanges(tx) {
      const tracker = tx as Tx & EntityTracker;
      const locked = lockedByContext.get(contextOf(tx)) ?? new WeakSet();
      lockedByContext.set(contextOf(tx), locked);
      const changed = changedEntities(tracker, locked);
      await lockRows(tracker, dialect, changed, (sql, values) => execute(tx, sql, values));
      for (const entity of changed) locked.add(entity);
    },
    isTransaction: (tx) => (tx.getTransactionContext() === undefined ? false : undefined),
    hasBegunAnother: (tx) => tx.getTransactionContext() !== begun.get(tx)?.lent,
    flush: (tx) => tx.flush(),
    cutOff: (tx) => void Object.assign(begun.get(tx) ?? {}, { isCutOff: true }),
  };
  return new Database(adapter, options);
}

/** @throws OptionError */
function requireInternals(em: Internals<unknown>): void {
  requirePrivateFields(em, "fromMikroOrm", ["getContext"]);
  // The metadata also lists types that are not entities, such as embeddables.
  const types = em.getMetadata().getAll();
  const prototypes = (types instanceof Map ? [...types.values()] : Object.values(types)).flatMap(({ prototype }) => prototype ?? []);
  if (prototypes.length === 0) return;
  // `__helper` is a getter that works only on an entity, not on a prototype. So we check that it exists without reading it.
  const hasHelper = prototypes.some((prototype) => "__helper" in prototype);
  requirePrivateFields({ __helper: hasHelper || undefined }, "fromMikroOrm", ["__helper"]);
}
