import { expect, test } from "vitest";
import { check } from "./check.ts";
import { type LostRecords, withoutLostRecords } from "./lost-records.ts";
import type { FinalRead, Event } from "./history.ts";

function sent(sequence: number, offset: number): Event {
  return {
    kind: "send",
    producer: "p",
    sequence,
    partition: 0,
    value: `v${sequence}`,
    offset,
    outcome: "ok",
    invokedMs: 10 * sequence,
    completedMs: 10 * sequence + 1,
  };
}

function read(assignment: number, sequence: number, offset: number): Event {
  return { kind: "read", reader: "r", assignment, partition: 0, offset, value: `v${sequence}` };
}

/** v0 to v2 were acknowledged and read. An election lost v1 and v2, and v3 got the offset of v1. */
const events = [sent(0, 0), sent(1, 1), sent(2, 2), read(1, 0, 0), read(1, 1, 1), read(1, 2, 2), sent(3, 1), read(1, 0, 0), read(2, 3, 1)];
const drains: FinalRead[] = [
  {
    partition: 0,
    startOffset: 0,
    endOffset: 2,
    records: [
      { offset: 0, value: "v0" },
      { offset: 1, value: "v3" },
    ],
  },
];
const loss: LostRecords = { partition: 0, historyLength: 6, fromOffset: 1, untilOffset: 3 };

test("a history in which an election lost records has anomalies until these records are taken out", () => {
  expect(check(events, drains).map(({ kind }) => kind)).toEqual(expect.arrayContaining(["lost", "inconsistent", "skipped"]));
  expect(check(withoutLostRecords(events, [loss]), drains)).toEqual([]);
});

test("acknowledged records that no election lost still have to be there", () => {
  const missing = drains.map((drain) => ({ ...drain, endOffset: 1, records: drain.records.slice(0, 1) }));
  expect(check(withoutLostRecords(events, [loss]), missing).map(({ kind }) => kind)).toContain("lost");
  expect(check(withoutLostRecords(events, [{ ...loss, fromOffset: 2 }]), drains).map(({ kind }) => kind)).toContain("lost");
});
