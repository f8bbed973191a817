import { expect, test } from "vitest";
import { disagreement, type Progress, receiptOf, receiptRecord } from "./progress.ts";
import type { OutboxRow } from "./rows.ts";

const START: Progress = { batch: 0, digest: "" };

function row(id: bigint, changes: Partial<OutboxRow> = {}): OutboxRow {
  const [key, value] = [Buffer.from("key"), Buffer.from("value")];
  return { id, topic: "orders", key, value, details: "{}", createdMs: 1_000, bytes: 8, isBlocked: false, ...changes };
}

test("a receipt keeps its format, which the relay of another version must recognize", () => {
  const rows = [row(1n), row(2n ** 63n - 1n, { key: null, value: null })];
  expect(receiptRecord(receiptOf(START, rows))).toEqual({
    partition: 0,
    key: "sent",
    value: '{"batch":1,"digest":"ed39d2189577c162f5a9cf6ce44edda1","ids":["1","9223372036854775807"]}',
  });
});

test.each<[string, Partial<OutboxRow>]>([
  ["id", { id: 2n }],
  ["time", { createdMs: 1_001 }],
  ["topic", { topic: "payments" }],
  ["key", { key: Buffer.from("other") }],
  ["value", { value: Buffer.from("other") }],
])("a row with another %s has another digest than the row that was sent", (_, changes) => {
  expect(receiptOf(START, [row(1n, changes)]).digest).not.toBe(receiptOf(START, [row(1n)]).digest);
});

test("a tombstone has another digest than an empty value", () => {
  expect(receiptOf(START, [row(1n, { value: null })]).digest).not.toBe(receiptOf(START, [row(1n, { value: Buffer.alloc(0) })]).digest);
});

test("two histories that differ in an earlier batch have different digests after the same last batch", () => {
  const one = receiptOf(receiptOf(START, [row(1n)]), [row(3n)]);
  const other = receiptOf(receiptOf(START, [row(2n)]), [row(3n)]);
  expect([one.batch, other.batch]).toEqual([2, 2]);
  expect(one.digest).not.toBe(other.digest);
});

test.each([
  [4, "CLUSTER_BEHIND", "at batch 4. The cluster is another one"],
  [5, "DATABASE_BEHIND", "at another batch 5. The database was restored"],
  [7, "DATABASE_BEHIND", "at batch 7. The database was restored"],
])("a database at batch 5 and a cluster at batch %i stop with %s and the statement that continues", (batch, code, why) => {
  const error = disagreement("relay", { batch: 5, digest: "aa", name: "outbox", claim: null }, { batch, digest: "bb", ids: ["1"] });
  expect(error.code).toBe(code);
  expect(error.message).toContain(`relay is at batch 5, and topic "outbox" ${why}`);
  expect(error.message).toContain(`update relay set batch = ${batch}, digest = 'bb'`);
});
