import { expect, test } from "vitest";
import { describe, isCausedByWrites, isMissingTable, isSchemaError, isTransient } from "./failures.ts";

const failure = (fields: object, message = "failed"): Error => Object.assign(new Error(message), fields);
const fromDrizzle = (cause: Error): Error => failure({ params: ["secret"], cause }, "Failed query: insert\nparams: secret");

function kindsOf(error: unknown): string[] {
  const kinds = { transient: isTransient, writes: isCausedByWrites, schema: isSchemaError, table: isMissingTable };
  return Object.entries(kinds).flatMap(([kind, is]) => (is(error) ? [kind] : []));
}

test.each<[string, unknown]>([
  ["a deadlock in PostgreSQL", failure({ code: "40P01" })],
  ["a deadlock in MySQL", failure({ code: "ER_LOCK_DEADLOCK", errno: 1213 })],
  ["a busy better-sqlite3", failure({ code: "SQLITE_BUSY_SNAPSHOT" })],
  ["an extended code of a busy node:sqlite", failure({ code: "ERR_SQLITE_ERROR", errcode: 517 })],
  ["a shutdown behind Drizzle", fromDrizzle(failure({ code: "57P01" }))],
  ["a serialization failure behind Prisma", failure({ code: "P2010", meta: { code: "40001" } })],
  ["the same behind Prisma's adapter", failure({ code: "P2010", meta: { driverAdapterError: { cause: { originalCode: "40001" } } } })],
  ["a timeout of pg", new Error("Query read timeout")],
])("%s is retried", (_, error) => {
  expect(kindsOf(error)).toEqual(["transient"]);
});

test.each([{ code: "23505" }, { code: "P0001" }, { code: "25P02" }, { code: "P2002" }, { errcode: 787 }])(
  "%j is blamed on what the callback has written",
  (fields) => {
    expect(kindsOf(failure(fields))).toEqual(["writes"]);
  },
);

test("a missing table, column or privilege is not blamed on a record", () => {
  for (const error of [failure({ code: "42P01" }), failure({ errno: 1146 }), fromDrizzle(new Error("no such table: orders"))])
    expect(kindsOf(error)).toEqual(["schema", "table"]);
  for (const error of [failure({ code: "42501" }), failure({ errno: 1054 }), new Error("table orders has no column named total")])
    expect(kindsOf(error)).toEqual(["schema"]);
});

test("an application's own error is not classified as a database error, even if it is its own cause", () => {
  const circular = new Error("failed");
  circular.cause = circular;
  expect([circular, failure({ code: 404 }), "40001", null].flatMap(kindsOf)).toEqual([]);
});

test("a message gives the reason, and not the values of Drizzle's statement", () => {
  expect(describe(fromDrizzle(new Error("duplicate key")))).toBe("duplicate key");
  expect(describe(new Error("Cannot bill", { cause: new Error("duplicate key") }))).toBe("Cannot bill");
});
