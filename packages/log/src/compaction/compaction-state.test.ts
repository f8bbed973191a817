import { expect, test } from "vitest";
import { compactedTo, truncateCompactionState, tombstoneExpiryOffset, neverCompacted, withCleaning } from "./compaction-state.ts";

test("a tombstone expires when the first cleaning that covered it is long enough ago", () => {
  let state = neverCompacted;
  for (const [offset, timeMs] of [
    [10, 1_000],
    [25, 2_000],
    [40, 3_000],
  ] as const)
    state = withCleaning(state, { offset, timeMs }, Infinity);
  expect(compactedTo(state)).toBe(40);
  expect([900, 1_500, 2_600, 9_000].map((nowMs) => tombstoneExpiryOffset(state, nowMs, 500))).toEqual([0, 10, 25, 40]);
});

test("the list of cleanings stays short, and no tombstone expires too early for it", () => {
  let state = neverCompacted;
  for (let n = 1; n <= 500; n++) state = withCleaning(state, { offset: 10 * n, timeMs: 1_000 * n }, Infinity);
  expect(state.cleanings).toHaveLength(32);
  expect(compactedTo(state)).toBe(5_000);
  for (let nowMs = 0; nowMs < 600_000; nowMs += 777) {
    const expired = tombstoneExpiryOffset(state, nowMs, 50_000);
    expect(expired).toBeLessThanOrEqual(Math.max(0, 10 * Math.floor((nowMs - 50_000) / 1_000)));
  }
  expect(tombstoneExpiryOffset(state, 550_000, 50_000)).toBe(5_000);
});

test("tombstones of an old log expire as promptly as those of a new one", { tags: "slow" }, () => {
  const retentionMs = 100_000;
  let state = neverCompacted;
  for (let n = 1; n <= 5_000; n++) {
    state = withCleaning(state, { offset: n, timeMs: 1_000 * n }, retentionMs);
    const expired = tombstoneExpiryOffset(state, 1_000 * n, retentionMs);
    expect(expired).toBeLessThanOrEqual(Math.max(0, n - 100));
    expect(expired).toBeGreaterThanOrEqual(n - 110);
  }
});

test("truncating a log lowers the offsets in its compaction state to the new log end", () => {
  const state = withCleaning(
    withCleaning({ ...neverCompacted, tombstonesRemovedTo: 9, sparseTo: 30 }, { offset: 10, timeMs: 1 }, Infinity),
    { offset: 30, timeMs: 2 },
    Infinity,
  );
  expect(truncateCompactionState(state, 30)).toBe(state);
  expect(truncateCompactionState(state, 20)).toMatchObject({
    cleanings: [
      { offset: 10, timeMs: 1 },
      { offset: 20, timeMs: 2 },
    ],
    tombstonesRemovedTo: 9,
    sparseTo: 20,
  });
  expect(truncateCompactionState(state, 10)).toMatchObject({ cleanings: [{ offset: 10, timeMs: 1 }], tombstonesRemovedTo: 9 });
  expect(truncateCompactionState(state, 5)).toMatchObject({ cleanings: [{ offset: 5, timeMs: 1 }], tombstonesRemovedTo: 5 });
});
