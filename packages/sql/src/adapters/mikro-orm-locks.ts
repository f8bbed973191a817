// MikroORM writes the changes of entities when it flushes, which is usually after the application's sends. Two transactions that change the
// same entity could then send their records in one order and update the row in the opposite order. So a send first locks the rows that the
// flush is going to write.
//
// Flushing instead would harm the application: a flush fails in a lifecycle hook and for an entity that is not complete yet, and it forgets
// the entities that are persisted while it runs.
import { splitBySize } from "@ottla/runtime";
import type { Dialect, Row, Value } from "../sql/adapter.ts";

const ROWS_PER_STATEMENT = 500;

type Execute = (sql: string, values: Value[]) => Promise<Row[]>;
type Fields = Readonly<Record<string, unknown>>;

interface Metadata {
  readonly primaryKeys: string[];
  readonly readonly?: boolean;
  readonly root: { readonly discriminatorColumn?: string };
}

/** `__helper` is private. It is what MikroORM's `wrap(entity)` returns, which we cannot import. */
type Entity = Fields & { readonly __helper: { getSchema(): string | undefined } };

interface QueryBuilder {
  select(properties: string[]): QueryBuilder;
  withSchema(schema: string | undefined): QueryBuilder;
  where(condition: object): QueryBuilder;
  getFormattedQuery(): string;
}

/** The part of an `EntityManager` that knows the entities. */
export interface EntityTracker {
  getUnitOfWork(): {
    getIdentityMap(): Iterable<Entity>;
    getRemoveStack(): ReadonlySet<Entity>;
    /** Undefined for an entity that has no row yet. */
    getOriginalEntityData(entity: Entity): Fields | undefined;
  };
  getComparator(): { prepareEntity(entity: Entity): Fields; diffEntities(type: unknown, before: Fields, after: Fields): Fields };
  /** Before MikroORM 7, `getAll` returns a plain object, whose keys are the names of the classes. */
  getMetadata(): { getAll(): object };
  getMetadata(type: unknown): Metadata;
  createQueryBuilder(type: unknown, alias: string): QueryBuilder;
}

/** The entities whose rows the next flush will update or delete, except those in `ignored`. */
export function changedEntities(em: EntityTracker, ignored: WeakSet<object>): Entity[] {
  const unitOfWork = em.getUnitOfWork();
  const comparator = em.getComparator();
  const removed = unitOfWork.getRemoveStack();
  const knowsClasses = em.getMetadata().getAll() instanceof Map;
  return [...new Set([...unitOfWork.getIdentityMap(), ...removed])].filter((entity) => {
    const before = unitOfWork.getOriginalEntityData(entity);
    if (before === undefined || ignored.has(entity)) return false;
    if (removed.has(entity)) return true;
    const metadata = em.getMetadata(entity.constructor);
    if (metadata.readonly === true) return false;
    const type = knowsClasses ? entity.constructor : entity.constructor.name;
    const changes = comparator.diffEntities(type, before, comparator.prepareEntity(entity));
    // For a reference whose entity is not loaded, `before` lacks the discriminator column, so that column only looks changed.
    return Object.keys(changes).some((property) => property !== metadata.root.discriminatorColumn);
  });
}

export async function lockRows(em: EntityTracker, dialect: Dialect, entities: Entity[], execute: Execute): Promise<void> {
  const removed = em.getUnitOfWork().getRemoveStack();
  // This is the lock that an UPDATE takes. In Postgres, the FOR UPDATE of `em.lock` would also wait for transactions that refer to the row.
  const lock = dialect === "postgres" ? "for no key update of changed" : "for update";
  // A flush writes the tables in a fixed order. The locks need a fixed order too, or two transactions that have loaded their entities in
  // different orders could deadlock.
  const types = [...Map.groupBy(entities, (entity) => entity.constructor)].toSorted(([a], [b]) => a.name.localeCompare(b.name, "en"));
  for (const [type, ofType] of types) {
    const { primaryKeys } = em.getMetadata(type);
    for (const [schema, ofTable] of Map.groupBy(ofType, (entity) => entity["__helper"].getSchema()))
      for (const part of splitBySize(ofTable, ROWS_PER_STATEMENT, () => 1)) {
        const keys = part.map((entity) => Object.fromEntries(primaryKeys.map((property) => [property, entity[property]])));
        const query = em.createQueryBuilder(type, "changed").withSchema(schema).select(primaryKeys).where({ $or: keys });
        const select = query.getFormattedQuery();
        const onlyDeletes = part.every((entity) => removed.has(entity));
        if (dialect === "postgres" && onlyDeletes && !(await mayLock(select, execute))) continue;
        await execute(`${select} ${lock}`, []);
      }
  }
}

/** In Postgres a row lock needs the UPDATE privilege, which an application that only deletes from the table may lack. */
async function mayLock(select: string, execute: Execute): Promise<boolean> {
  const table = / from (.+?) as "changed"/.exec(select)?.[1];
  if (table === undefined) return true;
  return (await execute("select 1 where has_any_column_privilege(?, 'update')", [table])).length > 0;
}
