import { uuidFromBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { NOT_STARTED, type Startable, StartedRecords } from "./started-records.ts";

const topicId = new Uint8Array(16).fill(7);
const held = (offset: number): Startable => ({
  at: { topicId: uuidFromBytes(topicId), topic: "t", partition: 3 },
  offset,
  node: 1,
  leaderEpoch: 4,
  attempt: 2,
  slot: NOT_STARTED,
});

test("another thread sees, through shared memory, the records that are started and not yet confirmed", () => {
  const worker = StartedRecords.withCapacity(2);
  const confirmed = held(1);
  for (const record of [confirmed, held(2 ** 40)]) worker.tryStart(record, 0);
  worker.delete(confirmed);
  expect(new StartedRecords(worker.memory).beginTakeover()).toEqual([
    { topicId, partition: 3, offset: 2 ** 40, deliveries: 2, leaderEpoch: 4 },
  ]);
});

test("a record that was fetched before a takeover is not started, neither during it nor afterwards", () => {
  const worker = StartedRecords.withCapacity(2);
  const thread = new StartedRecords(worker.memory);
  thread.beginTakeover();
  expect(worker.tryStart(held(1), 0)).toBe(false);
  thread.endTakeover();
  expect(worker.tryStart(held(2), 0)).toBe(false);
  expect(worker.tryStart(held(3), worker.epoch)).toBe(true);
  expect(thread.beginTakeover()).toMatchObject([{ offset: 3 }]);
});

test("nothing may be released while more records are started than the list holds", () => {
  const worker = StartedRecords.withCapacity(1);
  const thread = new StartedRecords(worker.memory);
  const unlisted = held(2);
  for (const record of [held(1), unlisted]) expect(worker.tryStart(record, 0)).toBe(true);
  expect(thread.beginTakeover()).toBeNull();
  thread.endTakeover();
  worker.delete(unlisted);
  expect(thread.beginTakeover()).toMatchObject([{ offset: 1 }]);
});
