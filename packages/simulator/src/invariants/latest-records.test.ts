import { expect, test } from "vitest";
import type { KeyedRecord } from "../disk/keyed-records.ts";
import type { WrittenBatch } from "../disk/replica-log.ts";
import { LatestRecords } from "./latest-records.ts";

const committed = [record(0, "a", "1"), record(1, "b", "1"), record(2, "a", "2"), record(3, "b", null), record(4, "c", "1")];

function record(offset: number, key: string, value: string | null): KeyedRecord {
  return { offset, key, isTombstone: value === null, content: `${key}=${value}` };
}

/** A log whose batches have one record each; null stands for a removed one. */
function log(records: readonly (KeyedRecord | null)[]): WrittenBatch[] {
  return records.map((each, offset) => ({
    path: "/log",
    position: offset,
    sizeBytes: 1,
    baseOffset: offset,
    lastOffset: offset,
    leaderEpoch: 0,
    crc: 0,
    producerId: -1,
    producerEpoch: -1,
    baseSequence: -1,
    lastSequence: -1,
    transaction: null,
    durable: true,
    records: each === null ? [] : [each],
  }));
}

/** What a partition has committed outside of transactions. */
function latestOf(records: readonly KeyedRecord[]): LatestRecords {
  const latest = new LatestRecords();
  latest.commit({ transaction: null, producerId: -1, records });
  return latest;
}

function check(records: readonly (KeyedRecord | null)[]): void {
  const latest = latestOf(committed);
  latest.check("t-0 at node 1", log(records), 0, 5);
}

const [a1, b1, a2, b2, c1] = committed as [KeyedRecord, KeyedRecord, KeyedRecord, KeyedRecord, KeyedRecord];

test("superseded records may be missing, and tombstones without anything to delete", () => {
  for (const records of [committed, [null, b1, a2, b2, c1], [null, null, a2, b2, c1], [null, null, a2, null, c1]])
    expect(() => check(records)).not.toThrow();
});

test("a missing latest value is found", () => {
  expect(() => check([a1, null, null, b2, c1])).toThrow("C1: t-0 at node 1 lacks the latest value of a, which was committed at 2");
});

test("a deleted value whose tombstone is missing is found", () => {
  expect(() => check([null, b1, a2, null, c1])).toThrow("C2: t-0 at node 1 has a value of b at 1 and lacks the tombstone at 3");
});

test("a record that has changed or moved is found", () => {
  expect(() => check([null, null, record(2, "a", "3"), b2, c1])).toThrow("P5: t-0 at node 1 has a record at 2");
  expect(() => check([null, null, a2, b2, { ...a2, offset: 4 }])).toThrow("P5: t-0 at node 1 has a record at 4");
});

test("after an election that lost records the values that they superseded may be missing", () => {
  const latest = latestOf(committed);
  latest.loseFrom(2);
  expect(() => latest.check("t-0 at node 1", log([null, b1]), 0, 2)).not.toThrow();
});

/** A partition with one value of "a", and then the records of a transaction that has ended. */
function afterTransaction(end: "commit" | "abort", ...records: KeyedRecord[]): LatestRecords {
  const latest = latestOf([a1]);
  latest.commit({ transaction: "part", producerId: 7, records });
  latest.commit({ transaction: end, producerId: 7, records: [] });
  return latest;
}

test("an aborted value supersedes nothing: it may be missing, and the one before it may not", () => {
  const aborted = record(1, "a", "2");
  const latest = afterTransaction("abort", aborted);
  for (const held of [
    [a1, null],
    [a1, aborted],
  ])
    expect(() => latest.check("t-0 at node 1", log(held), 0, 2)).not.toThrow();
  expect(() => latest.check("t-0 at node 1", log([null, aborted]), 0, 2)).toThrow("C1: t-0 at node 1 lacks the latest value of a");
});

test("an aborted tombstone deletes nothing, and an aborted value does not bring back a deleted key", () => {
  expect(() => afterTransaction("abort", record(1, "a", null)).check("t-0 at node 1", log([a1, null]), 0, 2)).not.toThrow();
  const deleted = latestOf([record(0, "a", null)]);
  const aborted = record(1, "a", "2");
  deleted.commit({ transaction: "part", producerId: 7, records: [aborted] });
  deleted.commit({ transaction: "abort", producerId: 7, records: [] });
  expect(() => deleted.check("t-0 at node 1", log([null, aborted]), 0, 2)).not.toThrow();
});

test("a committed transaction supersedes what is before it, and not what another producer wrote meanwhile", () => {
  const latest = latestOf([a1]);
  latest.commit({ transaction: "part", producerId: 7, records: [record(1, "a", "2"), record(2, "b", "1")] });
  latest.commit({ transaction: null, producerId: -1, records: [record(3, "b", "2")] });
  latest.commit({ transaction: "commit", producerId: 7, records: [] });
  expect(() => latest.check("t-0 at node 1", log([null, record(1, "a", "2"), null, record(3, "b", "2")]), 0, 4)).not.toThrow();
  expect(() => latest.check("t-0 at node 1", log([a1, null, null, record(3, "b", "2")]), 0, 4)).toThrow("C1");
});
