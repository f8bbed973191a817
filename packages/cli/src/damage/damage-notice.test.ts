import type { LogDirPartition } from "@ottla/client";
import { expect, test } from "vitest";
import { damageNotice } from "./damage-notice.ts";

type View = Parameters<typeof damageNotice>[0];

const topicId = "AAAAAAAAAAAAAAAAAAAAAQ";

/** One node, whose partitions all have the same problem. */
function viewWith(count: number, problem: Partial<LogDirPartition>): View {
  const indexes = Array.from({ length: count }, (_, partition) => partition);
  const state = { leader: 1, leaderEpoch: 0, replicas: [1], inSyncReplicas: [1], offlineReplicas: [], eligibleReplicas: [], minInSync: 1 };
  const log = {
    topic: "orders",
    topicId,
    sizeBytes: 0,
    logStartOffset: 0,
    highWatermark: 9,
    logEndOffset: 9,
    damaged: [],
    gaps: [],
    hindered: "",
  };
  const disk = { nodeId: 1, directory: "/my data/log", totalBytes: 2, freeBytes: 1 };
  return {
    cluster: { nodes: [{ nodeId: 1, host: "one.example", draining: false }] },
    topics: [{ name: "orders", id: topicId, partitions: indexes.map((partition) => ({ ...state, partition, adding: [], removing: [] })) }],
    directories: [{ ...disk, partitions: indexes.map((partition) => ({ ...log, partition, ...problem })) }],
  };
}

test("without damage, the status has no notice", () => {
  expect(damageNotice(viewWith(1, {}), [])).toBe("");
});

test("the notice names the machine, and quotes the node's data directory", () => {
  const notice = damageNotice(viewWith(1, { damaged: [{ from: 5, until: 7 }] }), []);
  expect(notice).toContain("orders-0: offsets 5 to 6 are damaged on node 1\n");
  expect(notice).toContain("Stop node 1 on the machine one.example");
  expect(notice).toContain("  ottla recover --data-dir '/my data' --log 00000000000000000000000000000001-0=orders\n");
});

test.each([
  ["offset 5 is damaged", [{ from: 5, until: 6 }]],
  [
    "offsets 5, 7 to 8 are damaged",
    [
      { from: 5, until: 6 },
      { from: 7, until: 9 },
    ],
  ],
])("a range of one offset is named by that offset alone: %s", (text, damaged) => {
  expect(damageNotice(viewWith(1, { damaged }), [])).toContain(`orders-0: ${text} on node 1\n`);
});

test("with thousands of damaged partitions, the notice lists 10 of them, and its ottla recover command names 100", () => {
  const notice = damageNotice(viewWith(5_000, { damaged: [{ from: 5, until: 7 }] }), []);
  expect(notice.match(/are damaged/g)).toHaveLength(10);
  expect(notice).toContain("and 4,990 more partitions");
  expect(notice.match(/--log/g)).toHaveLength(100);
});

test("for a transaction in doubt, the printed commands that read and resolve it repeat the connection flags", () => {
  const notice = damageNotice(viewWith(1, { inDoubt: [{ producerId: 7, firstOffset: 3, lastOffset: 4 }] }), ["--context", "prod"]);
  expect(notice.match(/(?<=^ {2})ottla .*/gm)).toEqual([
    "ottla consume orders --partition 0 --from 3 --to 5 --isolation read_uncommitted --format json --context prod",
    "ottla transaction resolve orders 0 3 --commit --context prod",
    "ottla transaction resolve orders 0 3 --abort --context prod",
    "ottla cluster status --context prod",
  ]);
});

type Gaps = NonNullable<LogDirPartition["gaps"]>;

/** One partition with a replica on each of the nodes 1, 2 and so on. */
function viewOfReplicas(gapsOfNodes: readonly Gaps[], removing: number[] = []): View {
  const { topics, directories } = viewWith(1, {});
  const replicas = gapsOfNodes.map((_, at) => at + 1);
  const log = directories[0]!.partitions[0]!;
  return {
    cluster: { nodes: [] },
    topics: [{ ...topics[0]!, partitions: [{ ...topics[0]!.partitions[0]!, replicas, inSyncReplicas: replicas, removing }] }],
    directories: gapsOfNodes.map((gaps, at) => ({
      ...directories[0]!,
      nodeId: at + 1,
      directory: `/node${at + 1}/log`,
      partitions: [{ ...log, gaps, damaged: gaps }],
    })),
  };
}

const lost = (from: number, file: string | null): Gaps[number] => ({ from, until: from + 2, state: "lost", file });

test("if two nodes each have one damaged file, the notice warns that the other node's file will be deleted", () => {
  const first = [lost(1, "/node1/0.log"), lost(5, null)];
  const notice = damageNotice(viewOfReplicas([first, [lost(1, null), lost(5, "/node2/5.log")]]), []);
  expect(notice).toContain("the damaged file for offsets 5 to 6 of orders-0 is on node 2, not on node 1: /node2/5.log");
  expect(notice.match(/--data-dir \S+/g)).toEqual(["--data-dir /node1", "--data-dir /node2"]);
});

test("if one node has all damaged files, the notice names no other node", () => {
  expect(damageNotice(viewOfReplicas([[lost(1, "/node1/0.log")], [lost(1, "/node2/0.log")]]), [])).not.toContain("node 2");
});

test("if a reassignment is about to delete the repaired replica, the notice says how to cancel it", () => {
  expect(damageNotice(viewOfReplicas([[lost(1, null)], []], [2]), [])).toContain("  ottla partition reassign orders 0 --cancel\n");
});
