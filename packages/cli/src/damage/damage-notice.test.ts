import type { LogDirPartition } from "@ottla/client";
import { expect, test } from "vitest";
import { damageNotice } from "./damage-notice.ts";

type View = Parameters<typeof damageNotice>[0];

const topicId = "AAAAAAAAAAAAAAAAAAAAAQ";

/** One node, whose partitions all have the same problem. */
function viewWith(count: number, problem: Partial<LogDirPartition>): View {
  const indexes = Array.from({ length: count }, (_, partition) => partition);
  const state = { leader: 1, leaderEpoch: 0, replicas: [1], inSyncReplicas: [1], offlineReplicas: [], eligibleReplicas: [], minInSync: 1 };
  const log = { topic: "orders", topicId, sizeBytes: 0, logStartOffset: 0, highWatermark: 9, logEndOffset: 9, damaged: [], hindered: "" };
  const disk = { nodeId: 1, directory: "/my data/log", totalBytes: 2, freeBytes: 1 };
  return {
    cluster: { nodes: [{ nodeId: 1, host: "one.example" }] },
    topics: [{ name: "orders", id: topicId, partitions: indexes.map((partition) => ({ ...state, partition, adding: [], removing: [] })) }],
    directories: [{ ...disk, partitions: indexes.map((partition) => ({ ...log, partition, ...problem })) }],
  };
}

test("without damage, the status has no notice", () => {
  expect(damageNotice(viewWith(1, {}), {})).toBe("");
});

test("the notice names the machine, and quotes the node's data directory", () => {
  const notice = damageNotice(viewWith(1, { damaged: [{ from: 5, until: 7 }] }), {});
  expect(notice).toContain("orders-0: offsets 5 to 6 are damaged on node 1\n");
  expect(notice).toContain("Stop node 1 on the machine one.example");
  expect(notice).toContain("  ottla recover --data-dir '/my data' --log 00000000000000000000000000000001-0=orders\n");
});

test("with thousands of damaged partitions, the notice lists 10 and its command handles 100", () => {
  const notice = damageNotice(viewWith(5_000, { damaged: [{ from: 5, until: 7 }] }), {});
  expect(notice.match(/are damaged/g)).toHaveLength(10);
  expect(notice).toContain("and 4,990 more partitions");
  expect(notice.match(/--log/g)).toHaveLength(100);
});

test("for a transaction in doubt, the commands read and resolve it in the same cluster", () => {
  const notice = damageNotice(viewWith(1, { inDoubt: [{ producerId: 7, firstOffset: 3, lastOffset: 4 }] }), { context: "prod" });
  expect(notice.match(/(?<=^ {2})ottla .*/gm)).toEqual([
    "ottla consume orders --partition 0 --from 3 --to 5 --isolation read_uncommitted --format json --context prod",
    "ottla transaction resolve orders 0 3 --commit --context prod",
    "ottla transaction resolve orders 0 3 --abort --context prod",
    "ottla cluster status --context prod",
  ]);
});
