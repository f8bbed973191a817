import { randomUUID } from "node:crypto";
import { createRequire } from "node:module";
import type {
  Admin,
  CompressionTypes as CompressionType,
  ConfigResourceTypes as ConfigResourceType,
  IHeaders,
  Kafka as KafkaClient,
  KafkaMessage,
  Message,
  Producer,
} from "kafkajs";
import { nodeHost } from "@ottla/host";
import type { Client, Place, Session } from "../client.ts";
import { plainKinds } from "../members/kinds.ts";
import type { Codec, Sent, Stored } from "../record.ts";

// Not all that this CommonJS module exports is found by name when it is imported.
const { CompressionCodecs, CompressionTypes, ConfigResourceTypes, Kafka, logLevel } = createRequire(import.meta.url)(
  "kafkajs",
) as typeof import("kafkajs");
const perBatch = 100;

const { version } = createRequire(import.meta.url)("kafkajs/package.json") as { version: string };

export const kafkajs: Client = {
  name: "kafkajs",
  version: `kafkajs ${version}, with plugins for snappy, lz4 and zstd`,
  whyNot: () => null,
  open,
  member: plainKinds.kafkajs,
  missing: {
    "open-transactions": "kafkajs has no such call",
    "delete-group-offsets": "kafkajs has no such call",
    "max-timestamp": "kafkajs has no such call",
    "log-dirs": "kafkajs has no such call",
    "api-versions": "it asks with every connection and shows nobody",
    quorum: "kafkajs has no such call",
    "reassign-throttled": "kafkajs changes no settings of brokers one by one",
    elect: "kafkajs has no such call",
    verifiable: "a tool of Kafka's own",
    "verifiable-failover": "a tool of Kafka's own",
    performance: "a tool of Kafka's own",
  },
};

const kinds = {
  none: CompressionTypes.None,
  gzip: CompressionTypes.GZIP,
  snappy: CompressionTypes.Snappy,
  lz4: CompressionTypes.LZ4,
  zstd: CompressionTypes.ZSTD,
} as const satisfies Readonly<Record<Codec, CompressionType>>;

