import { describe, expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

/** Broker 1 led the topic until offset 10 and does not know that broker 2 does now; the group "g" has read up to offset 20. */
async function overtaken(leaderEpoch: number): Promise<FakeCluster> {
  const cluster = await FakeCluster.start({ brokers: 3 });
  const { id } = cluster.addTopic("t");
  await fill(cluster, "t", numbers(10));
  cluster.overtake(1, 2);
  await fill(cluster, "t", numbers(20, 10));
  const offsets = [{ topicId: id, partition: 0, offset: 20, leaderEpoch, metadata: "" }];
  cluster.storeOffsets({ group: "g", offsets, member: undefined, transaction: undefined, retentionMs: 0 });
  return cluster;
}

describe("while a previous leader does not yet know that it was replaced", () => {
  test.each([
    ["earliest", "with the epoch of its last record", 1],
    ["latest", "with the epoch of its last record", 1],
    ["earliest", "without an epoch, as some clients commit it", -1],
    ["latest", "without an epoch, as some clients commit it", -1],
    ["earliest", "with an epoch that never was, as from another cluster", 77],
  ] as const)("a consumer with offsetReset %s begins where its group has committed, %s", async (offsetReset, _, leaderEpoch) => {
    await using cluster = await overtaken(leaderEpoch);
    const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset });
    expect(await read(cluster, consumer, 10)).toEqual(numbers(10, 20));
  });

  test("a group member with until: end begins at the committed offset, and reads to the new leader's end", async () => {
    await using cluster = await overtaken(1);
    const consumer = cluster.client().consumer({ topics: ["t"], group: "g", offsetReset: "earliest", until: "end" });
    expect(await read(cluster, consumer)).toEqual(numbers(10, 20));
  });
});
