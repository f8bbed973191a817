import type { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { produce, ReplicationCluster, topicId } from "./replication.test.kit.ts";

const RECORDS = 60;
const VALUE_BYTES = 100_000;

function throttled(broker: number, role: "leader" | "follower", value?: string): pb.MetadataRecord["record"] {
  return { case: "config", value: { resourceType: 4, resource: String(broker), name: `${role}.replication.throttled.rate`, value } };
}

/** Each partition of as many bytes, led by one of the brokers named, with nobody following. */
async function written(cluster: ReplicationCluster, leaders: readonly number[], configs: Record<string, string>): Promise<void> {
  await cluster.createTopic(
    leaders.map((leader) => ({ replicas: [leader] })),
    { "min.insync.replicas": "1", ...configs },
  );
  const sent = leaders.flatMap((leader, index) =>
    Array.from({ length: RECORDS }, (_, at) => produce(cluster.partition(leader, index), `v${at}`, { valueBytes: VALUE_BYTES })),
  );
  await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
}

/** Until the broker, a replica of all partitions from now on, is in sync. */
async function caughtUpMs(cluster: ReplicationCluster, follower: number, leaders: readonly number[]): Promise<number> {
  const beganMs = cluster.clock.monotonicMs();
  leaders.forEach((leader, index) => cluster.change({ replicas: [leader, follower] }, index));
  await cluster.until(() => leaders.every((_, index) => cluster.record(index).isr.includes(follower)));
  return cluster.clock.monotonicMs() - beganMs;
}

test("the leader's throttle is shared by all replicas that catch up", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(3);
  cluster.commit(throttled(1, "leader", "2000000"));
  await written(cluster, [1], { "leader.replication.throttled.replicas": "0:1" });
  const beganMs = cluster.clock.monotonicMs();
  cluster.change({ replicas: [1, 2, 3] });
  await cluster.until(() => cluster.record().isr.length === 3);
  const tookMs = cluster.clock.monotonicMs() - beganMs;
  expect(tookMs).toBeGreaterThan(4_000);
  expect(tookMs).toBeLessThan(8_000);
});

test("the follower's throttle is shared by all of its leaders", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(3);
  cluster.commit(throttled(3, "follower", "2000000"));
  await written(cluster, [1, 2], { "follower.replication.throttled.replicas": "0:3,1:3" });
  const tookMs = await caughtUpMs(cluster, 3, [1, 2]);
  expect(tookMs).toBeGreaterThan(4_000);
  expect(tookMs).toBeLessThan(8_000);
});

test("partitions that the topic does not list, and in-sync replicas, are not throttled", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(2);
  cluster.commit(throttled(1, "leader", "1000"), throttled(2, "follower", "1000"));
  await written(cluster, [1], { "leader.replication.throttled.replicas": "1:1,0:2", "follower.replication.throttled.replicas": "0:1" });
  expect(await caughtUpMs(cluster, 2, [1])).toBeLessThan(1_000);
  const everywhere = { resourceType: 2, resource: topicId, name: "leader.replication.throttled.replicas", value: "*" };
  cluster.commit({ case: "config", value: everywhere });
  const sent = produce(cluster.partition(1), "in sync", { valueBytes: VALUE_BYTES });
  const again = produce(cluster.partition(1), "in sync", { valueBytes: VALUE_BYTES });
  const beganMs = cluster.clock.monotonicMs();
  await cluster.until(() => sent.outcome === "acknowledged" && again.outcome === "acknowledged");
  expect(cluster.clock.monotonicMs() - beganMs).toBeLessThan(1_000);
});

test("a throttle that was removed has no effect any more", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(2);
  cluster.commit(throttled(1, "leader", "1"));
  await written(cluster, [1], { "leader.replication.throttled.replicas": "*" });
  cluster.change({ replicas: [1, 2] });
  await cluster.clock.advance(20_000);
  expect(cluster.record().isr).toEqual([1]);
  cluster.commit(throttled(1, "leader"));
  await cluster.clock.advance(3_000);
  expect(cluster.record().isr).toEqual([1, 2]);
});
