import type { Settings } from "@ottla/node";
import { encodeBatchSync, type ErrorName, errorName, kafka } from "@ottla/protocol";
import { TransactionsV1Connection } from "@ottla/testbed";
import { expect, test, vi } from "vitest";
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
    disconnect: (): void => connection.close(),
    async send(value: string, version = 7): Promise<ErrorName> {
      const records = encodeBatchSync([{ key: null, value: Buffer.from(value), timestamp: clock.wallMs() }]);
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

test("batches in flight keep their order while the leader moves away, on, and back", slow, async () => {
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
  expect(new Set(await at.clock.run(Promise.all(results)))).toEqual(new Set(["NONE"]));
  // A batch that was waiting for its commit may be stored twice, as after a retry.
  expect([...new Set(await at.stored())]).toEqual(results.map((_, index) => String(index)));
});

test("a forwarded batch counts once among the topic's clients, for the client that sent it", slow, async () => {
  await using at = await start();
  await at.clock.run(at.moveTo(2, 3));
  expect(await at.clock.run(at.send("a"))).toBe("NONE");
  const { clients } = await at.clock.run(at.admin.describeTopicClients(place.topic));
  expect(clients).toMatchObject([{ role: "writer", clientId: "shop", recordsPerSecond: 1 }]);
});

test("a broker whose disk hangs forwards the batch that it was writing, once it is demoted", slow, async () => {
  await using at = await start();
  at.host(1).disk.hang();
  const results = [await at.clock.run(at.send("first")), await at.clock.run(at.send("second"))];
  at.host(1).disk.resume();
  expect(results).toEqual(["NONE", "NONE"]);
  expect([...new Set(await at.stored())]).toEqual(["first", "second"]);
});

test("a broker keeps its disk from blocking the event loop for as long as a producer that may be kafkajs is connected", slow, async () => {
  await using at = await start();
  let holds = 0;
  vi.spyOn(at.host(1).disk, "avoidBlocking").mockImplementation(() => {
    holds++;
    return { [Symbol.dispose]: () => void holds-- };
  });
  await at.clock.run(at.send("another client", 8));
  expect(holds).toBe(0);
  for (const value of ["first", "second"]) await at.clock.run(at.send(value));
  await at.clock.advance(10_000);
  expect(holds).toBe(1);
  at.disconnect();
  await at.clock.advance(100);
  expect(holds).toBe(0);
});

test("a client that never refreshes its metadata is sent to the new leader after six minutes", slow, async () => {
  await using at = await start();
  await at.clock.run(at.moveTo(2, 3));
  expect(await at.clock.run(at.send("first"))).toBe("NONE");
  await at.clock.advance(310_000);
  expect(await at.clock.run(at.send("second"))).toBe("NONE");
  await at.clock.advance(60_000);
  expect(await at.clock.run(at.send("late"))).toBe("NOT_LEADER_OR_FOLLOWER");
  expect(await at.stored()).toEqual(["first", "second"]);
});

test("a client that cannot be kafkajs is sent to the new leader at once", slow, async () => {
  await using at = await start();
  await at.clock.run(at.moveTo(2, 3, 1));
  expect(await at.clock.run(at.send("newer version", 8))).toBe("NOT_LEADER_OR_FOLLOWER");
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
