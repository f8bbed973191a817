import { OptionError } from "@ottla/client";
import { enumOption, rejectUnknownOptions } from "@ottla/client/internal";
import type { Dialect } from "./adapter.ts";
import { SYNTAX, type TableNames } from "./dialects.ts";

const NAME = /^[\p{L}\p{N}_ -]+$/u;

export interface TableOptions {
  /** The prefix of each table's name; "ottla_" by default. Each prefix has an outbox of its own. */
  readonly prefix?: string;
  /** The schema for the tables, which is created with them if it is missing; by default the connection's schema. */
  readonly schema?: string;
}

/** Which tables to create. "offsets" is the table that consumers need. "outbox" is the outbox table together with the relay table. */
export type TableSet = "offsets" | "outbox";

/** The statements that `Database.createTables` runs, for a migration tool. They can be run again.
 * @param only both sets by default */
export function tablesSql(dialect: Dialect, options: TableOptions = {}, only?: TableSet): string[] {
  return new Tables(dialect, options).statements(only);
}

/** The quoted names of the tables, and their definitions (docs/internals/formats/sql.md). */
export class Tables {
  readonly offsets: string;
  readonly outbox: string;
  readonly relay: string;
  readonly schema: string | null;
  readonly #prefix: string;
  readonly #dialect: Dialect;
  readonly #indexOnOutbox: string;

  constructor(dialect: Dialect, options: TableOptions) {
    this.#dialect = enumOption<Dialect>("dialect", dialect ?? null, "postgres", ["postgres", "mysql", "sqlite"]);
    rejectUnknownOptions("the database", options, ["prefix", "schema"]);
    const { prefix = "ottla_", schema } = options;
    const { quote } = SYNTAX[dialect];
    const local = (name: string): string => `${quote}${checkedName("prefix", prefix, 50)}${name}${quote}`;
    const inSchema = schema === undefined ? "" : `${quote}${checkedName("schema", schema, 63)}${quote}.`;
    this.schema = schema ?? null;
    this.#prefix = prefix;
    this.offsets = inSchema + local("offsets");
    this.outbox = inSchema + local("outbox");
    this.relay = inSchema + local("relay");
    const index = local("outbox_parked");
    this.#indexOnOutbox = dialect === "sqlite" ? `${inSchema}${index} on ${local("outbox")}` : `${index} on ${this.outbox}`;
  }

  /**
   * The name of a table, qualified with the schema in which it was found. The name stays as it is if the application has configured a
   * schema, or if `schema` is null or has characters that we do not allow.
   */
  inSchema(table: keyof TableNames, schema: string | null): string {
    const { quote } = SYNTAX[this.#dialect];
    return this.schema === null && schema !== null && NAME.test(schema) ? `${quote}${schema}${quote}.${this[table]}` : this[table];
  }

  /** The statement that inserts the relay table's only row, unless it exists. That row gives the outbox a random name. */
  insertRelay(table = this.relay): string {
    const { randomHex, unlessPresent } = SYNTAX[this.#dialect];
    return `insert into ${table} (id, name, batch, digest) values (1, ${randomHex}, 0, '') ${unlessPresent("id")}`;
  }

  /** @param existing the names of the tables and indexes that exist already; no statements are returned for them */
  statements(only?: TableSet, existing: ReadonlySet<string> = new Set()): string[] {
    const unlessExisting = (name: string, statement: string): string[] => (existing.has(this.#prefix + name) ? [] : [statement]);
    const { types, tableOptions, hasPartialIndexes, createSchema, quote } = SYNTAX[this.#dialect];
    const table = (name: keyof TableNames, columns: readonly string[]): string[] =>
      unlessExisting(name, `create table if not exists ${this[name]} (\n  ${columns.join(",\n  ")}\n)${tableOptions}`);
    const offsets = table("offsets", [
      "group_id varchar(255) not null",
      "topic varchar(255) not null",
      "partition_index integer not null",
      "topic_id varchar(36) not null",
      "first_offset bigint not null",
      "next_offset bigint not null",
      "last_record text",
      "claim varchar(36)",
      "primary key (group_id, topic, partition_index)",
    ]);
    const outbox = [
      ...table("outbox", [
        `id ${types.id}`,
        "topic varchar(255) not null",
        `record_key ${types.bytes}`,
        `record_value ${types.bytes}`,
        `details ${types.text} not null`,
        "key_hash bigint",
        "size_bytes integer not null",
        "created_ms bigint not null",
        "parked smallint not null default 0",
        "error text",
        ...(hasPartialIndexes ? [] : ["index parked (key_hash, parked)"]),
      ]),
      ...(hasPartialIndexes
        ? unlessExisting("outbox_parked", `create index if not exists ${this.#indexOnOutbox} (key_hash) where parked = 1`)
        : []),
      ...table("relay", [
        "id integer primary key",
        "name varchar(200) not null",
        "batch bigint not null",
        "digest varchar(64) not null",
        "claim varchar(36)",
      ]),
      ...unlessExisting("relay", this.insertRelay()),
    ];
    const schema = this.schema === null || createSchema === null || existing.size > 0 ? [] : [createSchema(quote + this.schema + quote)];
    const sets = { offsets, outbox, all: [...offsets, ...outbox] };
    return [...schema, ...sets[enumOption<TableSet | "all">("only", only, "all", ["offsets", "outbox"])]];
  }
}

/**
 * Checks a prefix or a schema name. Quoting the name is not enough: drivers find placeholders within quotes, and Postgres cuts a long name
 * silently.
 */
function checkedName(option: string, name: string, maxBytes: number): string {
  if (typeof name === "string" && NAME.test(name) && Buffer.byteLength(name) <= maxBytes) return name;
  const rule = `it must be 1 to ${maxBytes} bytes of letters, digits, spaces, "_" and "-"`;
  throw new OptionError(option, `Cannot use ${option}: ${JSON.stringify(name)}: ${rule}`);
}