async function open(bootstrap: string): Promise<Session> {
  const { codecs } = nodeHost();
  for (const name of ["snappy", "lz4", "zstd"] as const)
    CompressionCodecs[kinds[name]] = () => ({
      compress: async ({ buffer }: { readonly buffer: Buffer }) => Buffer.from(await codecs.compress(name, buffer)),
      decompress: async (data: Buffer) => Buffer.from(await codecs.decompress(name, data, 2 ** 24)),
    });
  const kafka = new Kafka({
    brokers: bootstrap.split(","),
    clientId: "compat",
    logLevel: logLevel.NOTHING,
    retry: { retries: 100, initialRetryTime: 50, maxRetryTime: 500 },
  });
  const admin = kafka.admin();
  await admin.connect();
  const offsetAt: Session["offsetAt"] = async ({ topic, partition }, at) => {
    const found =
      typeof at === "object"
        ? (await admin.fetchTopicOffsetsByTimestamp(topic, at.timeMs)).find((one) => one.partition === partition)?.offset
        : (await admin.fetchTopicOffsets(topic)).find((one) => one.partition === partition)?.[at === "earliest" ? "low" : "high"];
    if (found === undefined) throw new Error(`No offset for partition ${partition} of ${topic}`);
    return Number(found);
  };
  return {
    async produce({ topic, partition }, records, { codec = "none", idempotent = false }) {
      const producer = kafka.producer({ idempotent, maxInFlightRequests: 1 });
      await producer.connect();
      const send = (messages: readonly Message[]): Promise<unknown> =>
        producer.send({ topic, acks: -1, compression: kinds[codec], messages: [...messages] });
      let pending: Message[] = [];
      for await (const record of records) {
        pending.push(message(record, partition));
        if (pending.length === perBatch) await send(pending.splice(0));
      }
      if (pending.length > 0) await send(pending);
      pending = [];
      await producer.disconnect();
    },
    async read(place, at, count) {
      const offset = "offset" in at ? at.offset : await offsetAt(place, at);
      return readAsMember(kafka, `compat-${randomUUID()}`, place, count, { offset });
    },
    readOn: (place, group, count) => readAsMember(kafka, group, place, count),
    async transact(transactionalId, { topic, partition }, transactions) {
      const producer = await transactional(kafka, transactionalId);
      for (const { records, end } of transactions) {
        const transaction = await producer.transaction();
        await transaction.send({ topic, messages: records.map((record) => message(record, partition)) });
        await (end === "commit" ? transaction.commit() : transaction.abort());
      }
      await producer.disconnect();
    },
    async copy({ transactionalId, group, from, to, count, end }) {
      const producer = await transactional(kafka, transactionalId);
      await readAsMember(kafka, group, from, count, {
        async finish(records, offset) {
          const transaction = await producer.transaction();
          await transaction.send({ topic: to.topic, messages: records.map((record) => message(record, to.partition)) });
          const topics = [{ topic: from.topic, partitions: [{ partition: from.partition, offset }] }];
          await transaction.sendOffsets({ consumerGroupId: group, topics });
          await (end === "commit" ? transaction.commit() : transaction.abort());
        },
      });
      await producer.disconnect();
    },
    async takenOver(transactionalId, to, old, next) {
      const [first, second] = [await transactional(kafka, transactionalId), await transactional(kafka, transactionalId)];
      const send = async (producer: Producer, record: Sent) => {
        const transaction = await producer.transaction();
        await transaction.send({ topic: to.topic, messages: [message(record, to.partition)] });
        return transaction;
      };
      const transaction = await send(first, old);
      await (await send(second, next)).commit();
      const error = await transaction.commit().then(() => "nothing", String);
      await Promise.all([first.disconnect(), second.disconnect()]);
      return error;
    },
    async groupOffset(groupId, { topic, partition }) {
      const [found] = await admin.fetchOffsets({ groupId, topics: [topic] });
      return Number(found?.partitions.find((one) => one.partition === partition)?.offset ?? -1);
    },
    setGroupOffset: (groupId, { topic, partition }, offset) =>
      admin.setOffsets({ groupId, topic, partitions: [{ partition, offset: String(offset) }] }),
    rewindGroup: (groupId, { topic }) => admin.resetOffsets({ groupId, topic, earliest: true }),
    async createTopic(topic, numPartitions, configs) {
      const configEntries = Object.entries(configs).map(([name, value]) => ({ name, value }));
      const made = await admin.createTopics({ waitForLeaders: false, topics: [{ topic, numPartitions, configEntries }] });
      if (!made) throw new Error(`kafkajs says that ${topic} already exists`);
    },
    listTopics: () => admin.listTopics(),
    async describeTopic(topic) {
      const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
      const partitions = (topics[0]?.partitions ?? []).toSorted((a, b) => a.partitionId - b.partitionId);
      return { partitions: partitions.map(({ leader, replicas, isr }) => ({ leader, replicas, inSync: isr })) };
    },
    deleteTopic: (topic) => admin.deleteTopics({ topics: [topic] }),
    async addPartitions(topic, count) {
      await admin.createPartitions({ topicPartitions: [{ topic, count }] });
    },
    topicConfigs: (topic) => configs(admin, ConfigResourceTypes.TOPIC, topic),
    brokerConfigs: (nodeId) => configs(admin, ConfigResourceTypes.BROKER, String(nodeId)),
    async setTopicConfig(topic, name, value) {
      await admin.alterConfigs({
        validateOnly: false,
        resources: [{ type: ConfigResourceTypes.TOPIC, name: topic, configEntries: [{ name, value }] }],
      });
    },
    offsetAt,
    async deleteRecords({ topic, partition }, before) {
      // It finds the leader in what it knows of the topic, and this makes it know the topic.
      await admin.fetchTopicOffsets(topic);
      await admin.deleteTopicRecords({ topic, partitions: [{ partition, offset: String(before) }] });
      const offsets = await admin.fetchTopicOffsets(topic);
      return Number(offsets.find((one) => one.partition === partition)?.low);
    },
    async cluster() {
      const { brokers, clusterId } = await admin.describeCluster();
      return { nodeIds: brokers.map(({ nodeId }) => nodeId), clusterId };
    },
    listGroups: async () => (await admin.listGroups()).groups.map(({ groupId }) => groupId),
    groupMembers: async (group) => (await admin.describeGroups([group])).groups[0]?.members.length ?? -1,
    async deleteGroup(group) {
      await admin.deleteGroups([group]);
    },
    async reassign({ topic, partition }, replicas) {
      await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition, replicas: [...replicas] }] }] });
    },
    [Symbol.asyncDispose]: () => admin.disconnect(),
  };
}

