// Libraries are typed and recognized by their shape, so that this package depends on none.
import { OptionError } from "@ottla/client";
import type { Dialect } from "../sql/adapter.ts";

/** @throws OptionError */
export function requireShape(driver: object, property: string, adapter: string, expected: string): void {
  if (Reflect.get(Object(driver), property) === undefined)
    throw new OptionError("database", `Cannot use ${adapter} with this: it needs ${expected}`);
}

/**
 * Checks for fields that a library does not document, so that a version without them fails at the start and not in a transaction.
 * @param paths such as "session.client"
 * @throws OptionError
 */
export function requirePrivateFields(library: object, adapter: string, paths: readonly string[]): void {
  for (const path of paths) {
    if (path.split(".").reduce<unknown>((owner, key) => Reflect.get(Object(owner), key), library) !== undefined) continue;
    const fix = "Install a version that the reference of @ottla/sql lists as tested, or write an adapter";
    throw new OptionError("database", `Cannot use ${adapter} with this version of the library, which lacks the field ${path}. ${fix}`);
  }
}

/** @param name what the library calls its database
 * @throws OptionError */
export function serverDialect(adapter: string, name: string): Dialect {
  if (name.startsWith("postgres")) return "postgres";
  if (name === "mysql" || name === "mariadb") return "mysql";
  throw new OptionError("database", `Cannot use ${adapter} with ${name}: the database must be Postgres, MySQL or MariaDB`);
}

/**
 * Returns the text between the placeholders of a statement, as a tagged template would. A plain split is enough, because our statements use
 * each value once, in order, and have no other `$` or `?`.
 */
export function splitAtPlaceholders(sql: string): TemplateStringsArray {
  const strings = sql.split(/\$\d+|\?/);
  return Object.assign(strings, { raw: strings });
}
