import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

/** Broker 1 leads the topic, and broker 2 has a replica in rack b.
 * @returns the brokers that were asked for records, each named once until the next one is */
async function withReplicaInRack(): Promise<{ cluster: FakeCluster; asked: number[] }> {
  const cluster = await FakeCluster.start({ brokers: 3 });
  cluster.addTopic("t");
  await fill(cluster, "t", numbers(10));
  cluster.racks.set("b", 2);
  const asked: number[] = [];
  cluster.onFetch = (_topic, _partition, broker) => {
    if (asked.at(-1) !== broker) asked.push(broker);
    return undefined;
  };
  return { cluster, asked };
}

test("a consumer with a rack reads from the replica that the leader names in that rack; others read from the leader", async () => {
  const { cluster, asked } = await withReplicaInRack();
  await using _ = cluster;
  const options = { assign: ["t"], offsetReset: "earliest", until: "end" } as const;
  expect(await read(cluster, cluster.client().consumer({ ...options, rack: "b" }))).toEqual(numbers(10));
  expect(asked).toEqual([1, 2]);
  asked.length = 0;
  for (const rack of [undefined, "c"])
    expect(await read(cluster, cluster.client().consumer({ ...options, ...(rack && { rack }) }))).toEqual(numbers(10));
  expect(asked).toEqual([1]);
});

test.each(["OFFSET_OUT_OF_RANGE", "NOT_LEADER_OR_FOLLOWER", "KAFKA_STORAGE_ERROR", "FENCED_LEADER_EPOCH"] as const)(
  "when the replica responds with %s, the consumer continues at the leader, and neither skips nor repeats records",
  async (error) => {
    const { cluster, asked } = await withReplicaInRack();
    await using _ = cluster;
    const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", rack: "b" });
    expect(await read(cluster, consumer, 10)).toEqual(numbers(10));
    const { onFetch } = cluster;
    cluster.onFetch = (topic, partition, broker) => onFetch(topic, partition, broker) ?? (broker === 2 ? error : undefined);
    await fill(cluster, "t", numbers(10, 10));
    expect(await read(cluster, consumer, 10)).toEqual(numbers(10, 10));
    expect(asked).toEqual([1, 2, 1]);
  },
);

test("a replica that lags does not make the consumer read records again", async () => {
  const { cluster, asked } = await withReplicaInRack();
  await using _ = cluster;
  const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", rack: "b" });
  expect(await read(cluster, consumer, 10)).toEqual(numbers(10));
  cluster.partition("t").divergesAt = (offset) => (asked.at(-1) === 2 && offset > 5 ? 5 : undefined);
  await fill(cluster, "t", numbers(10, 10));
  expect(await read(cluster, consumer, 10)).toEqual(numbers(10, 10));
});

test("when the replica's broker dies, the consumer continues at the leader", async () => {
  const { cluster, asked } = await withReplicaInRack();
  await using _ = cluster;
  const consumer = cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", rack: "b" });
  expect(await read(cluster, consumer, 10)).toEqual(numbers(10));
  cluster.kill(2, 1000, 3);
  await fill(cluster, "t", numbers(10, 10));
  expect(await read(cluster, consumer, 10)).toEqual(numbers(10, 10));
  expect(asked.at(-1)).toBe(1);
});
