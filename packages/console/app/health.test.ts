import type { ClusterDescription, PartitionDescription } from "@ottla/client";
import { expect, test } from "vitest";
import { clusterProblems } from "./health.ts";

const node = { nodeId: 1, broker: true, fenced: false } as ClusterDescription["nodes"][number];
const partition = { partition: 0, leader: 1, replicas: [1, 2, 3], inSyncReplicas: [1, 2, 3], adding: [], minInSync: 2 };
const troubles = (change: Partial<PartitionDescription>, fenced = false): string[] =>
  clusterProblems({ controllerId: 1, nodes: [{ ...node, fenced }] }, [
    { name: "orders", id: "", partitions: [{ ...partition, ...change } as PartitionDescription] },
  ]);

test("a cluster whose replicas are all in sync has no troubles", () => {
  expect(troubles({})).toEqual([]);
});

test("each trouble is told once, with what to do", () => {
  expect(troubles({ inSyncReplicas: [1, 2] })).toEqual(["1 partition with a replica that is behind"]);
  expect(troubles({ inSyncReplicas: [1] })).toEqual([expect.stringContaining("writes are refused")]);
  expect(troubles({ leader: -1, inSyncReplicas: [] }, true)).toEqual([
    expect.stringContaining("Node 1 does not answer"),
    expect.stringContaining("1 partition without a leader"),
  ]);
});

test("a replica that is still being added is not behind", () => {
  expect(troubles({ replicas: [1, 2, 3, 4], adding: [4] })).toEqual([]);
});
