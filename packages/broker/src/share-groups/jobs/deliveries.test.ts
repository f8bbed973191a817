import { SeededRandom } from "@ottla/host";
import type { ShareRun } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { Deliveries, type FoundRecord } from "./deliveries.ts";
import type { Pause } from "./job.ts";
import { type Moment, pauseFrom } from "./stored-runs.ts";

const limits = { maxLocks: 100, deliveryLimit: 3, hasDeadLetterTopic: false };
const record = (offset: number, key: number | null = null, notBeforeMs = 0): FoundRecord => ({ offset, key, notBeforeMs });
const offsets = (taken: readonly { readonly offset: number }[]): number[] => taken.map(({ offset }) => offset);
const moment = (ms: number): Moment => ({ monotonicMs: ms, wallMs: ms });
const pause = (pauseMs: number, fromMs = 0): Pause => pauseFrom(moment(fromMs), pauseMs);

/** The state of a new leader that has read these blocks from the controllers. */
function restored(end: number, blocks: ReadonlyMap<number, readonly ShareRun[]>, now = moment(0), key: number | null = null): Deliveries {
  return new Deliveries(end, { runs: [...blocks.values()].flat(), now, keyOf: () => key });
}

/** Acts as if the controllers had committed all changes.
 * @returns whether a record has become available */
function commit(group: Deliveries): boolean {
  group.takeChanges();
  return group.onChangesCommitted();
}

test("a record is delivered to one member at a time, and to another member after it is released", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0), record(1), record(2)], 3);
  expect(offsets(group.acquire("ann", 2, 10, limits))).toEqual([0, 1]);
  expect(offsets(group.acquire("bob", 5, 10, limits))).toEqual([2]);
  expect(group.firstNotHeld("bob", 0, 0)).toBe(0);
  group.jobs.applyAt(0, 0, { kind: "released", pause: null, rules: limits });
  expect(group.acquire("bob", 5, 10, limits)).toEqual([{ offset: 0, deliveries: 2 }]);
});

test("a delivery that was released no longer counts as held, even if the same member acquires the record again", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0)], 1);
  group.acquire("ann", 1, 10, limits);
  const first = { lockId: group.lastLockId };
  expect(group.firstNotHeld("ann", 0, 0, first)).toBeNull();
  group.jobs.applyAt(0, 0, { kind: "released untouched", pause: null });
  group.acquire("ann", 1, 10, limits);
  const second = { lockId: group.lastLockId };
  expect([first, second].map((lock) => group.firstNotHeld("ann", 0, 0, lock))).toEqual([0, null]);
});

test("a record that is always released is dropped at the delivery limit, and does not block other records", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0), record(1)], 2);
  for (const deliveries of [1, 2, 3]) {
    expect(group.acquire("ann", 1, 10, limits)).toEqual([{ offset: deliveries % 2 === 1 ? 0 : 1, deliveries: Math.ceil(deliveries / 2) }]);
    group.jobs.applyAt(deliveries % 2 === 1 ? 0 : 1, deliveries % 2 === 1 ? 0 : 1, { kind: "released", pause: null, rules: limits });
  }
  while (group.jobs.size > 0)
    for (const { offset } of group.acquire("ann", 2, 10, limits))
      group.jobs.applyAt(offset, offset, { kind: "released", pause: null, rules: limits });
  expect(group.givenUpCount).toBe(2);
});

test("a job counts as failing from its first failed attempt until it is done, unlike one that is delayed or given back untouched", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0), record(1), record(2, null, 9000)], 3);
  group.acquire("ann", 2, 10, limits);
  expect(group.jobs.failingCount).toBe(0);
  group.jobs.applyAt(0, 0, { kind: "released", pause: pause(100), rules: limits });
  group.jobs.applyAt(1, 1, { kind: "released untouched", pause: null });
  expect(group.jobs.failingCount).toBe(1);
  const { end = 0, blocks = new Map() } = group.takeChanges() ?? {};
  expect(restored(end, blocks).jobs.failingCount).toBe(1);
  group.jobs.endDueWaits(100, 100);
  expect(offsets(group.acquire("ann", 2, 200, limits))).toContain(0);
  expect(group.jobs.failingCount).toBe(1);
  group.jobs.applyAt(0, 0, { kind: "accepted" });
  expect(group.jobs.failingCount).toBe(0);
});

