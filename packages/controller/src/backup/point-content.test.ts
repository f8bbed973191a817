import { memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { factKey } from "../state/facts.ts";
import { type FactSnapshot, UncommittedEntries } from "../state/in-flight.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { factsForPoint, fingerprintOf } from "./point-content.ts";

const { clock } = memoryHost();

function withTopic(): Decisions {
  const decisions = new Decisions();
  decisions.broker(1, 1);
  decisions.create({ name: "orders", partitions: 2 });
  return decisions;
}

function snapshotOf({ state }: Decisions, uncommitted: readonly PendingEntry[] = []): FactSnapshot {
  const inFlight = new UncommittedEntries(state);
  for (const entry of uncommitted) inFlight.append(entry);
  return inFlight.committedSnapshot();
}

test("a point's facts leave out uncommitted decisions, and decisions that are made after the snapshot", async () => {
  const decisions = withTopic();
  const atBarrier = snapshotOf(decisions);
  const expected = await clock.run(factsForPoint(clock, atBarrier));
  const committed = decisions.entries.length;
  decisions.command(1, { case: "deleteTopics", value: { names: ["orders"], topicIds: [] } });
  decisions.create({ name: "later" });
  const snapshot = snapshotOf(decisions, decisions.entries.slice(committed));
  decisions.create({ name: "even-later" });
  expect(await clock.run(factsForPoint(clock, snapshot))).toEqual(expected);
  expect(new Set(snapshot.partitions)).toEqual(new Set(atBarrier.partitions));
  expect(await clock.run(fingerprintOf(clock, snapshot, []))).toEqual(await clock.run(fingerprintOf(clock, atBarrier, [])));
});

test("many facts are put in key order", { tags: "slow" }, async () => {
  const decisions = withTopic();
  const subjects = Array.from({ length: 9000 }, (_, at) => `subject-${(at * 7919) % 9000}`);
  decisions.entry((entry) => {
    for (const subject of subjects) entry.write({ case: "subject", value: { subject, lastVersion: 1, settings: undefined } });
  });
  const facts = await clock.run(factsForPoint(clock, snapshotOf(decisions)));
  const keys = facts.flatMap(({ record }) => (record.case === "subject" ? [factKey(record)] : []));
  expect(keys).toEqual(subjects.map((subject) => `q/subject/${subject}`).sort());
});

test("the fingerprint has a share group's progress, but not how often it was written", async () => {
  const decisions = withTopic();
  const after = (end: number, write: number): Promise<Uint8Array> => {
    const value = { group: "g", topicId: decisions.topicId("orders"), partition: 0, end, reset: 0, leaderEpoch: write, write };
    decisions.entry((entry) => entry.write({ case: "shareProgress", value: { ...value, origin: undefined } }));
    return clock.run(fingerprintOf(clock, snapshotOf(decisions), []));
  };
  const first = await after(5, 1);
  expect(await after(5, 2)).toEqual(first);
  expect(await after(6, 3)).not.toEqual(first);
});
