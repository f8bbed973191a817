import { SeededRandom } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { Deliveries, type FoundRecord, type Moment, type Pause } from "./deliveries.ts";
import type { UnfinishedRun } from "./unfinished-run.ts";

const limits = { taken: 100, deliveries: 3, hasDeadLetterTopic: false };
const record = (offset: number, key: number | null = null, notBeforeMs = 0): FoundRecord => ({ offset, key, notBeforeMs });
const offsets = (taken: readonly { readonly offset: number }[]): number[] => taken.map(({ offset }) => offset);
const moment = (ms: number): Moment => ({ monotonicMs: ms, wallMs: ms });
const pause = (pauseMs: number, fromMs = 0): Pause => ({ from: moment(fromMs), pauseMs });

/** The state of a new leader that has read these blocks from the controllers. */
function restored(
  end: number,
  blocks: ReadonlyMap<number, readonly UnfinishedRun[]>,
  now = moment(0),
  key: number | null = null,
): Deliveries {
  return new Deliveries(end, { runs: [...blocks.values()].flat(), now, keyOf: () => key });
}

/** Acts as if the controllers had committed all changes.
 * @returns whether a record has become available */
function commit(group: Deliveries): boolean {
  group.takeChanges(1024);
  return group.onChangesCommitted();
}

test("a record is delivered to one member at a time, and to another member after it is released", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0), record(1), record(2)], 3);
  expect(offsets(group.acquire("ann", 2, 10, limits))).toEqual([0, 1]);
  expect(offsets(group.acquire("bob", 5, 10, limits))).toEqual([2]);
  expect(group.firstNotHeld("bob", 0, 0)).toBe(0);
  group.release(0, 0, limits);
  expect(group.acquire("bob", 5, 10, limits)).toEqual([{ offset: 0, deliveries: 2 }]);
});

test("a delivery that was released no longer counts as held, even if the same member acquires the record again", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0)], 1);
  group.acquire("ann", 1, 10, limits);
  const first = { lockId: group.lastLockId };
  expect(group.firstNotHeld("ann", 0, 0, first)).toBeNull();
  group.releaseAllUntouched("ann");
  group.acquire("ann", 1, 10, limits);
  const second = { lockId: group.lastLockId };
  expect([first, second].map((lock) => group.firstNotHeld("ann", 0, 0, lock))).toEqual([0, null]);
});

test("a record that is always released is dropped at the delivery limit, and does not block other records", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0), record(1)], 2);
  for (const deliveries of [1, 2, 3]) {
    expect(group.acquire("ann", 1, 10, limits)).toEqual([{ offset: deliveries % 2 === 1 ? 0 : 1, deliveries: Math.ceil(deliveries / 2) }]);
    group.release(deliveries % 2 === 1 ? 0 : 1, deliveries % 2 === 1 ? 0 : 1, limits);
  }
  while (group.size > 0) for (const { offset } of group.acquire("ann", 2, 10, limits)) group.release(offset, offset, limits);
  expect(group.givenUpCount).toBe(2);
});

test("with key order, a record waits until the earlier records of its key are finished, including their retries", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0, 7), record(1, 8), record(2, 7), record(3)], 4);
  expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([0, 1, 3]);
  group.release(0, 0, limits, pause(500));
  expect(group.acquire("ann", 9, 10, limits)).toEqual([]);
  expect([group.endDueWaits(1e12, 499), group.endDueWaits(0, 500)]).toEqual([false, true]);
  expect(offsets(group.acquire("bob", 9, 10, limits))).toEqual([0]);
  group.finish(0, 0);
  commit(group);
  expect(offsets(group.acquire("bob", 9, 10, limits))).toEqual([2]);
});

