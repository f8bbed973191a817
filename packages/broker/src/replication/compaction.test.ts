import { Pace } from "@ottla/log";
import { batches, decodeBatchSync, encodeBatchSync } from "@ottla/protocol";
import { expect, test } from "vitest";
import type { Partition } from "../partition/partition.ts";
import { ReplicationCluster, topicId } from "./replication.test.kit.ts";

const compacted = { "cleanup.policy": "compact", "segment.bytes": "1024", "delete.retention.ms": "0" };

/** Produces one record a batch, and waits until all are acknowledged. A value of null is a tombstone. */
async function produceAll(
  cluster: ReplicationCluster,
  partition: Partition,
  records: readonly (readonly [string, string | null])[],
): Promise<void> {
  let waiting = records.length;
  for (const [key, value] of records) {
    const batch = encodeBatchSync([{ key: Buffer.from(key), value: value === null ? null : Buffer.from(value), timestamp: 1_000 }]);
    void partition.produce(batch, { acks: -1, timeoutMs: 30_000, nowMs: 1_000 }).acknowledged.then((error) => {
      expect(error).toBe(null);
      waiting--;
    });
  }
  await cluster.until(() => waiting === 0);
}

/** Values of one key, enough for several segments. */
function filler(count: number): [string, string][] {
  return Array.from({ length: count }, (_, at) => ["filler", `${at}`.padEnd(40, ".")]);
}

async function compact(cluster: ReplicationCluster, nodeId: number): Promise<void> {
  const { host } = cluster.node(nodeId);
  const { clock, codecs } = host;
  const pace = new Pace(clock, () => Infinity);
  await cluster.run(cluster.partition(nodeId).compact(clock.wallMs(), { mapBytes: 1 << 20, secret: new Uint8Array(8), codecs, pace }));
}

/** The last value of each key, as a reader finds it. */
async function tableOf(cluster: ReplicationCluster, { log }: Partition): Promise<Record<string, string>> {
  const table = new Map<string, string>();
  for (let from = log.startOffset; from < log.endOffset;) {
    const { parts, nextOffset } = await cluster.run(log.read({ from, until: log.endOffset, maxBytes: 1 << 20 }));
    for (const part of parts)
      for (const { bytes } of batches(part))
        for (const { key, value } of decodeBatchSync(bytes)) {
          const name = Buffer.from(key ?? []).toString();
          if (value === null) table.delete(name);
          else table.set(name, Buffer.from(value).toString().replaceAll(".", ""));
        }
    from = nextOffset;
  }
  return Object.fromEntries(table);
}

test("a follower that was away until tombstones were removed resets its log, so that no deleted key comes back", async () => {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }], compacted);
  const leader = cluster.partition(1);
  await produceAll(cluster, leader, [["a", "1"], ["b", "1"], ...filler(5)]);
  await cluster.until(() => cluster.partition(3).log.durableOffset === 7);
  const host = cluster.crash(3);
  cluster.change({ isr: [1, 2] });
  await produceAll(cluster, leader, [["a", null], ...filler(40)]);
  await compact(cluster, 1);
  await cluster.clock.advance(1_000);
  await produceAll(cluster, leader, filler(40));
  await compact(cluster, 1);
  expect(leader.log.tombstonesRemovedTo).toBe(8);
  await cluster.boot(3, host.restart());
  await cluster.until(() => cluster.record().isr.length === 3);
  expect(cluster.partition(3).log.tombstonesRemovedTo).toBe(8);
  const expected = { b: "1", filler: "39" };
  for (const nodeId of [1, 2, 3]) expect(await tableOf(cluster, cluster.partition(nodeId))).toEqual(expected);
  expect(cluster.logged.filter(({ message }) => message.includes("tombstones that it lacked"))).toHaveLength(1);
  cluster.elect(3, [3, 1, 2]);
  await cluster.until(() => cluster.partition(3).role === "leader");
  await produceAll(cluster, cluster.partition(3), [["c", "1"]]);
  await cluster.until(() => cluster.partition(1).log.endOffset === cluster.partition(3).log.endOffset);
  expect(await tableOf(cluster, cluster.partition(1))).toEqual({ ...expected, c: "1" });
});

