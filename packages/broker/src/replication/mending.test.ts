import type { MemoryHost } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { batchOf, transactional } from "../partition/partition.test.kit.ts";
import { bytesOf, produce, ReplicationCluster, topicId } from "./replication.test.kit.ts";

const segmentAt = (base: number): string => `/data/log/${topicId}-0/${String(base).padStart(20, "0")}.log`;
const segment = segmentAt(0);
const RECORDS = 10;
const BATCH_BYTES = 178;

/** Replicas that were down together, each with damage at offsets of its own. The first leads, the others are away until `back`.
 * @param perSegment how many of them are in one */
async function damaged(offsets: readonly (readonly number[])[], perSegment = RECORDS, spoil = async (_leader: MemoryHost["disk"]) => {}) {
  const replicas = offsets.map((_, at) => at + 1);
  const cluster = await ReplicationCluster.start(replicas.length, { logCacheBytes: 0, logSegmentBytes: perSegment * BATCH_BYTES });
  // The second partition keeps the sessions between the brokers.
  await cluster.createTopic([{ replicas }, { replicas }]);
  const sent = Array.from({ length: RECORDS }, (_, at) => produce(cluster.partition(1), `v${at}`, { valueBytes: 100 }));
  await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
  await cluster.clock.advance(100);
  const content = await bytesOf(cluster, cluster.partition(1));
  const crashed = replicas.toReversed().map((nodeId) => ({ nodeId, host: cluster.crash(nodeId, "all").restart() }));
  for (const { nodeId, host } of crashed)
    for (const offset of offsets[nodeId - 1] ?? [])
      host.disk.flipBit(segmentAt(offset - (offset % perSegment)), ((offset % perSegment) + 0.5) * BATCH_BYTES);
  for (const { host } of crashed.filter(({ nodeId }) => nodeId === 1)) await spoil(host.disk);
  const boot = async (nodeId: number, delayMs = 0): Promise<void> => {
    for (const { host } of crashed.filter((each) => each.nodeId === nodeId)) {
      host.network.setFault({ delayMs });
      await cluster.boot(nodeId, host);
    }
  };
  await boot(1);
  for (const index of [0, 1]) cluster.elect(1, [1], index);
  const back = async (delaysMs: readonly number[] = []): Promise<void> => {
    for (const nodeId of replicas.slice(1)) await boot(nodeId, delaysMs[nodeId - 2]);
  };
  return { cluster, content, back };
}

type Damaged = Awaited<ReturnType<typeof damaged>>;

test.each([
  { name: "the leader's behind the follower's", first: [7], second: [2] },
  { name: "the leader's before the follower's", first: [2], second: [7] },
  { name: "in turns", first: [1, 4, 5, 9], second: [0, 2, 6] },
  { name: "the follower has what is in the middle", first: [2, 3, 4, 5, 6], second: [1, 7] },
])("two replicas with damage in different places repair each other: $name", async ({ first, second }) => {
  const { cluster, content, back } = await damaged([first, second]);
  await back();
  await cluster.until(() => cluster.record().isr.length === 2);
  for (const nodeId of [1, 2]) {
    expect(cluster.partition(nodeId).log.unreadableRanges).toEqual([]);
    expect(await bytesOf(cluster, cluster.partition(nodeId))).toBe(content);
  }
});

test("a leader that gets a damaged abort marker back from a follower hides the aborted records again", async () => {
  const cluster = await ReplicationCluster.start(2, { logCacheBytes: 0 });
  await cluster.createTopic([{ replicas: [1, 2] }, { replicas: [1, 2] }]);
  const leader = cluster.partition(1).requireLeader();
  const ends: number[] = [];
  for (const number of [1, 2]) {
    const batch = batchOf(cluster.node(1).host, { ...transactional, sequence: number - 1, isTransactional: true });
    leader.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs: cluster.clock.wallMs(), transaction: number });
    await cluster.run(leader.endTransaction({ ...transactional, number, committed: number === 2 }, 1_000, cluster.clock.wallMs()));
    ends.push(leader.replica.log.sizeBytes);
  }
  await cluster.clock.advance(100);
  const [second, first] = [2, 1].map((nodeId) => cluster.crash(nodeId, "all").restart());
  first!.disk.flipBit(segment, ends[0]! - 1);
  second!.disk.flipBit(segment, ends[1]! - 1);
  await cluster.boot(1, first!);
  for (const index of [0, 1]) cluster.elect(1, [1], index);
  const partition = cluster.partition(1);
  expect(() => partition.knownOutcomesEnd(0, 4)).toThrow("Cannot tell which records at offsets 0 to 1");
  await cluster.boot(2, second!);
  await cluster.until(() => cluster.record().isr.length === 2 && !partition.failed);
  expect([partition.knownOutcomesEnd(0, 4), partition.producers.abortedWithin(0, 4)]).toMatchObject([
    4,
    [{ firstOffset: 0, endOffset: 1 }],
  ]);
});

