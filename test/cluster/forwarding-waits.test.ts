/**
 * kafkajs repeats a whole send after an error in one partition. So a forwarding broker waits out temporary errors instead of returning
 * them.
 */
import type { Settings } from "@ottla/node";
import { type ErrorName, errorName, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkajsBatch } from "./kafkajs-batch.test.kit.ts";
import { cluster, IDS } from "./three-nodes.test.kit.ts";

const slow = { tags: "slow" } as const;
const { produce } = kafka.apis;

interface SendOptions {
  readonly topic?: string;
  readonly partition?: number;
  readonly acks?: number;
  /** Makes the producer idempotent. */
  readonly baseSequence?: number;
}

/** Node 1 leads partition 0 of `orders`, and node 2 leads partition 1. */
async function start(settings: Settings = {}) {
  const nodes = await cluster(settings);
  const { clock, ottla, program } = nodes;
  const assignments = [
    [1, 2, 3],
    [2, 3, 1],
  ];
  await clock.run(ottla.admin().createTopic({ name: "orders", assignments }));
  await clock.advance(100);
  return {
    ...nodes,
    /** @returns a function that sends one record over the new connection, without waiting for earlier responses */
    async connect(nodeId: number) {
      const limits = { maxFrameBytes: 1 << 20, signal: new AbortController().signal };
      const connection = await clock.run(program.network.dialFramed({ host: `node-${nodeId}`, port: 9092 }, limits));
      const responses = connection.frames[Symbol.asyncIterator]();
      let lastResponse: Promise<unknown> = Promise.resolve();
      return async (value: string, { topic = "orders", partition = 0, acks = -1, baseSequence }: SendOptions = {}): Promise<ErrorName> => {
        const producer = baseSequence === undefined ? {} : { producerId: 7, producerEpoch: 0, baseSequence };
        const records = kafkajsBatch(value, clock.wallMs(), producer);
        const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }];
        const request = { transactionalId: null, acks, timeoutMs: 30_000, topicData };
        void connection.send(kafka.encodeRequest(produce, 7, { correlationId: 1, clientId: "shop", unknownTags: [] }, request));
        const response = lastResponse.then(() => responses.next());
        lastResponse = response;
        const { body } = kafka.decodeResponse(produce, 7, (await response).value as Uint8Array);
        return errorName(body.responses[0]?.partitionResponses[0]?.errorCode ?? -1);
      };
    },
    async stored(topic = "orders"): Promise<string[]> {
      const values: string[] = [];
      const consumer = ottla.consumer({ group: "check", topics: [topic], offsetReset: "earliest", until: "end" });
      await clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
      return values;
    },
  };
}

test.for([1, 2])(
  "a batch at node %i waits for the previous one, which takes the way through the old entry broker",
  slow,
  async (nodeId) => {
    await using at = await start();
    const [viaOld, viaNew] = [await at.connect(3), await at.connect(nodeId)];
    await at.clock.run(viaOld("a", { baseSequence: 0 }));
    const early = viaNew("c", { baseSequence: 2 });
    await at.clock.advance(500);
    expect(await at.clock.run(Promise.all([viaOld("b", { baseSequence: 1 }), early]))).toEqual(["NONE", "NONE"]);
    expect(await at.stored()).toEqual(["a", "b", "c"]);
  },
);

test.for([1, 2])("a batch at node %i is rejected if the previous one never comes", slow, async (nodeId) => {
  await using at = await start();
  const send = await at.connect(nodeId);
  await at.clock.run(send("a", { baseSequence: 0 }));
  expect(await at.clock.run(send("c", { baseSequence: 2 }))).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
  expect(await at.stored()).toEqual(["a"]);
});

test("a batch waits for a leader that has not heard of its new topic yet", slow, async () => {
  await using at = await start();
  const { leaderId: controller } = await at.clock.run(at.ottla.admin().describeQuorum());
  const [entry, leader] = IDS.filter((id) => id !== controller) as [number, number];
  const send = await at.connect(entry);
  at.host(controller).network.setFault({ delayMs: 400 }, `node-${leader}`);
  const created = at.ottla.admin().createTopic({ name: "new", assignments: [[leader]] });
  await at.clock.advance(200);
  expect(await at.clock.run(send("a", { topic: "new" }))).toBe("NONE");
  await at.clock.run(created);
  expect(await at.stored("new")).toEqual(["a"]);
});

test("a batch for an offline partition fails at once, and does not hold up the sends to other topics", slow, async () => {
  await using at = await start();
  await at.clock.run(at.ottla.admin().createTopic({ name: "logs", assignments: [[3]] }));
  await at.clock.run(at.stop(3));
  const send = await at.connect(1);
  const beganMs = at.clock.monotonicMs();
  const results = await at.clock.run(Promise.all([send("log", { topic: "logs" }), send("order", { partition: 1 })]));
  expect(results).toEqual(["NOT_LEADER_OR_FOLLOWER", "NONE"]);
  expect(at.clock.monotonicMs() - beganMs).toBeLessThan(1000);
});

test("a batch is forwarded although it has waited long behind others", slow, async () => {
  await using at = await start();
  const send = await at.connect(3);
  at.host(3).network.setFault({ delayMs: 300 }, "node-1");
  // Each of these needs a request of its own, because a request has only one value of `acks`.
  const results = Array.from({ length: 40 }, (_, index) => send(String(index), { acks: index % 2 === 0 ? -1 : 1 }));
  expect(new Set(await at.clock.run(Promise.all(results)))).toEqual(new Set(["NONE"]));
});

test("two brokers whose memory is full of batches for each other still forward them", slow, async () => {
  await using at = await start({ "queued.max.request.bytes": 8 << 20 });
  for (const id of IDS) for (const other of IDS) at.host(id).network.setFault({ delayMs: 50 }, `node-${other}`);
  const senders = [];
  for (const nodeId of [1, 2, 1, 2, 1, 2]) senders.push({ send: await at.connect(nodeId), partition: 2 - nodeId });
  const results = senders.flatMap(({ send, partition }) => Array.from({ length: 5 }, () => send("x".repeat(900_000), { partition })));
  expect(new Set(await at.clock.run(Promise.all(results)))).toEqual(new Set(["NONE"]));
});
