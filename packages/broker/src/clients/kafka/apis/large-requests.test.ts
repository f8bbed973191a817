import { errors, kafka } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { recordingLogger, requestFrame, Wire, withSize } from "../wire.test.kit.ts";
import { kafkaRig } from "./kafka-client.test.kit.ts";

const { alterPartitionReassignments, describeProducers, electLeaders, initProducerId, metadata } = kafka.apis;

const many = Array.from({ length: 100_000 }, (_, index) => index);
const unknown = errors.UNKNOWN_TOPIC_OR_PARTITION.code;

describe("an unknown topic with a long name and a hundred thousand partitions does not repeat the name in every error", () => {
  const name = "x".repeat(32_000);

  test("by DescribeProducers", { tags: "slow" }, async () => {
    const rig = await kafkaRig();
    const { topics } = await rig.kafkaClient.ask(describeProducers, 0, { topics: [{ name, partitionIndexes: many }] });
    const partitions = topics[0]?.partitions ?? [];
    expect(partitions[0]?.errorMessage).toContain(name);
    expect(partitions.every(({ errorCode }) => errorCode === unknown)).toBe(true);
    expect(textsOf(partitions)).toBeLessThanOrEqual(1 << 20);
  });

  test("by ElectLeaders", { tags: "slow" }, async () => {
    const rig = await kafkaRig();
    const asked = { electionType: 0, topicPartitions: [{ topic: name, partitions: many }], timeoutMs: 1000 };
    const { replicaElectionResults } = await rig.kafkaClient.ask(electLeaders, 2, asked);
    expect(replicaElectionResults[0]?.partitionResult).toHaveLength(many.length);
    expect(textsOf(replicaElectionResults[0]?.partitionResult ?? [])).toBeLessThanOrEqual(1 << 20);
  });

  test("by AlterPartitionReassignments", { tags: "slow" }, async () => {
    const rig = await kafkaRig();
    const partitions = many.map((partitionIndex) => ({ partitionIndex, replicas: [1] }));
    const { responses } = await rig.kafkaClient.ask(alterPartitionReassignments, 0, { timeoutMs: 1000, topics: [{ name, partitions }] });
    expect(responses[0]?.partitions).toHaveLength(many.length);
    expect(textsOf(responses[0]?.partitions ?? [])).toBeLessThanOrEqual(1 << 20);
  });
});

test("a reassignment to very many brokers is refused at once, and each partition is decided about once", { tags: "slow" }, async () => {
  const rig = await kafkaRig();
  const replicas = Array.from({ length: 200_000 }, (_, at) => at % 199_999);
  const partitions = [
    { partitionIndex: 0, replicas },
    { partitionIndex: 0, replicas: [1] },
  ];
  const topics = [{ name: "orders", partitions }];
  const { responses } = await rig.kafkaClient.ask(alterPartitionReassignments, 0, { timeoutMs: 1000, topics });
  expect(responses[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual([
    errors.INVALID_REPLICA_ASSIGNMENT.code,
    errors.INVALID_REQUEST.code,
  ]);
});

test("a request without records may have 16 MiB", { tags: "slow" }, async () => {
  const rig = await kafkaRig();
  const empty = {
    topics: [],
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  };
  const frame = requestFrame(metadata, 8, empty, 1);
  const padded = (bytes: number): Buffer => withSize(Buffer.concat([frame, Buffer.alloc(bytes - frame.length)]));
  const [atLimit, beyond] = [await Wire.open(rig), await Wire.open(rig)];
  await atLimit.send(padded(16 << 20));
  await beyond.send(padded((16 << 20) + 1));
  await rig.host.clock.advance(100);
  expect([atLimit.ended, beyond.ended]).toEqual([false, true]);
});

test("transactional producers that try again and again get a line a second, of a bounded length", { tags: "slow" }, async () => {
  const { logger, logged } = recordingLogger();
  const rig = await kafkaRig({ logger });
  for (let i = 0; i < 5; i++)
    await rig.kafkaClient.ask(initProducerId, 4, { transactionalId: "t".repeat(100_000), transactionTimeoutMs: 1000 });
  expect(logged).toHaveLength(1);
  expect(logged[0]?.length).toBeLessThan(1100);
});

function textsOf(rows: readonly { readonly errorMessage?: string | null }[]): number {
  return rows.reduce((sum, { errorMessage }) => sum + (errorMessage?.length ?? 0), 0);
}
