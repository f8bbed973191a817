import type { Settings } from "@ottla/node";
import { encodeBatchSync, type ErrorName, errorName, kafka, setLeaderEpoch } from "@ottla/protocol";
import { TransactionsV1Connection } from "@ottla/testbed";
import { expect, test, vi } from "vitest";
import { kafkajsBatch } from "./kafkajs-batch.test.kit.ts";
import { cluster } from "./three-nodes.test.kit.ts";

const slow = { tags: "slow" } as const;
const place = { topic: "orders", partition: 0 };
const { apis } = kafka;

/** A partition that node 1 leads, and a connection to that node on which a client sends without waiting, and never retries. */
async function start(settings: Settings = {}) {
  const nodes = await cluster(settings);
  const { clock, ottla, program } = nodes;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: place.topic, assignments: [[1, 2, 3]] }));
  const options = { maxFrameBytes: 1 << 20, signal: new AbortController().signal };
  const dial = () => clock.run(program.network.dialFramed({ host: "node-1", port: 9092 }, options));
  const connection = await dial();
  const responses = connection.frames[Symbol.asyncIterator]();
  let lastResponse: Promise<unknown> = Promise.resolve();
  async function ask<Written, Read>(api: kafka.Api<unknown, never, Written, Read>, version: number, request: Written): Promise<Read> {
    void connection.send(kafka.encodeRequest(api, version, { correlationId: 1, clientId: "shop", unknownTags: [] }, request));
    const response = lastResponse.then(() => responses.next());
    lastResponse = response;
    return kafka.decodeResponse(api, version, (await response).value as Uint8Array).body;
  }
  return {
    ...nodes,
    admin,
    ask,
    dial,
    async send(value: string, version = 7, records = kafkajsBatch(value, clock.wallMs())): Promise<ErrorName> {
      const topicData = [{ name: place.topic, partitionData: [{ index: 0, records }] }];
      const response = await ask(apis.produce, version, { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData });
      return errorName(response.responses[0]?.partitionResponses[0]?.errorCode ?? -1);
    },
    async moveTo(...replicas: number[]): Promise<void> {
      await admin.reassignPartitions([{ ...place, replicas }]);
      await admin.electLeaders([place]);
    },
    async stored(): Promise<string[]> {
      const values: string[] = [];
      const consumer = ottla.consumer({ group: "check", topics: [place.topic], offsetReset: "earliest", until: "end" });
      await clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
      return values;
    },
  };
}

test("batches in flight keep their order, and none is stored twice, while the leader moves away, on, and back", slow, async () => {
  await using at = await start();
  at.slow(5);
  const results: Promise<ErrorName>[] = [];
  for (const replicas of [
    [2, 3, 1],
    [3, 1, 2],
    [1, 2, 3],
  ]) {
    const moved = at.moveTo(...replicas);
    for (let count = 0; count < 60; count++, await at.clock.advance(2)) results.push(at.send(String(results.length)));
    await at.clock.run(moved);
  }
  const errors = await at.clock.run(Promise.all(results));
  const stored = (await at.stored()).map(Number);
  expect(stored).toEqual([...new Set(stored)].toSorted((one, other) => one - other));
  // As on Kafka, a batch that was waiting for its commit when the leader moved has an error, and may be stored.
  expect(stored).toEqual(expect.arrayContaining([...errors.keys().filter((index) => errors[index] === "NONE")]));
  expect(errors.filter((error) => error === "NONE").length).toBeGreaterThan(errors.length / 2);
});

test.for([
  { kind: "a batch without idempotence gets an error", producer: {}, error: "NOT_LEADER_OR_FOLLOWER" },
  { kind: "an idempotent batch goes to the next leader", producer: { producerId: 7, baseSequence: 0 }, error: "NONE" },
])("if the leader dies before its response arrives, $kind, and is stored once", slow, async ({ producer, error }) => {
  await using at = await start();
  await at.clock.run(at.moveTo(2, 3, 1));
  await at.clock.run(at.send("first"));
  at.host(2).network.setFault({ stalled: true }, "node-1");
  const result = at.send("", 7, kafkajsBatch("second", at.clock.wallMs(), producer));
  await at.clock.advance(100);
  at.kill(2);
  at.host(2).network.setFault({}, "node-1");
  expect(await at.clock.run(result)).toBe(error);
  expect(await at.stored()).toEqual(["first", "second"]);
});

test("a broker that has stood still does not forward the requests that have piled up, and later forwards again", slow, async () => {
  await using at = await start();
  await at.clock.run(at.moveTo(2, 3));
  // For a process that stands still, the time jumps and no timer runs meanwhile.
  const nowMs = at.clock.monotonicMs.bind(at.clock);
  vi.spyOn(at.host(1).clock, "monotonicMs").mockImplementation(() => nowMs() + 45_000);
  expect(await at.clock.run(at.send("given up"))).toBe("NOT_LEADER_OR_FOLLOWER");
  await at.clock.advance(10_000);
  expect(await at.clock.run(at.send("after"))).toBe("NONE");
  expect(await at.stored()).toEqual(["after"]);
});

