import { expect, test } from "vitest";
import type { PartitionDescription } from "../topics/api.ts";
import { countTroubles, needsPreferredElection, troubleOf, troubleTexts } from "./partition-trouble.ts";

const healthy: PartitionDescription = {
  partition: 0,
  leader: 1,
  leaderEpoch: 3,
  replicas: [1, 2, 3],
  inSyncReplicas: [1, 2, 3],
  offlineReplicas: [],
  eligibleReplicas: [],
  adding: [],
  removing: [],
  minInSync: 2,
};

test("a partition with several problems is reported with the most severe one", () => {
  expect(troubleOf(healthy)).toBeNull();
  expect(troubleOf({ ...healthy, inSyncReplicas: [1, 2] })).toBe("under-replicated");
  expect(troubleOf({ ...healthy, inSyncReplicas: [1] })).toBe("below-min-isr");
  expect(troubleOf({ ...healthy, inSyncReplicas: [1], leader: -1 })).toBe("offline");
});

test("a replica that is being added does not count as missing", () => {
  expect(troubleOf({ ...healthy, replicas: [1, 2, 3, 4], adding: [4] })).toBeNull();
});

test("each partition is counted once, under its most severe problem", () => {
  const growing = { ...healthy, replicas: [1, 2, 3, 4], adding: [4] };
  const [small, offline] = [
    { ...healthy, inSyncReplicas: [1] },
    { ...healthy, leader: -1, inSyncReplicas: [] },
  ];
  expect(troubleTexts(countTroubles([healthy, growing, small, offline, offline]))).toEqual([
    "2 partitions have no leader",
    "1 partition is below min.insync.replicas",
  ]);
});

test("a partition needs a preferred leader election only if its preferred replica is in sync and does not lead", () => {
  expect(needsPreferredElection(healthy)).toBe(false);
  expect(needsPreferredElection({ ...healthy, leader: 2 })).toBe(true);
  expect(needsPreferredElection({ ...healthy, leader: 2, inSyncReplicas: [2, 3] })).toBe(false);
});