test("with key order, a record waits until the earlier records of its key are finished, including their retries", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0, 7), record(1, 8), record(2, 7), record(3)], 4);
  expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([0, 1, 3]);
  group.jobs.applyAt(0, 0, { kind: "released", pause: pause(500), rules: limits });
  expect(group.acquire("ann", 9, 10, limits)).toEqual([]);
  expect([group.jobs.endDueWaits(1e12, 499), group.jobs.endDueWaits(0, 500)]).toEqual([false, true]);
  expect(offsets(group.acquire("bob", 9, 10, limits))).toEqual([0]);
  group.jobs.applyAt(0, 0, { kind: "accepted" });
  commit(group);
  expect(offsets(group.acquire("bob", 9, 10, limits))).toEqual([2]);
});

describe("the next record of a key waits until the controllers have committed that the previous record is finished", () => {
  const once = { ...limits, deliveryLimit: 1 };

  test.each<[string, (group: Deliveries) => unknown]>([
    ["is done", (group) => group.jobs.applyAt(0, 0, { kind: "accepted" })],
    ["is rejected", (group) => group.jobs.applyAt(0, 0, { kind: "rejected", isDeadLettered: false, rules: once })],
    ["has lost its last lock", (group) => group.jobs.applyToLocked(() => true, { kind: "lock lost", rules: once })],
    [
      "was removed from the log",
      (group) => [group.jobs.applyAt(0, 0, { kind: "released untouched", pause: null }), group.finishRemovedBelow(1)],
    ],
  ])("when the previous record %s", (_, end) => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 7)], 2);
    group.acquire("ann", 9, 10, once);
    end(group);
    expect([group.jobs.available.size, group.hasBlockedKeys, group.unreported.hasAny]).toEqual([0, true, true]);
    expect([commit(group), group.hasBlockedKeys]).toEqual([true, false]);
    expect(offsets(group.acquire("ann", 9, 10, once))).toEqual([1]);
  });

  test("even if the next record is scanned later; the commit of an earlier write does not unblock it", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 8)], 2);
    group.acquire("ann", 9, 10, limits);
    group.jobs.applyAt(0, 0, { kind: "accepted" });
    group.takeChanges();
    group.jobs.applyAt(1, 1, { kind: "accepted" });
    group.addScanned([record(2, 7), record(3, 8)], 4);
    expect(group.jobs.available.size).toBe(0);
    group.onChangesCommitted();
    expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([2]);
  });

  test("when the write fails, and is committed only on a retry", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 7)], 2);
    group.acquire("ann", 9, 10, limits);
    group.jobs.applyAt(0, 0, { kind: "accepted" });
    group.takeChanges();
    group.unreported.addBlockOf(0);
    expect([group.jobs.available.size, group.hasBlockedKeys, commit(group), group.jobs.available.size]).toEqual([0, true, true, 1]);
  });

  test("and is not delivered if it was removed from the log meanwhile", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 7), record(2, 7)], 3);
    group.acquire("ann", 9, 10, limits);
    group.jobs.applyAt(0, 0, { kind: "accepted" });
    group.takeChanges();
    group.finishRemovedBelow(2);
    expect([group.onChangesCommitted(), commit(group)]).toEqual([false, true]);
    expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([2]);
  });
});

test("a delayed record is delivered at its time, and until then neither holds a lock nor blocks its key", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0, 7, 1_000), record(1, 7)], 2);
  expect(offsets(group.acquire("ann", 9, 10, { maxLocks: 1, deliveryLimit: 3, hasDeadLetterTopic: false }))).toEqual([1]);
  expect(group.jobs.endDueWaits(999, 1e12)).toBe(false);
  group.jobs.applyAt(1, 1, { kind: "accepted" });
  commit(group);
  expect(group.jobs.endDueWaits(1_000, 0)).toBe(true);
  expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([0]);
});

test("a member loses a record when its lock expires, but keeps a record whose lock it has renewed", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0), record(1)], 2);
  group.acquire("ann", 2, 10, limits);
  group.jobs.applyAt(1, 1, { kind: "renewed", untilMs: 20 });
  expect(group.jobs.applyToLocked(({ untilMs }) => untilMs <= 10, { kind: "lock lost", rules: limits })).toBe(true);
  expect([group.firstNotHeld("ann", 0, 0), group.firstNotHeld("ann", 1, 1)]).toEqual([0, null]);
});