test("idempotent batches in flight are all stored once and in order while the leader moves away and back", slow, async () => {
  await using at = await start();
  at.slow(5);
  const results: Promise<ErrorName>[] = [];
  const next = (baseSequence: number): Uint8Array => kafkajsBatch(String(baseSequence), at.clock.wallMs(), { producerId: 7, baseSequence });
  for (const leader of [2, 1]) {
    const moved = at.moveTo(leader, 3 - leader, 3);
    for (let count = 0; count < 40; count++, await at.clock.advance(5)) results.push(at.send("", 7, next(results.length)));
    await at.clock.run(moved);
  }
  expect(new Set(await at.clock.run(Promise.all(results)))).toEqual(new Set(["NONE"]));
  expect(await at.stored()).toEqual(results.map((_, index) => String(index)));
});

test("a forwarded batch counts once among the topic's clients, for the client that sent it", slow, async () => {
  await using at = await start();
  await at.clock.run(at.moveTo(2, 3));
  expect(await at.clock.run(at.send("a"))).toBe("NONE");
  const { clients } = await at.clock.run(at.admin.describeTopicClients(place.topic));
  expect(clients).toMatchObject([{ role: "writer", clientId: "shop", recordsPerSecond: 1 }]);
});

test("a broker whose disk hangs fails the batch that it was writing once it is demoted, and forwards the next", slow, async () => {
  await using at = await start();
  at.host(1).disk.hang();
  const results = [await at.clock.run(at.send("first")), await at.clock.run(at.send("second"))];
  at.host(1).disk.resume();
  expect(results).toEqual(["NOT_LEADER_OR_FOLLOWER", "NONE"]);
  expect((await at.stored()).filter((value) => value !== "first")).toEqual(["second"]);
});

test("with kafkajs.entry.broker.enable=false, kafkajs sees the real leaders and no batch is forwarded", slow, async () => {
  await using at = await start({ "kafkajs.entry.broker.enable": false });
  await at.clock.run(at.admin.createTopic({ name: "spread", assignments: [[1], [2], [3]] }));
  await at.clock.run(at.moveTo(2, 3, 1));
  const { topics } = await at.clock.run(at.ask(apis.metadata, 6, { topics: [{ name: "spread" }], allowAutoTopicCreation: true }));
  expect(topics[0]?.partitions.map(({ leaderId }) => leaderId)).toEqual([1, 2, 3]);
  expect(await at.clock.run(at.send("a"))).toBe("NOT_LEADER_OR_FOLLOWER");
});

test("a client that cannot be kafkajs is sent to the new leader at once", slow, async () => {
  await using at = await start();
  await at.clock.run(at.moveTo(2, 3, 1));
  expect(await at.clock.run(at.send("newer version", 8))).toBe("NOT_LEADER_OR_FOLLOWER");
  const ofJava = encodeBatchSync([{ key: null, value: Buffer.from("order"), timestamp: at.clock.wallMs() }]);
  expect(await at.clock.run(at.send("", 7, ofJava))).toBe("NOT_LEADER_OR_FOLLOWER");
  const ofKafkaPython = ofJava.slice();
  setLeaderEpoch(ofKafkaPython, 0);
  expect(await at.clock.run(at.send("", 7, ofKafkaPython))).toBe("NOT_LEADER_OR_FOLLOWER");
  await at.clock.run(at.ask(apis.apiVersions, 3, { clientSoftwareName: "librdkafka", clientSoftwareVersion: "1.9.2" }));
  expect(await at.clock.run(at.send("named"))).toBe("NOT_LEADER_OR_FOLLOWER");
});

test("a batch for which no leader can be reached gets its error", slow, async () => {
  await using at = await start();
  await at.clock.run(at.moveTo(2));
  at.kill(2);
  expect(await at.clock.run(at.send("nowhere"))).toBe("NOT_LEADER_OR_FOLLOWER");
});

test("a batch is not forwarded for a client that may not write", slow, async () => {
  await using at = await start({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": true });
  await at.clock.run(at.moveTo(2, 3, 1));
  await at.clock.run(
    at.admin.createAcls([{ principal: "User:*", resourceType: "topic", resource: place.topic, operation: "read" }], { force: true }),
  );
  await at.clock.advance(100);
  expect(await at.clock.run(at.send("denied"))).toBe("TOPIC_AUTHORIZATION_FAILED");
  expect(await at.stored()).toEqual([]);
});

test("a forwarded batch that arrives after the end of its transaction begins no new one", slow, async () => {
  await using at = await start();
  await at.clock.run(at.moveTo(2, 3, 1));
  const connection = new TransactionsV1Connection(await at.dial());
  const producer = await at.clock.run(connection.initProducerId("shop", 60_000));
  const produce = (sequence: number): Promise<ErrorName> =>
    at.clock.run(connection.produce(producer, place, { value: "order", sequence, timestamp: at.clock.wallMs() }));
  expect(await at.clock.run(connection.addPartition(producer, place))).toBe("NONE");
  expect(await produce(0)).toBe("NONE");
  expect(await at.clock.run(connection.end(producer, "abort"))).toBe("NONE");
  await at.clock.advance(1000);
  expect(await produce(1)).toBe("INVALID_TXN_STATE");
});
