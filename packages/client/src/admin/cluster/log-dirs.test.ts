import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";

/** Three brokers, of which the cluster reports broker 2 as fenced. */
async function threeBrokers(): Promise<FakeCluster> {
  const cluster = await FakeCluster.start({ brokers: 3 });
  cluster.addTopic("t");
  let lastBroker = 0;
  cluster.onCall = (_, broker) => void (lastBroker = broker);
  cluster.onAdminCall = (call) => {
    if (call.case === "describeLogDirs") {
      const partitions = [pb.LogDirPartition.create({ topicId: cluster.topics.get("t")?.id ?? new Uint8Array(), sizeBytes: lastBroker })];
      return {
        case: "describeLogDirs",
        value: {
          directory: `/data/${lastBroker}`,
          totalBytes: 2,
          freeBytes: 1,
          certificateEndsMs: undefined,
          lastScrubMs: undefined,
          diskWaitMs: undefined,
          failedLogs: undefined,
          nearLimits: [],
          shareGroupHolds: [],
          partitions,
        },
      };
    }
    const nodes = [1, 2, 3, 4].map((nodeId) => pb.ClusterNode.create({ nodeId, broker: nodeId < 4, fenced: nodeId === 2 }));
    return { case: "describeCluster", value: { ...pb.DescribeClusterAnswer.create({}), nodes } };
  };
  return cluster;
}

test("describeLogDirs lists the log directories of the live brokers", async () => {
  await using cluster = await threeBrokers();
  const described = await cluster.run(cluster.client().admin().describeLogDirs());
  expect(described).toMatchObject(
    [1, 3].map((nodeId) => ({ nodeId, directory: `/data/${nodeId}`, partitions: [{ topic: "t", sizeBytes: nodeId }] })),
  );
  expect(cluster.clock.monotonicMs()).toBeLessThan(100);
});

test("describeLogDirs leaves out a broker that has just died, but fails if the caller asked for that broker", async () => {
  await using cluster = await threeBrokers();
  cluster.host.network.setFault({ refused: true }, "broker3");
  const admin = cluster.client().admin();
  expect((await cluster.run(admin.describeLogDirs())).map(({ nodeId }) => nodeId)).toEqual([1]);
  await expect(cluster.run(admin.describeLogDirs({ nodes: [1, 3] }))).rejects.toThrow(
    /^Cannot call describeLogDirs within 30000 ms: .*broker 3/,
  );
});

test.each([undefined, [1]])("describeLogDirs with nodes %s ends at its timeout, or when its signal aborts", async (nodes) => {
  await using cluster = await FakeCluster.start();
  cluster.onCall = () => "silent";
  const admin = cluster.client().admin();
  const which = nodes === undefined ? {} : { nodes };
  await expect(cluster.run(admin.describeLogDirs({ ...which, timeoutMs: 300 }))).rejects.toThrow("within 300 ms");
  expect(cluster.clock.monotonicMs()).toBeLessThan(400);
  const controller = new AbortController();
  cluster.clock.after(100, () => controller.abort(new Error("enough")));
  await expect(cluster.run(admin.describeLogDirs({ ...which, signal: controller.signal }))).rejects.toThrow("enough");
  expect(cluster.clock.monotonicMs()).toBeLessThan(600);
});