describe("the progress that the controllers store", () => {
  const LAST = 200;
  /** In this log every third offset is that of a marker. */
  const isRecord = (offset: number): boolean => offset % 3 !== 1;
  const look = (group: Deliveries): void => {
    const until = Math.min(LAST, group.firstUnseenOffset + 3);
    const found = Array.from({ length: until - group.firstUnseenOffset }, (_, at) => group.firstUnseenOffset + at).filter(isRecord);
    group.addScanned(
      found.map((offset) => record(offset)),
      until,
    );
  };

  const BLOCK_SIZE = 4;

  /** The state as a new leader would read it. */
  class Kept {
    readonly #blocks = new Map<number, readonly ShareRun[]>();
    #end = 0;

    write(group: Deliveries): void {
      const changes = group.takeChanges();
      if (changes === null) return;
      this.#end = changes.end;
      for (const [block, runs] of changes.blocks) this.#blocks.set(block, runs);
    }

    read(): Deliveries {
      return new Deliveries(this.#end, { runs: [...this.#blocks.values()].flat(), now: moment(0), keyOf: () => null }, BLOCK_SIZE);
    }

    has(offset: number): boolean {
      return (
        offset >= this.#end || [...this.#blocks.values()].flat().some((run) => offset >= run.offset && offset < run.offset + run.length)
      );
    }
  }

  test.each([1, 2, 3, 4, 5])("a new leader delivers every record except those stored as finished (seed %i)", (seed) => {
    const random = new SeededRandom(seed);
    const kept = new Kept();
    let group = new Deliveries(0, undefined, BLOCK_SIZE);
    const done = new Set<number>();
    const held = new Map<string, Set<number>>([
      ["ann", new Set()],
      ["bob", new Set()],
    ]);
    const step = (): void => {
      const member = random.below(2) === 0 ? "ann" : "bob";
      const mine = held.get(member) ?? new Set();
      const [any] = mine;
      const action = random.below(6);
      if (action === 0) look(group);
      else if (action === 1)
        for (const { offset } of group.acquire(member, 1 + random.below(4), 10, {
          maxLocks: 20,
          deliveryLimit: 1000,
          hasDeadLetterTopic: false,
        }))
          mine.add(offset);
      else if (action === 2 && any !== undefined) {
        group.jobs.applyAt(any, any, { kind: "accepted" });
        mine.delete(any);
        done.add(any);
      } else if (action === 3 && any !== undefined) {
        group.jobs.applyAt(any, any, {
          kind: "released",
          pause: null,
          rules: { deliveryLimit: 1000, hasDeadLetterTopic: false },
        });
        mine.delete(any);
      } else if (action === 4) kept.write(group);
      else if (random.below(10) === 0) {
        // The leader dies: records that were not yet stored as finished are delivered again.
        for (const offset of done) if (kept.has(offset)) done.delete(offset);
        group = kept.read();
        for (const offset of held.values()) offset.clear();
      }
    };
    for (let i = 0; i < 3_000; i++) step();
    while (group.firstUnseenOffset < LAST || group.jobs.size > 0) {
      look(group);
      for (const [member, mine] of held)
        for (const { offset } of [
          ...group.acquire(member, 50, 10, { maxLocks: 20, deliveryLimit: 1000, hasDeadLetterTopic: false }),
          ...[...mine].map((offset) => ({ offset })),
        ]) {
          expect(done.has(offset)).toBe(false);
          done.add(offset);
          group.jobs.applyAt(offset, offset, { kind: "accepted" });
          mine.delete(offset);
        }
    }
    const all = Array.from({ length: LAST }, (_, offset) => offset).filter(isRecord);
    expect([...done].sort((one, other) => one - other)).toEqual(all);
  });
});

describe("with a dead-letter topic", () => {
  const withDeadLetters = { ...limits, deliveryLimit: 2, hasDeadLetterTopic: true };
  const rejected = { offset: 0, deliveries: 1, reason: "rejected" };
  const failed = { offset: 1, deliveries: 2, reason: "failed too often" };

  test("a dead record is not delivered again, and is finished only once it is dead-lettered", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0), record(1)], 2);
    group.acquire("ann", 2, 10, withDeadLetters);
    group.jobs.applyAt(0, 0, { kind: "rejected", isDeadLettered: false, rules: withDeadLetters });
    group.jobs.applyAt(1, 1, { kind: "released", pause: null, rules: withDeadLetters });
    group.acquire("ann", 2, 10, withDeadLetters);
    group.jobs.applyAt(1, 1, { kind: "released", pause: null, rules: withDeadLetters });
    expect(group.acquire("ann", 2, 10, withDeadLetters)).toEqual([]);
    expect(group.deadRecords(10)).toEqual([rejected, failed]);
    expect(group.start).toBe(0);
    group.jobs.applyAt(0, 1, { kind: "dead letter ended", isWritten: true });
    expect([group.start, group.jobs.dead.size]).toEqual([2, 0]);
  });

  test("the partition's next leader restores the dead records, and does not deliver them", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0), record(1)], 2);
    group.acquire("ann", 2, 10, { ...withDeadLetters, deliveryLimit: 1 });
    group.jobs.applyAt(0, 0, { kind: "rejected", isDeadLettered: false, rules: withDeadLetters });
    group.jobs.applyAt(1, 1, { kind: "released", pause: null, rules: { ...withDeadLetters, deliveryLimit: 1 } });
    const { end = 0, blocks = new Map() } = group.takeChanges() ?? {};
    const next = restored(end, blocks);
    expect(next.acquire("bob", 2, 10, withDeadLetters)).toEqual([]);
    expect(next.deadRecords(10)).toEqual([rejected, { ...failed, deliveries: 1 }]);
  });

  test("the next record of a key waits until the dead record before it is dead-lettered", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 7)], 2);
    group.acquire("ann", 1, 10, withDeadLetters);
    group.jobs.applyAt(0, 0, { kind: "rejected", isDeadLettered: false, rules: withDeadLetters });
    expect(group.acquire("ann", 1, 10, withDeadLetters)).toEqual([]);
    group.jobs.applyAt(0, 0, { kind: "dead letter ended", isWritten: true });
    expect([group.jobs.available.size, commit(group)]).toEqual([0, true]);
    expect(offsets(group.acquire("ann", 1, 10, withDeadLetters))).toEqual([1]);
  });
});