test("a follower that has all tombstones continues at its log's end, also within a range of removed records", async () => {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }], compacted);
  const leader = cluster.partition(1);
  await produceAll(cluster, leader, [["a", "1"], ...filler(20)]);
  await cluster.until(() => cluster.partition(3).log.durableOffset === 21);
  const host = cluster.crash(3);
  cluster.change({ isr: [1, 2] });
  await produceAll(cluster, leader, filler(60));
  await compact(cluster, 1);
  await cluster.boot(3, host.restart());
  await cluster.until(() => cluster.record().isr.length === 3);
  const { log } = cluster.partition(3);
  expect(await tableOf(cluster, cluster.partition(3))).toEqual({ a: "1", filler: "59" });
  const { parts } = await cluster.run(log.read({ from: 21, until: log.endOffset, maxBytes: 61 }));
  expect([...batches(parts[0] ?? new Uint8Array(0))].map(({ header }) => [header.baseOffset, header.recordCount])).toEqual([[21, 0]]);
  expect(cluster.truncations).toEqual([]);
  await compact(cluster, 3);
  expect(await tableOf(cluster, cluster.partition(3))).toEqual({ a: "1", filler: "59" });
});

test("a tombstone is removed only when all attached followers have it", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(2);
  await cluster.createTopic([{ replicas: [1, 2], isr: [1] }], { ...compacted, "min.insync.replicas": "1" });
  const leader = cluster.partition(1);
  await cluster.until(() => cluster.record().isr.length === 2);
  await produceAll(cluster, leader, [["a", "1"], ...filler(5)]);
  cluster.node(1).host.network.setFault({ stalled: true }, "n2");
  await produceAll(cluster, leader, [["a", null], ...filler(40)]);
  await compact(cluster, 1);
  await cluster.clock.advance(100);
  await produceAll(cluster, leader, filler(40));
  const isAttached = leader.leader?.inSync.leastAttachedEnd === 6;
  await compact(cluster, 1);
  expect([isAttached, leader.log.tombstonesRemovedTo]).toEqual([true, 0]);
  cluster.node(1).host.network.setFault({}, "n2");
  await cluster.until(() => cluster.partition(2).log.endOffset === leader.log.endOffset);
  await produceAll(cluster, leader, filler(40));
  await compact(cluster, 1);
  expect(leader.log.tombstonesRemovedTo).toBe(7);
  expect(await tableOf(cluster, cluster.partition(2))).toEqual({ filler: "39" });
});