describe("the next record of a key waits until the controllers have committed that the previous record is finished", () => {
  const once = { ...limits, deliveries: 1 };

  test.each<[string, (group: Deliveries) => unknown]>([
    ["is done", (group) => group.finish(0, 0)],
    ["is rejected", (group) => group.reject(0, 0, once)],
    ["has lost its last lock", (group) => group.unlock(() => true, once)],
    ["was removed from the log", (group) => [group.releaseUntouched(0, 0), group.finishRemovedBelow(1)]],
  ])("when the previous record %s", (_, end) => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 7)], 2);
    group.acquire("ann", 9, 10, once);
    end(group);
    expect([group.availableCount, group.hasBlockedKeys, group.hasChanges]).toEqual([0, true, true]);
    expect([commit(group), group.hasBlockedKeys]).toEqual([true, false]);
    expect(offsets(group.acquire("ann", 9, 10, once))).toEqual([1]);
  });

  test("even if the next record is scanned later; the commit of an earlier write does not unblock it", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 8)], 2);
    group.acquire("ann", 9, 10, limits);
    group.finish(0, 0);
    group.takeChanges(1024);
    group.finish(1, 1);
    group.addScanned([record(2, 7), record(3, 8)], 4);
    expect(group.availableCount).toBe(0);
    group.onChangesCommitted();
    expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([2]);
  });

  test("when the write fails, and is committed only on a retry", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 7)], 2);
    group.acquire("ann", 9, 10, limits);
    group.finish(0, 0);
    group.takeChanges(1024);
    group.markBlockUnreported(0);
    expect([group.availableCount, group.hasBlockedKeys, commit(group), group.availableCount]).toEqual([0, true, true, 1]);
  });

  test("and is not delivered if it was removed from the log meanwhile", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 7), record(2, 7)], 3);
    group.acquire("ann", 9, 10, limits);
    group.finish(0, 0);
    group.takeChanges(1024);
    group.finishRemovedBelow(2);
    expect([group.onChangesCommitted(), commit(group)]).toEqual([false, true]);
    expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([2]);
  });
});

test("a delayed record is delivered at its time, and until then neither holds a lock nor blocks its key", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0, 7, 1_000), record(1, 7)], 2);
  expect(offsets(group.acquire("ann", 9, 10, { taken: 1, deliveries: 3, hasDeadLetterTopic: false }))).toEqual([1]);
  expect(group.endDueWaits(999, 1e12)).toBe(false);
  group.finish(1, 1);
  commit(group);
  expect(group.endDueWaits(1_000, 0)).toBe(true);
  expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([0]);
});

test("a member loses a record when its lock expires, but keeps a record whose lock it has renewed", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0), record(1)], 2);
  group.acquire("ann", 2, 10, limits);
  group.renew(1, 1, 20);
  expect(group.unlock(({ lockedUntilMs }) => lockedUntilMs <= 10, limits)).toBe(1);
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

  /** The state as a new leader would read it. */
  class Kept {
    readonly #blocks = new Map<number, readonly UnfinishedRun[]>();
    #end = 0;

    write(group: Deliveries): void {
      const changes = group.takeChanges(4);
      if (changes === null) return;
      this.#end = changes.end;
      for (const [block, runs] of changes.blocks) this.#blocks.set(block, runs);
    }

    read(): Deliveries {
      return restored(this.#end, this.#blocks);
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
    let group = new Deliveries(0);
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
        for (const { offset } of group.acquire(member, 1 + random.below(4), 10, { taken: 20, deliveries: 1000, hasDeadLetterTopic: false }))
          mine.add(offset);
      else if (action === 2 && any !== undefined) {
        group.finish(any, any);
        mine.delete(any);
        done.add(any);
      } else if (action === 3 && any !== undefined) {
        group.release(any, any, { taken: 20, deliveries: 1000, hasDeadLetterTopic: false });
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
    while (group.firstUnseenOffset < LAST || group.size > 0) {
      look(group);
      for (const [member, mine] of held)
        for (const { offset } of [
          ...group.acquire(member, 50, 10, { taken: 20, deliveries: 1000, hasDeadLetterTopic: false }),
          ...[...mine].map((offset) => ({ offset })),
        ]) {
          expect(done.has(offset)).toBe(false);
          done.add(offset);
          group.finish(offset, offset);
          mine.delete(offset);
        }
    }
    const all = Array.from({ length: LAST }, (_, offset) => offset).filter(isRecord);
    expect([...done].sort((one, other) => one - other)).toEqual(all);
  });
});