const ways = {
  deleted: (disk: MemoryHost["disk"], path: string) => disk.remove(path),
  emptied: async (disk: MemoryHost["disk"], path: string) => (await disk.open(path, "write")).truncate(0),
  zeroed: async (disk: MemoryHost["disk"], path: string) => (await disk.open(path, "write")).write([new Uint8Array(4 * BATCH_BYTES)], 0),
};

test.each([0, 4, 8].flatMap((base) => Object.entries(ways).map(([way, spoil]) => ({ base, way, spoil }))))(
  "a leader's segment that was $way at offset $base comes back from a follower that is damaged elsewhere",
  async ({ base, spoil }) => {
    const { cluster, content, back } = await damaged([[], [(base + 5) % 8]], 4, (disk) => spoil(disk, segmentAt(base)));
    await back();
    await cluster.until(() => cluster.record().isr.length === 2);
    for (const nodeId of [1, 2]) {
      expect(cluster.partition(nodeId).log.unreadableRanges).toEqual([]);
      expect(await bytesOf(cluster, cluster.partition(nodeId))).toBe(content);
    }
  },
);

test.each([
  {
    name: "two that lost much",
    damage: [
      [2, 3, 4, 5, 6, 7],
      [1, 2, 4, 5, 7, 8],
    ],
    lost: [2, 4, 5, 7],
  },
  {
    name: "the leader twice within what the follower lost",
    damage: [
      [2, 4, 5],
      [1, 2, 3, 4],
    ],
    lost: [2, 4],
  },
  {
    name: "three, two of which lend at a time",
    damage: [
      [2, 3, 4, 5, 6, 7, 8],
      [3, 4, 5, 6],
      [2, 3, 5, 6, 7, 8],
    ],
    lost: [3, 5, 6],
  },
])("only records that all replicas have lost are lost: $name", async ({ damage, lost }) => {
  const { cluster, back } = await damaged(damage);
  await back([50, 20]);
  await cluster.until(() => cluster.record().isr.length === damage.length);
  for (const nodeId of cluster.nodes.keys()) {
    const { log } = cluster.partition(nodeId);
    const offsets = Array.from({ length: RECORDS }, (_, offset) => offset);
    expect(offsets.filter((offset) => log.isLost(offset))).toEqual(lost);
    expect(log.damagedRanges).toEqual([]);
  }
});

describe("a follower with a damaged log truncates it only after its leader has copied what it lacks", () => {
  const mended = async ({ cluster, content }: Damaged): Promise<void> => {
    await cluster.until(() => cluster.record().isr.length === 2);
    for (const nodeId of [1, 2]) expect(await bytesOf(cluster, cluster.partition(nodeId))).toBe(content);
  };

  test("when the leader epoch changes during the repair", async () => {
    const rig = await damaged([[7], [2]]);
    await rig.back([20]);
    for (let epoch = 0; epoch < 10; epoch++) {
      await rig.cluster.clock.advance(10 + 7 * epoch);
      rig.cluster.elect(1, [1]);
    }
    await mended(rig);
  });

  test("when its disk cannot read at first", async () => {
    const rig = await damaged([[7], [2]]);
    await rig.back();
    rig.cluster.node(2).host.disk.failNext("read", "EIO");
    await mended(rig);
  });

  test("when the leader's disk is full at first", async () => {
    const rig = await damaged([[7], [2]]);
    // The leader first saves its new epoch, so that the write that fails is the record's.
    await rig.cluster.clock.advance(100);
    rig.cluster.node(1).host.disk.failNext("write", "ENOSPC");
    produce(rig.cluster.partition(1), "lost", { acks: 1 });
    await rig.cluster.until(() => rig.cluster.partition(1).log.failure !== null);
    await rig.back();
    await mended(rig);
  });
});

test("a follower that comes back repairs as much of its leader's damage as it still has", async () => {
  const cluster = await ReplicationCluster.start(2, { logCacheBytes: 0 });
  await cluster.createTopic([{ replicas: [1, 2] }], { "min.insync.replicas": "1" });
  const write = async (): Promise<void> => {
    const sent = Array.from({ length: RECORDS / 2 }, () => produce(cluster.partition(1), "v", { valueBytes: 100 }));
    await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
  };
  await write();
  await cluster.clock.advance(100);
  const host = cluster.crash(2, "all");
  cluster.change({ isr: [1] });
  await write();
  const { log } = cluster.partition(1);
  for (const offset of [3, 4, 5, 6]) cluster.node(1).host.disk.flipBit(segment, Math.floor(((offset + 0.5) * log.sizeBytes) / RECORDS));
  await expect(cluster.run(log.read({ from: 3, until: 4, maxBytes: 1 }))).rejects.toThrow("damaged");
  await cluster.boot(2, host.restart());
  await cluster.until(() => cluster.record().isr.length === 2 && !log.isDamaged);
  for (const nodeId of [1, 2]) expect(cluster.partition(nodeId).log.unreadableRanges).toMatchObject([{ from: 5, until: 7 }]);
  expect(await bytesOf(cluster, cluster.partition(1), 5)).toBe(await bytesOf(cluster, cluster.partition(2), 5));
});
