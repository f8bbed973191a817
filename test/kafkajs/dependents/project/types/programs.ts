// Only compiled, never run.
import { connect } from "node:tls";
import kafkajs, {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  AssignerProtocol,
  CompressionCodecs,
  CompressionTypes,
  ConfigResourceTypes,
  Kafka,
  KafkaJSError,
  KafkaJSNonRetriableError,
  KafkaJSNumberOfRetriesExceeded,
  KafkaJSProtocolError,
  logLevel,
  Partitioners,
  ResourcePatternTypes,
} from "kafkajs";
import type {
  Admin,
  Consumer,
  ConsumerCrashEvent,
  ConsumerEvents,
  EachBatchPayload,
  EachMessagePayload,
  ICustomPartitioner,
  InstrumentationEvent,
  ITopicConfig,
  KafkaConfig,
  logCreator,
  Mechanism,
  PartitionAssigner,
  Producer,
  RecordMetadata,
  SASLOptions,
  ValueOf,
} from "kafkajs";
import type { Message } from "kafkajs/types";

const levels: Record<logLevel, string> = {
  [logLevel.NOTHING]: "",
  [logLevel.ERROR]: "e",
  [logLevel.WARN]: "w",
  [logLevel.INFO]: "i",
  [logLevel.DEBUG]: "d",
};
const toConsole: logCreator =
  () =>
  ({ level, log: { message, ...fields } }) =>
    console.log(levels[level], message, fields.broker);

export function configOf(mechanism: "plain" | "scram-sha-512", custom?: Mechanism): KafkaConfig {
  const sasl: SASLOptions = { mechanism, username: "ann", password: "secret" };
  return {
    brokers: async () => ["broker:9092"],
    ssl: { rejectUnauthorized: true },
    sasl: custom ?? sasl,
    socketFactory: ({ host, port, ssl, onConnect }) => connect({ host, port, ...ssl }, onConnect),
    logLevel: Number(process.env.LOG_LEVEL),
    logCreator: toConsole,
    connectionTimeout: 3000,
    retry: { retries: 8, restartOnFailure: async (error) => error.name !== "Fatal" },
  };
}

const kafka: Kafka = new kafkajs.Kafka(configOf("plain"));
CompressionCodecs[CompressionTypes.Snappy] = () => ({});
const byTenant: ICustomPartitioner = () => (input) =>
  input.message.key ? Partitioners.LegacyPartitioner()(input) : input.partitionMetadata[0].partitionId;

export async function produce(messages: Message[]): Promise<RecordMetadata[]> {
  const producer = kafka.producer({ createPartitioner: byTenant, transactionalId: "shop", maxInFlightRequests: 1 });
  producer.on("producer.network.request", ({ payload }) => payload.duration.toFixed());
  const transaction = await producer.transaction();
  await transaction.sendOffsets({ consumerGroupId: "shop", topics: [{ topic: "orders", partitions: [{ partition: 0, offset: "1" }] }] });
  await transaction.commit();
  // @ts-expect-error This would compile if the types were lost.
  await producer.send({ topic: "orders", messages: [{ value: 1 }] });
  return producer.sendBatch({ acks: -1, compression: CompressionTypes.GZIP, topicMessages: [{ topic: "orders", messages }] });
}

const allToFirst: PartitionAssigner = ({ cluster }) => ({
  name: "AllToFirst",
  version: 1,
  protocol({ topics }) {
    return { name: this.name, metadata: AssignerProtocol.MemberMetadata.encode({ version: 1, topics, userData: Buffer.alloc(0) }) };
  },
  async assign({ members: [{ memberId }], topics: [topic] }) {
    const assignment = { [topic]: cluster.findTopicPartitionMetadata(topic).map(({ partitionId }) => partitionId) };
    return [
      { memberId, memberAssignment: AssignerProtocol.MemberAssignment.encode({ version: 1, assignment, userData: Buffer.alloc(0) }) },
    ];
  },
});

export async function consume(name: ValueOf<ConsumerEvents>, onCrash: (event: ConsumerCrashEvent) => void): Promise<Consumer> {
  const consumer = kafka.consumer({ groupId: "shop", partitionAssigners: [allToFirst] });
  consumer.on(consumer.events.CRASH, onCrash);
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => payload.memberAssignment.orders.length);
  // @ts-expect-error Each event has its own payload.
  consumer.on(consumer.events.HEARTBEAT, ({ payload }) => payload.memberAssignment);
  consumer.on(name, ({ payload }) => payload.groupId);
  for (const each of Object.values(consumer.events)) consumer.on(each, (event: InstrumentationEvent<unknown>) => event.type);
  await consumer.subscribe({ topics: ["orders", /^shop\./] });
  await consumer.run({
    async eachBatch({ batch, resolveOffset, commitOffsetsIfNecessary, uncommittedOffsets, pause }: EachBatchPayload) {
      for (const { offset, headers } of batch.messages) if (headers?.source?.toString()) resolveOffset(offset);
      await commitOffsetsIfNecessary(uncommittedOffsets());
      setTimeout(pause(), 1000);
    },
  });
  consumer.resume(consumer.paused());
  return consumer;
}

export async function administer(topics: ITopicConfig[], admin: Admin = kafka.admin()): Promise<string[]> {
  await admin.createTopics({ topics, waitForLeaders: true });
  await admin.setOffsets({ groupId: "shop", topic: "orders", partitions: await admin.fetchTopicOffsetsByTimestamp("orders", 0) });
  const resource = { resourceType: AclResourceTypes.TOPIC, resourceName: "orders", resourcePatternType: ResourcePatternTypes.LITERAL };
  const access = { principal: "User:ann", host: "*", operation: AclOperationTypes.READ, permissionType: AclPermissionTypes.ALLOW };
  await admin.createAcls({ acl: [{ ...resource, ...access }] });
  const { resources } = await admin.describeConfigs({
    includeSynonyms: false,
    resources: [{ type: ConfigResourceTypes.TOPIC, name: "orders" }],
  });
  return resources[0].configEntries.map(({ configValue }) => configValue);
}

export class PoisonMessage extends KafkaJSNonRetriableError {
  constructor(readonly offset: string) {
    super(`Cannot parse the message at ${offset}`);
  }
}

export function explain(error: unknown): string | undefined {
  if (error instanceof KafkaJSProtocolError) return `${error.type} ${error.code}`;
  if (error instanceof KafkaJSNumberOfRetriesExceeded) return `${error.retryCount} ${error.cause?.message}`;
  throw new KafkaJSError(error as Error, { retriable: false });
}

// What the tests of a service build.
export const payload: EachMessagePayload = {
  topic: "orders",
  partition: 0,
  message: { key: null, value: Buffer.from("tea"), timestamp: "0", attributes: 0, offset: "0", size: 3 },
  heartbeat: async () => {},
  pause: () => () => {},
};
export const failures = [new kafkajs.KafkaJSBrokerNotFound(), new kafkajs.KafkaJSSASLAuthenticationError()];
export const fakeProducer: Partial<Producer> = {
  send: async () => [{ topicName: "orders", partition: 0, errorCode: 0 }],
  on: () => () => {},
};
export const fakeKafka: Kafka = {
  producer: () => fakeProducer as Producer,
  consumer: kafka.consumer,
  admin: kafka.admin,
  logger: kafka.logger,
};

declare module "kafkajs" {
  interface ConsumerConfig {
    team?: string;
  }
}
kafka.consumer({ groupId: "shop", team: "billing" });
