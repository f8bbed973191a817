import { expect, test } from "vitest";
import { bytesOf, produce, ReplicationCluster } from "./replication.test.kit.ts";

/** Far below `replica.lag.time.max.ms`, in virtual time. */
const AT_ONCE_MS = 300;

/** Other programs take all the space of a broker's disk.
 * @returns a function that gives it back */
function fill(cluster: ReplicationCluster, nodeId: number): () => void {
  const { disk } = cluster.node(nodeId).host;
  disk.fill();
  return () => disk.unfill();
}

async function withRecords(cluster: ReplicationCluster): Promise<void> {
  const sent = ["a", "b", "c"].map((value) => produce(cluster.partition(1), value));
  await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
  // Meanwhile each broker keeps some space in reserve.
  await cluster.clock.advance(1_000);
}

async function acknowledgedAtOnce(cluster: ReplicationCluster, nodeId: number, value: string): Promise<void> {
  const sent = produce(cluster.partition(nodeId), value);
  await cluster.until(() => sent.outcome !== undefined, AT_ONCE_MS);
  expect(sent.outcome).toBe("acknowledged");
}

test("a follower with a full disk leaves the in-sync set at once, and comes back once it has space", async () => {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }]);
  await withRecords(cluster);
  const free = fill(cluster, 3);
  await acknowledgedAtOnce(cluster, 1, "without broker 3");
  expect([cluster.record().isr, cluster.record().leader]).toEqual([[1, 2], 1]);
  await cluster.clock.advance(20_000);
  expect([cluster.record().isr, cluster.partition(3).whyNotFollowing]).toEqual([[1, 2], expect.stringContaining("the disk is full")]);
  free();
  await cluster.until(() => cluster.record().isr.includes(3));
  expect(await bytesOf(cluster, cluster.partition(3))).toBe(await bytesOf(cluster, cluster.partition(1)));
});

test("a new leader does not wait for a follower whose disk was full before", async () => {
  const cluster = await ReplicationCluster.start(4);
  await cluster.createTopic([{ replicas: [1, 2, 3, 4] }], { "min.insync.replicas": "2" });
  await withRecords(cluster);
  fill(cluster, 3);
  // Long enough to notice it without any record.
  await cluster.clock.advance(10_000);
  cluster.crash(1);
  cluster.elect(2, [2, 3, 4]);
  await cluster.until(() => cluster.partition(2).role === "leader");
  await acknowledgedAtOnce(cluster, 2, "without broker 3");
  expect(cluster.record().isr).toEqual([2, 4]);
});

test("a leader with a full disk hands over to a replica that takes writes", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }]);
  await withRecords(cluster);
  fill(cluster, 1);
  const refused = produce(cluster.partition(1), "too much");
  await cluster.until(() => cluster.record().leader === 2 && cluster.partition(2).role === "leader", AT_ONCE_MS);
  expect([refused.outcome, cluster.record().isr]).toEqual(["KAFKA_STORAGE_ERROR", [2, 3]]);
  await acknowledgedAtOnce(cluster, 2, "without broker 1");
});

test("a new leader does not wait for the former one, whose disk refused a write just before", async () => {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }]);
  await withRecords(cluster);
  fill(cluster, 1);
  cluster.unreachable = true;
  produce(cluster.partition(1), "too much");
  await cluster.until(() => cluster.partition(1).log.failure !== null);
  cluster.elect(2, [1, 2, 3]);
  cluster.unreachable = false;
  await cluster.until(() => cluster.partition(2).role === "leader");
  await acknowledgedAtOnce(cluster, 2, "without broker 1");
  expect(cluster.record().isr).toEqual([2, 3]);
});

test("a follower with a full disk stays in sync if too few others are, and waiting batches are acknowledged once it has space", async () => {
  const cluster = await ReplicationCluster.start(2);
  await cluster.createTopic([{ replicas: [1, 2] }]);
  await withRecords(cluster);
  const free = fill(cluster, 2);
  const sent = produce(cluster.partition(1), "waits", { timeoutMs: 60_000 });
  await cluster.clock.advance(5_000);
  expect([sent.outcome, cluster.record().isr]).toEqual([undefined, [1, 2]]);
  free();
  await cluster.until(() => sent.outcome !== undefined);
  expect(sent.outcome).toBe("acknowledged");
});

test("when both followers have full disks, one stays in sync, and it is enough that either has space again", { tags: "slow" }, async () => {
  for (const spared of [2, 3]) {
    const cluster = await ReplicationCluster.start(3);
    await cluster.createTopic([{ replicas: [1, 2, 3] }]);
    await withRecords(cluster);
    const frees = new Map([2, 3].map((nodeId) => [nodeId, fill(cluster, nodeId)]));
    const sent = produce(cluster.partition(1), "waits", { timeoutMs: 60_000 });
    await cluster.clock.advance(5_000);
    expect([sent.outcome, cluster.record().isr.length]).toEqual([undefined, 2]);
    frees.get(spared)?.();
    await cluster.until(() => sent.outcome !== undefined);
    expect([sent.outcome, cluster.record().isr]).toEqual(["acknowledged", [1, spared]]);
  }
});

test("records are deleted at a follower with a full disk too, however far it is behind, and their files go", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }]);
  await withRecords(cluster);
  const free = fill(cluster, 3);
  for (let at = 0; at < 3; at++) await acknowledgedAtOnce(cluster, 1, "without broker 3");
  await cluster.clock.advance(2_000);
  const deleted = cluster.partition(1).deleteRecords(-1, 1_000);
  expect(await cluster.run(deleted)).toBe(6);
  await cluster.clock.advance(100);
  const { log } = cluster.partition(3);
  expect([log.startOffset, log.endOffset, log.sizeBytes]).toEqual([3, 3, 0]);
  free();
  await cluster.until(() => cluster.record().isr.includes(3));
  expect([log.startOffset, log.endOffset]).toEqual([6, 6]);
});
