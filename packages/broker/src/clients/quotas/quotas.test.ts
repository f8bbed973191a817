import { errors, kafka, type pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { batchOf } from "../../partition/partition.test.kit.ts";
import { KafkaClient, kafkaRig, type KafkaRig, produceOf } from "../kafka/apis/kafka-client.test.kit.ts";

const { produce, fetch, createTopics, describeClientQuotas } = kafka.apis;
const VALUE_BYTES = 10_000;

async function limited(values: Readonly<Record<string, number>>, entity: pb.QuotaEntity[] = [{ type: "client-id", name: "test" }]) {
  const rig = await kafkaRig({ batches: 1, valueBytes: VALUE_BYTES });
  rig.controller.commit({
    case: "quota",
    value: { entity, values: Object.entries(values).map(([key, value]) => ({ key, value: String(value) })) },
  });
  await rig.host.clock.advance(100);
  return rig;
}

function write(rig: KafkaRig) {
  const records = batchOf(rig.host, { value: "x".repeat(VALUE_BYTES) });
  return rig.kafkaClient.ask(produce, 7, produceOf([{ index: 0, records }]));
}

test("processor time that is spent for a client outside of its requests counts too", async () => {
  const { broker } = await limited({ request_percentage: 1 });
  const client = { identity: null, clientId: "test", peer: "10.0.0.1:1" };
  // One percent for ten seconds is 100 ms.
  expect(broker.countWork(client, 90)).toBe(0);
  expect(broker.countWork(client, 60)).toBeGreaterThan(4000);
  expect(broker.countWork({ ...client, clientId: "other" }, 60)).toBe(0);
});

test("a producer beyond its quota is told to pause, and its next request waits so long", async () => {
  const rig = await limited({ producer_byte_rate: VALUE_BYTES / 11 });
  const { throttleTimeMs, responses } = await write(rig);
  expect(responses[0]?.partitionResponses[0]?.errorCode).toBe(0);
  // Eleven seconds' worth at once, of which ten are free.
  expect(throttleTimeMs).toBeGreaterThan(1000);
  expect(throttleTimeMs).toBeLessThan(1200);
  const askedMs = rig.host.clock.monotonicMs();
  await write(rig);
  expect(rig.host.clock.monotonicMs() - askedMs).toBeGreaterThanOrEqual(throttleTimeMs - 1);
});

test("a few small batches after a pause are no reason to wait", async () => {
  const rig = await limited({ producer_byte_rate: VALUE_BYTES / 2 });
  for (let count = 0; count < 4; count++) expect((await write(rig)).throttleTimeMs).toBe(0);
});

test("clients without a quota do not notice those that pause", async () => {
  const rig = await limited({ producer_byte_rate: 1 }, [{ type: "user", name: "somebody" }]);
  expect((await write(rig)).throttleTimeMs).toBe(0);
  expect((await write(rig)).throttleTimeMs).toBe(0);
});

test("connections of one client share its quota", { tags: "slow" }, async () => {
  const rig = await limited({ consumer_byte_rate: VALUE_BYTES / 10 });
  const read = async (client: KafkaClient): Promise<number> => {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }];
    const limits = { maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, rackId: "" };
    return (await client.ask(fetch, 11, { ...limits, topics: [{ topic: "orders", partitions }], forgottenTopicsData: [] })).throttleTimeMs;
  };
  expect(await read(rig.kafkaClient)).toBeLessThan(100);
  expect(await read(await KafkaClient.connect(rig))).toBeGreaterThan(900);
});

test(
  "a client that exceeds controller_mutation_rate gets THROTTLING_QUOTA_EXCEEDED and a throttle time on its other connections",
  { tags: "slow" },
  async () => {
    const rig = await limited({ controller_mutation_rate: 1 });
    const create = async (client: KafkaClient, name: string) => {
      const topics = [{ name, numPartitions: 15, replicationFactor: 1, assignments: [], configs: [] }];
      return client.ask(createTopics, 7, { topics, timeoutMs: 5000, validateOnly: false });
    };
    expect((await create(rig.kafkaClient, "first")).topics[0]?.errorCode).toBe(0);
    const refused = await create(await KafkaClient.connect(rig), "second");
    expect(refused.topics[0]).toMatchObject({ errorCode: errors.THROTTLING_QUOTA_EXCEEDED.code });
    expect(refused.throttleTimeMs).toBeGreaterThan(0);
  },
);

test("an address that connects too often waits for the answer to its first request", async () => {
  const rig = await limited({ connection_creation_rate: 1 }, [{ type: "ip", name: undefined }]);
  const versions = { clientSoftwareName: "test", clientSoftwareVersion: "1" };
  const answeredMs: number[] = [];
  for (let count = 0; count < 12; count++) {
    await (await KafkaClient.connect(rig)).ask(kafka.apis.apiVersions, 3, versions);
    answeredMs.push(rig.host.clock.monotonicMs());
  }
  expect((answeredMs[11] ?? 0) - (answeredMs[0] ?? 0)).toBeGreaterThan(900);
});

test("DescribeClientQuotas matches a part of an entity, unless the filter is strict", async () => {
  const rig = await limited({ consumer_byte_rate: 1000.5 }, [
    { type: "user", name: "alice" },
    { type: "client-id", name: undefined },
  ]);
  const find = async (components: { entityType: string; matchType: number; match: string | null }[], strict: boolean) =>
    (await rig.kafkaClient.ask(describeClientQuotas, 1, { components, strict })).entries;
  const alice = { entityType: "user", matchType: 0, match: "alice" };
  const found = [
    {
      entity: [
        { entityType: "user", entityName: "alice" },
        { entityType: "client-id", entityName: null },
      ],
      values: [{ key: "consumer_byte_rate", value: 1000.5 }],
    },
  ];
  expect(await find([], false)).toMatchObject(found);
  expect(await find([alice], false)).toMatchObject(found);
  expect(await find([alice], true)).toEqual([]);
  expect(await find([alice, { entityType: "client-id", matchType: 1, match: null }], true)).toMatchObject(found);
  expect(await find([{ ...alice, match: "bob" }], false)).toEqual([]);
});