test.each([
  { name: "the leader", compactedNodes: [1] },
  { name: "the follower", compactedNodes: [2] },
  { name: "both at different times", compactedNodes: [1, 2] },
])(
  "a leader repairs its damaged log from a follower although compaction made their bytes differ: $name",
  { tags: "slow" },
  async ({ compactedNodes }) => {
    for (const at of [0.1, 0.4, 0.8]) {
      const cluster = await ReplicationCluster.start(2, { logCacheBytes: 0 });
      // The second partition keeps the sessions between the brokers.
      await cluster.createTopic([{ replicas: [1, 2] }, { replicas: [1, 2] }], compacted);
      const values = (count: number): [string, string][] => Array.from({ length: count }, (_, n) => [`k${n % 9}`, `${n}`.padEnd(60, ".")]);
      await produceAll(cluster, cluster.partition(1), values(30));
      if (compactedNodes.includes(1)) await compact(cluster, 1);
      await produceAll(cluster, cluster.partition(1), values(60));
      if (compactedNodes.includes(2)) await compact(cluster, 2);
      const expected = await tableOf(cluster, cluster.partition(1));
      const hosts = [2, 1].map((nodeId) => cluster.crash(nodeId, "all").restart());
      const [second, first] = hosts;
      if (first === undefined || second === undefined) throw new Error("two nodes");
      // Both are damaged, so that neither can take everything from the other.
      const directory = `/data/log/${topicId}-0`;
      for (const [host, segment, place] of [
        [first, 0, at],
        [second, -1, 0.5],
      ] as const) {
        const name = (await host.disk.list(directory)).filter((each) => each.endsWith(".log")).at(segment) ?? "";
        const path = `${directory}/${name}`;
        host.disk.flipBit(path, Math.floor(place * (await (await host.disk.open(path, "read")).size())));
      }
      await cluster.boot(1, first);
      for (const index of [0, 1]) cluster.elect(1, [1], index);
      await cluster.until(() => cluster.partition(1).role === "leader");
      const { log } = cluster.partition(1);
      if (!log.isDamaged) await tableOf(cluster, cluster.partition(1)).catch(() => {});
      expect(log.isDamaged).toBe(true);
      await cluster.boot(2, second);
      await cluster.until(() => cluster.record().isr.length === 2 && !log.isDamaged && !cluster.partition(1).failed);
      expect(log.unreadableRanges).toEqual([]);
      expect(cluster.logged.some(({ message }) => message.startsWith("Repaired damaged offsets"))).toBe(true);
      for (const nodeId of [1, 2]) expect(await tableOf(cluster, cluster.partition(nodeId))).toEqual(expected);
      await produceAll(cluster, cluster.partition(cluster.record().leader), values(30));
      await compact(cluster, 1);
      for (const nodeId of [1, 2]) expect(Object.keys(await tableOf(cluster, cluster.partition(nodeId)))).toHaveLength(9);
      cluster.crash(1, "all");
    }
  },
);

test("a key stays deleted when the leader's tombstone is damaged and the follower has already compacted it away", async () => {
  const cluster = await ReplicationCluster.start(2, { logCacheBytes: 0 });
  await cluster.createTopic([{ replicas: [1, 2] }, { replicas: [1, 2] }], compacted);
  await produceAll(cluster, cluster.partition(1), [["a", "1"], ...filler(40), ["a", null], ["b", "1"], ...filler(40)]);
  for (let round = 0; round < 2; round++) {
    await cluster.until(() => cluster.partition(2).log.durableOffset === cluster.partition(1).log.endOffset);
    await compact(cluster, 2);
    await cluster.clock.advance(1_000);
    await produceAll(cluster, cluster.partition(1), filler(40));
  }
  expect([1, 2].map((nodeId) => cluster.partition(nodeId).log.tombstonesRemovedTo)).toEqual([0, 42]);
  const [second, first] = [2, 1].map((nodeId) => cluster.crash(nodeId, "all").restart());
  if (first === undefined || second === undefined) throw new Error("two nodes");
  const directory = `/data/log/${topicId}-0`;
  // Both are damaged, so that neither can take everything from the other: one where the tombstone was, the other at its end.
  for (const [host, before] of [
    [first, 42],
    [second, Infinity],
  ] as const) {
    const names = (await host.disk.list(directory)).filter((name) => name.endsWith(".log") && Number.parseInt(name, 10) < before);
    const path = `${directory}/${names.at(-1)}`;
    const size = await (await host.disk.open(path, "read")).size();
    for (let at = 30; at < size; at += 60) host.disk.flipBit(path, at);
  }
  await cluster.boot(1, first);
  for (const index of [0, 1]) cluster.elect(1, [1], index);
  await cluster.until(() => cluster.partition(1).role === "leader");
  await expect(tableOf(cluster, cluster.partition(1))).rejects.toThrow("are damaged");
  await cluster.boot(2, second);
  await cluster.until(() => cluster.record().isr.length === 2 && [1, 2].every((nodeId) => !cluster.partition(nodeId).log.isDamaged));
  for (const nodeId of [1, 2]) expect(await tableOf(cluster, cluster.partition(nodeId))).toEqual({ b: "1", filler: "39" });
});