describe("with a dead-letter topic", () => {
  const withDeadLetters = { ...limits, deliveries: 2, hasDeadLetterTopic: true };
  const rejected = { offset: 0, deliveries: 1, isRejected: true };
  const failed = { offset: 1, deliveries: 2, isRejected: false };

  test("a dead record is not delivered again, and is finished only once it is dead-lettered", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0), record(1)], 2);
    group.acquire("ann", 2, 10, withDeadLetters);
    group.reject(0, 0, withDeadLetters);
    group.release(1, 1, withDeadLetters);
    group.acquire("ann", 2, 10, withDeadLetters);
    group.release(1, 1, withDeadLetters);
    expect(group.acquire("ann", 2, 10, withDeadLetters)).toEqual([]);
    expect(group.deadRecords(10)).toEqual([rejected, failed]);
    expect(group.start).toBe(0);
    group.finishDead([0, 1]);
    expect([group.start, group.hasDead]).toEqual([2, false]);
  });

  test("the partition's next leader restores the dead records, and does not deliver them", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0), record(1)], 2);
    group.acquire("ann", 2, 10, { ...withDeadLetters, deliveries: 1 });
    group.reject(0, 0, withDeadLetters);
    group.release(1, 1, { ...withDeadLetters, deliveries: 1 });
    const { end = 0, blocks = new Map() } = group.takeChanges(1024) ?? {};
    const next = restored(end, blocks);
    expect(next.acquire("bob", 2, 10, withDeadLetters)).toEqual([]);
    expect(next.deadRecords(10)).toEqual([rejected, { ...failed, deliveries: 1 }]);
  });

  test("the next record of a key waits until the dead record before it is dead-lettered", () => {
    const group = new Deliveries(0);
    group.addScanned([record(0, 7), record(1, 7)], 2);
    group.acquire("ann", 1, 10, withDeadLetters);
    group.reject(0, 0, withDeadLetters);
    expect(group.acquire("ann", 1, 10, withDeadLetters)).toEqual([]);
    group.finishDead([0]);
    expect([group.availableCount, commit(group)]).toEqual([0, true]);
    expect(offsets(group.acquire("ann", 1, 10, withDeadLetters))).toEqual([1]);
  });
});

test("a record that is removed from the log stops waiting for its delivery time or its retry", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0, null, 5_000), record(1), record(2, null, 5_000)], 3);
  group.acquire("ann", 1, 10, limits);
  group.release(1, 1, limits, pause(5_000));
  group.finishRemovedBelow(2);
  expect([group.size, group.delayedCount]).toEqual([1, 1]);
  group.endDueWaits(5_000, 5_000);
  expect(offsets(group.acquire("ann", 9, 10, limits))).toEqual([2]);
});

test("after a million offsets are removed from the log, the report to the controllers is small and lists the locked records", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0)], 1);
  group.acquire("ann", 1, 10, limits);
  group.finishRemovedBelow(1_000_000);
  group.addScanned([record(1_000_000)], 1_000_001);
  group.acquire("bob", 1, 10, limits);
  group.finish(1_000_000, 1_000_000);
  const changes = group.takeChanges(1024);
  expect(changes?.end).toBe(1_000_001);
  expect(changes?.blocks.size).toBe(2);
  expect(changes?.blocks.get(0)).toMatchObject([{ offset: 0, length: 1 }]);
});

test("with key order, a record whose restored retry pause ends still waits for the earlier record of its key", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0, 7, 1_000), record(1, 7)], 2);
  group.acquire("ann", 9, 10, limits);
  group.release(1, 1, limits, pause(5_000));
  const { end = 0, blocks = new Map() } = group.takeChanges(1024) ?? {};
  const next = restored(end, blocks, { wallMs: 2_000, monotonicMs: 100 }, 7);
  expect(offsets(next.acquire("bob", 9, 10, limits))).toEqual([0]);
  expect([next.endDueWaits(0, 3_099), next.endDueWaits(0, 3_100), next.availableCount]).toEqual([false, true, 0]);
  next.finish(0, 0);
  commit(next);
  expect(next.acquire("bob", 9, 10, limits)).toEqual([{ offset: 1, deliveries: 2 }]);
});

test("a new leader whose clock is an hour behind does not prolong a retry pause beyond its length", () => {
  const group = new Deliveries(0);
  group.addScanned([record(0)], 1);
  group.acquire("ann", 1, 10, limits);
  group.release(0, 0, limits, pause(5_000, 3_600_000));
  const { end = 0, blocks = new Map() } = group.takeChanges(1024) ?? {};
  const next = restored(end, blocks, moment(0));
  expect([next.endDueWaits(0, 4_999), next.endDueWaits(0, 5_000), next.availableCount]).toEqual([false, true, 1]);
});
