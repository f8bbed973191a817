import { kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { startBroker } from "../broker.test.kit.ts";
import { batchOf } from "../partition/partition.test.kit.ts";
import { kafkaRig, produceOf } from "./kafka/apis/kafka-client.test.kit.ts";
import { recordingLogger, requestFrame, Wire, withSize } from "./kafka/wire.test.kit.ts";

const { apiVersions, metadata, fetch, produce } = kafka.apis;
const who = { clientSoftwareName: "test", clientSoftwareVersion: "1" };
const brokersOnly = {
  topics: [],
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
};

function parked(maxWaitMs: number) {
  return {
    maxWaitMs,
    minBytes: 1,
    maxBytes: 1 << 20,
    topics: [{ topic: "orders", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }],
    forgottenTopicsData: [],
    rackId: "",
  };
}

test("answers leave in the order of the requests, whichever is ready first, and later requests are carried out meanwhile", async () => {
  const rig = await kafkaRig();
  const wire = await Wire.open(rig);
  await wire.ask(fetch, 11, { ...parked(5000), minBytes: 1 << 20 }, 1);
  await wire.ask(produce, 7, produceOf([{ index: 0, records: batchOf(rig.host, { value: "x" }) }]), 2);
  await wire.ask(apiVersions, 3, who, 3);
  await wire.settled();
  expect(wire.answered).toEqual([]);
  const partition = [...rig.broker.inspect().replicas][0];
  expect(partition?.log.endOffset).toBe(1);
  await rig.host.clock.advance(5200);
  expect(wire.answered).toEqual([1, 2, 3]);
});

test("a client.id may be any bytes", async () => {
  const rig = await kafkaRig();
  const wire = await Wire.open(rig);
  const frame = requestFrame(metadata, 4, brokersOnly, 7, "caf?");
  frame[frame.indexOf("?")] = 0xe9;
  await wire.send(withSize(frame));
  expect((await wire.answer(7)).length).toBeGreaterThan(0);
  expect(wire.ended).toBe(false);
});

test("a fetch that waits does not block other connections", async () => {
  const rig = await kafkaRig();
  const [waiting, other] = [await Wire.open(rig), await Wire.open(rig)];
  await waiting.ask(fetch, 11, parked(30_000), 1);
  await other.ask(apiVersions, 3, who, 1);
  await other.settled();
  expect(other.answered).toEqual([1]);
  expect(waiting.answered).toEqual([]);
});

test(
  "a connection has five requests carried out at a time, or 256 if they produce, and the next when one is answered",
  { tags: "slow" },
  async () => {
    for (const [fetches, produces, appended] of [
      [5, 1, 1],
      [6, 1, 0],
      [1, 256, 255],
    ] as const) {
      const rig = await kafkaRig();
      const wire = await Wire.open(rig);
      const partition = [...rig.broker.inspect().replicas][0];
      // One after the other they end after 5, 10, … seconds.
      for (let i = 1; i <= fetches; i++) await wire.ask(fetch, 11, { ...parked(5000 * i), minBytes: 1 << 20 }, i);
      for (let i = 1; i <= produces; i++)
        await wire.ask(produce, 7, produceOf([{ index: 0, records: batchOf(rig.host, { value: "record" }) }], { acks: 1 }), fetches + i);
      await wire.settled();
      expect(partition?.log.endOffset).toBe(appended);
      await rig.host.clock.advance(5200);
      expect(wire.answered[0]).toBe(1);
      expect(partition?.log.endOffset).toBe(produces);
    }
  },
);

test("producers whose answers are delayed leave memory for the requests of other clients", async () => {
  const rig = await kafkaRig({ partitions: 2, config: { queuedMaxRequestBytes: 1 << 20 } });
  const request = produceOf([{ index: 1, records: batchOf(rig.host, { value: "x".repeat(20_000) }) }], { acks: 1 });
  const frames = Array.from({ length: 100 }, (_, i) => withSize(requestFrame(produce, 7, request, i + 2)));
  const [producer, other] = [await Wire.open(rig), await Wire.open(rig)];
  await producer.ask(fetch, 11, { ...parked(30_000), minBytes: 1 << 30 }, 1);
  void producer.send(Buffer.concat(frames));
  await rig.host.clock.advance(1000);
  await other.ask(apiVersions, 3, who, 1);
  await other.settled();
  expect(other.answered).toEqual([1]);
  await rig.host.clock.advance(30_000);
  expect(producer.answered).toHaveLength(101);
});

test("large produce requests of a connection are carried out five at a time", async () => {
  const rig = await kafkaRig({ partitions: 2 });
  const wire = await Wire.open(rig);
  const request = produceOf([{ index: 1, records: batchOf(rig.host, { value: "x".repeat(900_000) }) }], { acks: 1 });
  await wire.ask(fetch, 11, { ...parked(30_000), minBytes: 1 << 30 }, 1);
  void wire.send(Buffer.concat(Array.from({ length: 6 }, (_, i) => withSize(requestFrame(produce, 7, request, i + 2)))));
  await rig.host.clock.advance(1000);
  expect([...rig.broker.inspect().replicas].find(({ index }) => index === 1)?.log.endOffset).toBe(4);
});

test("requests that arrived before the client disconnected are still executed", async () => {
  const rig = await kafkaRig();
  const wire = await Wire.open(rig);
  for (let i = 0; i < 10; i++) {
    const records = batchOf(rig.host, { value: `${i}` });
    await wire.ask(produce, 7, produceOf([{ index: 0, records }], { acks: 0 }), i);
  }
  wire.close();
  await rig.host.clock.advance(10);
  expect([...rig.broker.inspect().replicas][0]?.log.endOffset).toBe(10);
});

test.each([
  ["an API that nobody knows", Buffer.from("7fff000000000001ffff", "hex"), "version 0 of API 32767 is not supported; no version is"],
  ["an API that is not supported", Buffer.from("0004000000000001ffff", "hex"), "version 0 of API 4 is not supported"],
  ["a version that is not answered", Buffer.from("0003006300000001ffff00", "hex"), "version 99 of Metadata is not supported; 0 to 13 are"],
  ["a negative version", Buffer.from("0003ffff00000001ffff", "hex"), "version -1 of Metadata is not supported"],
  ["no header at all", Buffer.alloc(0), "request header"],
  ["a count that the rest of the frame has no room for", Buffer.from("0003000100000001ffff7fffffff", "hex"), "Metadata request v1"],
])("%s closes the connection with a line in the log, and nobody else's", async (_, frame, text) => {
  const { logger, logged } = recordingLogger();
  const rig = await startBroker({ logger });
  const [bad, good] = [await Wire.open(rig), await Wire.open(rig)];
  await bad.send(withSize(frame));
  await bad.settled();
  expect(bad.ended).toBe(true);
  expect(logged.join("\n")).toContain(text);
  await good.ask(apiVersions, 3, who, 1);
  await good.answer(1);
});

test("answers that are ready before a request closes the connection are still sent", async () => {
  const rig = await startBroker();
  const wire = await Wire.open(rig);
  await wire.send(Buffer.concat([withSize(requestFrame(apiVersions, 3, who, 1)), withSize(Buffer.from("7fff000000000002ffff", "hex"))]));
  await wire.settled();
  expect(wire.answered).toEqual([1]);
  expect(wire.ended).toBe(true);
});

test("a request cut at any byte closes its connection and leaves nothing behind", async () => {
  const rig = await kafkaRig();
  const requests = [
    requestFrame(apiVersions, 3, who, 1),
    requestFrame(metadata, 12, { ...brokersOnly, topics: [{ topicId: rig.topicId, name: "orders" }] }, 1),
    requestFrame(produce, 9, produceOf([{ index: 0, records: batchOf(rig.host, { value: "x" }) }]), 1),
    requestFrame(fetch, 12, { ...parked(0), topics: [] }, 1),
  ];
  for (const request of requests) {
    for (let bytes = 0; bytes < request.length; bytes++) {
      const wire = await Wire.open(rig);
      await wire.send(withSize(request.subarray(0, bytes)));
      await wire.settled();
      expect({ bytes, ended: wire.ended, answered: wire.answered }).toEqual({ bytes, ended: true, answered: [] });
    }
  }
  expect([...rig.broker.inspect().replicas][0]?.log.endOffset).toBe(0);
  expect(gauge(rig, "ottla_broker_request_bytes")).toBe(0);
  expect(gauge(rig, "kafka_server_socketservermetrics_connection_count")).toBe(1);
});

test("a connection that sends requests without pause does not block the others", { tags: "slow" }, async () => {
  const rig = await startBroker();
  const [greedy, small] = [await Wire.open(rig), await Wire.open(rig)];
  const flood = Array.from({ length: 2000 }, (_, i) => withSize(requestFrame(apiVersions, 0, who, i)));
  void greedy.send(Buffer.concat(flood));
  void small.ask(apiVersions, 0, who, 1);
  await rig.host.clock.runUntil(() => small.answered.length === 1);
  expect(greedy.answered.length).toBeLessThan(500);
  await rig.host.clock.runUntil(() => greedy.answered.length === 2000);
  expect(greedy.answered).toEqual(Array.from({ length: 2000 }, (_, i) => i));
});

test("a small request does not wait for all the large requests that another connection has pipelined", async () => {
  const rig = await kafkaRig();
  const [greedy, small] = [await Wire.open(rig), await Wire.open(rig)];
  const records = batchOf(rig.host, { value: "x".repeat(300_000) });
  const flood = Array.from({ length: 5 }, (_, i) => withSize(requestFrame(produce, 7, produceOf([{ index: 0, records }]), i)));
  void greedy.send(Buffer.concat(flood));
  void small.ask(apiVersions, 3, who, 1);
  const partition = [...rig.broker.inspect().replicas][0];
  await rig.host.clock.runUntil(() => small.answered.length === 1);
  expect(partition?.log.endOffset).toBeLessThan(3);
  await rig.host.clock.runUntil(() => greedy.answered.length === 5);
});

test("the connection of a client that reads no answers is closed, and until then it holds no more than its share of the memory", async () => {
  const { logger, logged } = recordingLogger();
  const rig = await kafkaRig({ logger, batches: 8, valueBytes: 500_000, config: { queuedMaxRequestBytes: 64 << 20 } });
  const wire = await Wire.open(rig, { reads: false });
  for (let i = 0; i < 100; i++) void wire.ask(fetch, 11, { ...parked(0), maxBytes: 4 << 20 }, i);
  await rig.host.clock.advance(20_000);
  expect(gauge(rig, "ottla_broker_answer_bytes")).toBeLessThanOrEqual(8 << 20);
  expect(wire.ended).toBe(false);
  await rig.host.clock.advance(11_000);
  expect(wire.ended).toBe(true);
  expect(logged.join()).toContain("Closed the connection of client test: it read no response for 30 s");
  expect(gauge(rig, "ottla_broker_answer_bytes")).toBe(0);
  expect(gauge(rig, "ottla_broker_request_bytes")).toBe(0);
});

test("a client that reads no answers holds up a shutdown for a few seconds only", async () => {
  const rig = await kafkaRig({ batches: 1, valueBytes: 900_000 });
  const wire = await Wire.open(rig, { reads: false });
  for (let i = 0; i < 100; i++) void wire.ask(fetch, 11, parked(0), i);
  await rig.host.clock.advance(100);
  const beforeMs = rig.host.clock.monotonicMs();
  await rig.run(rig.broker.shutdown());
  expect(rig.host.clock.monotonicMs() - beforeMs).toBeLessThan(8000);
});

test("an idle connection is closed after connections.max.idle.ms, one whose fetch waits is not", async () => {
  const rig = await kafkaRig({ config: { connectionsMaxIdleMs: 60_000 } });
  const [idle, waiting] = [await Wire.open(rig), await Wire.open(rig)];
  await idle.ask(apiVersions, 3, who, 1);
  await waiting.ask(fetch, 11, { ...parked(200_000), minBytes: 1 << 20 }, 1);
  await rig.host.clock.advance(59_000);
  expect(idle.ended).toBe(false);
  await rig.host.clock.advance(2_500);
  expect(idle.ended).toBe(true);
  await rig.host.clock.advance(120_000);
  expect(waiting.ended).toBe(false);
});

test("a connection is closed when its request has stopped arriving for half a minute", async () => {
  const rig = await startBroker();
  const wire = await Wire.open(rig);
  await wire.send(withSize(Buffer.alloc(1 << 20)).subarray(0, 1000));
  await rig.host.clock.advance(28_000);
  expect(wire.ended).toBe(false);
  await rig.host.clock.advance(5_000);
  expect(wire.ended).toBe(true);
});

test("a connection is not closed for an unfinished request that the broker does not read because five requests are in flight", async () => {
  const rig = await kafkaRig();
  const wire = await Wire.open(rig);
  for (let i = 1; i <= 6; i++) await wire.ask(fetch, 11, { ...parked(100_000), minBytes: 1 << 20 }, i);
  const large = requestFrame(produce, 7, produceOf([{ index: 0, records: batchOf(rig.host, { value: "x".repeat(200_000) }) }]), 7);
  void wire.send(Buffer.concat([withSize(large), withSize(large), withSize(large).subarray(0, 100_000)]));
  await rig.host.clock.advance(90_000);
  expect(wire.ended).toBe(false);
});

test("the connections of large requests that stop arriving are closed after a few seconds if others need the memory", async () => {
  const rig = await kafkaRig({ config: { queuedMaxRequestBytes: 8 << 20, grpcMaxMessageBytes: 8 << 20 } });
  // Together they hold all the room for what is arriving.
  const hindering = [await Wire.open(rig), await Wire.open(rig)];
  for (const wire of hindering) await wire.send(withSize(Buffer.alloc(2 << 20)).subarray(0, 1000));
  const wire = await Wire.open(rig);
  const records = batchOf(rig.host, { value: "x".repeat(200_000) });
  void wire.ask(produce, 7, produceOf([{ index: 0, records }]), 1);
  const small = await Wire.open(rig);
  await small.ask(apiVersions, 3, who, 1);
  await small.answer(1);
  await rig.host.clock.advance(4_000);
  expect(wire.answered).toEqual([]);
  await rig.host.clock.advance(3_000);
  expect(wire.answered).toEqual([1]);
  expect(hindering.some(({ ended }) => ended)).toBe(true);
});

test("requests wait while others hold all memory for requests, and are answered in the end", async () => {
  const rig = await kafkaRig({ config: { queuedMaxRequestBytes: 1 << 20 } });
  const wires = [await Wire.open(rig), await Wire.open(rig), await Wire.open(rig), await Wire.open(rig)];
  const records = batchOf(rig.host, { value: "x".repeat(700_000) });
  for (const wire of wires) void wire.ask(produce, 7, produceOf([{ index: 0, records }]), 1);
  await rig.host.clock.advance(1000);
  expect(wires.map(({ answered }) => answered)).toEqual([[1], [1], [1], [1]]);
  expect(gauge(rig, "ottla_broker_request_bytes")).toBe(0);
});

function gauge(rig: Awaited<ReturnType<typeof startBroker>>, name: string): number | undefined {
  const metric = rig.broker.samples().find((each) => each.name === name);
  return metric?.type === "gauge" ? metric.values[0]?.value : undefined;
}
