import { kafka } from "@ottla/protocol";
import { TransactionsV1Connection } from "@ottla/testbed";
import { expect, test } from "vitest";
import { cluster } from "./three-nodes.test.kit.ts";

const slow = { tags: "slow" } as const;
const { apis } = kafka;
const MAX_WAIT_MS = 5_000;

/** Connects as kafkajs to its entry broker. The empty topic `near` is only on that broker, and `far` only on another. */
async function start() {
  const nodes = await cluster({});
  const { clock, ottla, program } = nodes;
  const options = { maxFrameBytes: 1 << 20, signal: new AbortController().signal };
  const connect = async (nodeId: number): Promise<TransactionsV1Connection> =>
    new TransactionsV1Connection(await clock.run(program.network.dialFramed({ host: `node-${nodeId}`, port: 9092 }, options)), "shop");
  await clock.run(ottla.admin().createTopic({ name: "any", partitions: 1 }));
  await clock.advance(1_000);
  const { topics } = await clock.run((await connect(1)).request(apis.metadata, 6, { topics: [{ name: "any" }] }));
  const entry = topics[0]?.partitions[0]?.leaderId as number;
  await clock.run(ottla.admin().createTopic({ name: "near", assignments: [[entry]] }));
  await clock.run(ottla.admin().createTopic({ name: "far", assignments: [[(entry % 3) + 1]] }));
  await clock.advance(1_000);
  return { ...nodes, connect: () => connect(entry) };
}

/** @returns the error code of the topic's only partition */
async function fetch(connection: TransactionsV1Connection, topic: string, minBytes: number): Promise<number | undefined> {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1024 }] }];
  const { responses } = await connection.request(apis.fetch, 11, { maxWaitMs: MAX_WAIT_MS, minBytes, topics });
  return responses[0]?.partitions[0]?.errorCode;
}

test.for(["near", "far"])("an entry broker answers a fetch with minBytes 0 without waiting for records (%s)", slow, async (topic) => {
  await using at = await start();
  const connection = await at.connect();
  const beganMs = at.clock.monotonicMs();
  expect(await at.clock.run(fetch(connection, topic, 0))).toBe(0);
  expect(at.clock.monotonicMs() - beganMs).toBeLessThan(MAX_WAIT_MS / 2);
});

test("an entry broker keeps serving after a consumer has disconnected while its fetch waited at another broker", slow, async () => {
  await using at = await start();
  const leaving = await at.connect();
  const abandoned = fetch(leaving, "far", 1).catch(() => "closed");
  await at.clock.advance(1_000);
  leaving.close();
  expect(await at.clock.run(abandoned)).toBe("closed");
  expect(await at.clock.run(fetch(await at.connect(), "far", 1))).toBe(0);
});