test("a record that is removed from the log stops waiting for its delivery time or its retry", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0, null, 5_000), record(1), record(2, null, 5_000)], 3);
  group.acquire("ann", 1, 10, limits);
  group.jobs.applyAt(1, 1, { kind: "released", pause: pause(5_000), rules: limits });
  group.finishRemovedBelow(2);
  expect([group.jobs.size, group.jobs.delayedCount]).toEqual([1, 1]);
  group.jobs.endDueWaits(5_000, 5_000);
  expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([2]);
});

test("after a million offsets are removed from the log, the report to the controllers is small and lists the locked records", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0)], 1);
  group.acquire("ann", 1, 10, limits);
  group.finishRemovedBelow(1_000_000);
  group.addScanned([record(1_000_000)], 1_000_001);
  group.acquire("bob", 1, 10, limits);
  group.jobs.applyAt(1_000_000, 1_000_000, { kind: "accepted" });
  const changes = group.takeChanges();
  expect(changes?.end).toBe(1_000_001);
  expect(changes?.blocks.size).toBe(2);
  expect(changes?.blocks.get(0)).toMatchObject([{ offset: 0, length: 1 }]);
});

test("with key order, a record whose restored retry pause ends still waits for the earlier record of its key", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0, 7, 1_000), record(1, 7)], 2);
  group.acquire("ann", 9, 10, limits);
  group.jobs.applyAt(1, 1, { kind: "released", pause: pause(5_000), rules: limits });
  const { end = 0, blocks = new Map() } = group.takeChanges() ?? {};
  const next = restored(end, blocks, { wallMs: 2_000, monotonicMs: 100 }, 7);
  expect(offsets(next.acquire("bob", 9, 10, limits))).toEqual([0]);
  expect([next.jobs.endDueWaits(0, 3_099), next.jobs.endDueWaits(0, 3_100), next.jobs.available.size]).toEqual([false, true, 0]);
  next.jobs.applyAt(0, 0, { kind: "accepted" });
  commit(next);
  expect(next.acquire("bob", 9, 10, limits)).toEqual([{ offset: 1, deliveries: 2 }]);
});

test("a new leader whose clock is an hour behind does not prolong a retry pause beyond its length", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0)], 1);
  group.acquire("ann", 1, 10, limits);
  group.jobs.applyAt(0, 0, { kind: "released", pause: pause(5_000, 3_600_000), rules: limits });
  const { end = 0, blocks = new Map() } = group.takeChanges() ?? {};
  const next = restored(end, blocks, moment(0));
  expect([next.jobs.endDueWaits(0, 4_999), next.jobs.endDueWaits(0, 5_000), next.jobs.available.size]).toEqual([false, true, 1]);
});
