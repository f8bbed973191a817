// The work for many partitions must not grow faster than their number. It is counted in calls, because time would make the tests flaky.
import { delay } from "@ottla/host";
import { afterEach, expect, test, vi } from "vitest";
import { Partition } from "../partition/partition.ts";
import { Attachment } from "./leader/attachment.ts";
import { EarlyAttaches } from "./leader/early-attaches.ts";
import { produce, ReplicationCluster } from "./replication.test.kit.ts";

const PARTITIONS = 200;
const indexes = Array.from({ length: PARTITIONS }, (_, index) => index);

afterEach(() => void vi.restoreAllMocks());

function createTopic(cluster: ReplicationCluster, replicas: number[]): Promise<void> {
  return cluster.createTopic(
    indexes.map(() => ({ replicas })),
    { "min.insync.replicas": "1" },
  );
}

async function writeToEach(cluster: ReplicationCluster): Promise<void> {
  const sent = indexes.map((index) => produce(cluster.partition(1, index), "value"));
  await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
}

test("idle partitions are not reviewed, and a follower that lags later still leaves the ISR", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(2);
  await createTopic(cluster, [1, 2]);
  await writeToEach(cluster);
  await cluster.clock.advance(2_000);
  const reviews = vi.spyOn(Partition.prototype, "checkLagAndDisk");
  await cluster.clock.advance(10_000);
  expect(reviews).not.toHaveBeenCalled();
  cluster.crash(2);
  produce(cluster.partition(1, 7), "value");
  await cluster.until(() => cluster.record(7).isr.length === 1);
});

test("a leader that opens its logs slowly does not go through all waiting followers for each of them", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(2);
  const { disk, random } = cluster.node(1).host;
  const list = disk.list.bind(disk);
  vi.spyOn(disk, "list").mockImplementation((path) => delay(cluster.clock, 1 + random.below(50)).then(() => list(path)));
  const waits = vi.spyOn(EarlyAttaches.prototype, "add");
  await createTopic(cluster, [1, 2]);
  await writeToEach(cluster);
  expect(waits.mock.calls.length).toBeGreaterThan(0);
  expect(waits.mock.calls.length).toBeLessThan(3 * PARTITIONS);
});

test("a leader that catches a follower up from its disk does not go through all partitions for each read", { tags: "slow" }, async () => {
  const cluster = await ReplicationCluster.start(2);
  await createTopic(cluster, [1]);
  await writeToEach(cluster);
  // After a restart no batch is in the leader's memory.
  await cluster.boot(1, cluster.crash(1, "all").restart());
  for (const index of indexes) cluster.elect(1, [1], index);
  cluster.node(1).host.disk.latencyMs = () => 5;
  const attempts = vi.spyOn(Attachment.prototype, "takePiece");
  for (const index of indexes) cluster.change({ replicas: [1, 2], adding: [2] }, index);
  await cluster.until(() => indexes.every((index) => cluster.record(index).isr.includes(2)));
  expect(attempts.mock.calls.length).toBeLessThan(5 * PARTITIONS);
});