async function transactional(kafka: KafkaClient, transactionalId: string): Promise<Producer> {
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1, retry: { retries: 5 } });
  await producer.connect();
  return producer;
}

interface MemberWork {
  /** Where it begins, if not where the group has committed. */
  readonly offset?: number;
  /** Commits where it ended; without it, the consumer does so. */
  finish?(records: readonly Stored[], offset: string): Promise<void>;
}

/** Reads as the only member of a group. */
async function readAsMember(
  kafka: KafkaClient,
  groupId: string,
  { topic, partition }: Place,
  count: number,
  { offset, finish }: MemberWork = {},
): Promise<Stored[]> {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 500 });
  const found: Stored[] = [];
  await consumer.connect();
  try {
    await consumer.subscribe({ topic, fromBeginning: true });
    await new Promise<void>((resolve, reject) => {
      consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || reject(payload.error));
      const eachMessage = async (each: { readonly partition: number; readonly message: KafkaMessage }): Promise<void> => {
        if (each.partition !== partition || Number(each.message.offset) < (offset ?? 0) || found.length === count) return;
        if (found.push(stored(each.message)) === count) resolve();
      };
      // kafkajs rejoins its group after a failed fetch, and would continue at the committed offset.
      consumer.on(consumer.events.GROUP_JOIN, () => {
        const last = found.at(-1);
        if (last !== undefined) consumer.seek({ topic, partition, offset: String(last.offset + 1) });
      });
      consumer.run({ autoCommit: false, eachMessage }).catch(reject);
      if (offset !== undefined) consumer.seek({ topic, partition, offset: String(offset) });
    });
    const end = String((found.at(-1)?.offset ?? -1) + 1);
    if (finish) await finish(found, end);
    // kafkajs commits to the broker that it knows, for less than a second, even if that one has just been killed.
    else if (offset === undefined) await consumer.commitOffsets([{ topic, partition, offset: end }]);
    return found;
  } finally {
    await consumer.disconnect();
  }
}

function stored({ offset, key, value, headers, timestamp }: KafkaMessage): Stored {
  const text = (bytes: Buffer | null): string | null => bytes?.toString() ?? null;
  return { offset: Number(offset), key: text(key), value: text(value), headers: pairs(headers), timestampMs: Number(timestamp) };
}

function pairs(headers: IHeaders = {}): [string, string][] {
  return Object.entries(headers).flatMap(([name, values]) =>
    [values ?? []].flat().map((value): [string, string] => [name, value.toString()]),
  );
}

function message({ key, value, headers, timestampMs }: Sent, partition: number): Message {
  return {
    partition,
    key,
    value,
    headers: Object.fromEntries(headers),
    ...(timestampMs === undefined ? {} : { timestamp: String(timestampMs) }),
  };
}

async function configs(admin: Admin, type: ConfigResourceType, name: string): Promise<Record<string, string>> {
  const { resources } = await admin.describeConfigs({ includeSynonyms: true, resources: [{ type, name }] });
  return Object.fromEntries((resources[0]?.configEntries ?? []).map(({ configName, configValue }) => [configName, configValue]));
}
