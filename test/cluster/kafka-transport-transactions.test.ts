// The client's transactions over the Kafka protocol: v1 on Kafka 3.6, and v2 on Kafka 4.
import { Ottla, type Producer, type ProducerOptions } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import type { ErrorName } from "@ottla/protocol";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { ImitatedKafka } from "./kafka-transport.test.kit.ts";

describe.each(["kafka-3.6", "kafka-4"] as const)("%s", (release) => {
  const isV1 = release === "kafka-3.6";
  let kafka: ImitatedKafka;
  let topic: string;
  beforeAll(async () => void (kafka = await ImitatedKafka.start(release)));
  beforeEach(async () => void (topic = await kafka.createTopic(2)));
  afterEach(() => kafka.cluster.faults.clear());
  afterAll(() => kafka[Symbol.asyncDispose]());

  const newProducer = (options: ProducerOptions = {}): Producer => kafka.client.producer({ transactionalId: topic, ...options });
  const commit = (producer: Producer, value: string): Promise<unknown> =>
    producer.transaction((tx) => tx.send(topic, { value, partition: 0 }));
  const described = async () => (await kafka.cluster.ottla.admin().describeTransactions([topic]))[0];

  test("only committed transactions are read", async () => {
    await using producer = newProducer();
    kafka.cluster.requestNames.clear();
    await commit(producer, "a");
    await producer.transaction((tx) =>
      tx.sendAll(
        topic,
        [0, 1].map((partition) => ({ partition, value: `b${partition}` })),
      ),
    );
    for (const isAcknowledged of [true, false]) {
      const aborted = producer.transaction(async (tx) => {
        const sent = tx.send(topic, { value: "aborted", partition: 0 });
        if (isAcknowledged) await sent;
        throw new Error("changed my mind");
      });
      await expect(aborted).rejects.toThrow("changed my mind");
    }
    await commit(producer, "c");
    await kafka.expectValues(topic, ["a", "b0", "b1", "c"]);
    expect(kafka.cluster.requestNames.has("AddPartitionsToTxn")).toBe(isV1);
  });

  test.each(["lost-request", "lost-answer"] as const)("after a commit with a %s, the next transaction has another epoch", async (kind) => {
    await using producer = newProducer();
    const epochs: (number | undefined)[] = [];
    kafka.inject("EndTxn", { kind });
    for (const value of ["a", "b"]) {
      await producer.transaction(async (tx) => {
        await tx.send(topic, { value, partition: 0 });
        epochs.push((await described())?.producerEpoch);
      });
    }
    // Otherwise a first attempt that arrived late would commit a part of the second transaction.
    expect(new Set(epochs).size).toBe(2);
    await kafka.expectValues(topic, ["a", "b"]);
  });

  test.each([
    ["lost-request", ["next"]],
    ["lost-answer", ["unconfirmed", "next"]],
  ] as const)("a commit that fails after a %s is unknown, and the next transaction settles it", async (kind, expected) => {
    await using producer = newProducer();
    kafka.inject("EndTxn", { kind });
    kafka.inject("EndTxn", { kind: "error", error: "UNKNOWN_SERVER_ERROR" });
    await expect(commit(producer, "unconfirmed")).rejects.toMatchObject({ outcome: "unknown" });
    await commit(producer, "next");
    await kafka.expectValues(topic, expected);
  });

  test.each(["commit", "send"])("the producer continues after a timeout that it notices at a %s", async (step) => {
    await using producer = newProducer({ transactionTimeoutMs: 100 });
    const timedOut = producer.transaction(async (tx) => {
      await tx.send(topic, { value: "slow", partition: 0 });
      await expect.poll(async () => (await described())?.state).toBe("aborted");
      if (step === "send") await tx.send(topic, { value: "late", partition: 1 });
    });
    await expect(timedOut).rejects.toMatchObject({ error: "TRANSACTION_ABORTABLE", outcome: "aborted" });
    // On a busy machine this one may time out too.
    await expect.poll(() => commit(producer, "next")).toBeDefined();
    await kafka.expectValues(topic, ["next"]);
  });

  test("a fenced producer does not take its id back, even after its timeout", async () => {
    await using zombie = newProducer({ transactionTimeoutMs: 100 });
    await using successor = newProducer();
    const fenced = zombie.transaction(async (tx) => {
      await tx.send(topic, { value: "zombie" }).catch(() => {}); // on a busy machine it times out already
      await expect.poll(async () => (await described())?.state).toBe("aborted");
      await commit(successor, "a");
    });
    await expect(fenced).rejects.toMatchObject({ error: "PRODUCER_FENCED", outcome: "aborted" });
    await commit(successor, "b");
    await kafka.expectValues(topic, ["a", "b"]);
  });

  test.each<ErrorName>(["TRANSACTION_ABORTABLE", "UNKNOWN_PRODUCER_ID", "OUT_OF_ORDER_SEQUENCE_NUMBER", "INVALID_TXN_STATE"])(
    "after %s for a batch the transaction can be run again",
    async (error) => {
      await using producer = newProducer();
      await commit(producer, "a");
      kafka.inject("Produce", { kind: "error", error });
      await expect(commit(producer, "rejected")).rejects.toMatchObject({ error: "TRANSACTION_ABORTABLE", outcome: "aborted" });
      await commit(producer, "b");
      await kafka.expectValues(topic, ["a", "b"]);
    },
  );

  test("the producer is not fenced by its own epoch bump whose response was lost", async () => {
    await using producer = newProducer();
    await commit(producer, "a");
    const api = isV1 ? "InitProducerId" : "EndTxn";
    kafka.inject(api, { kind: "lost-answer" });
    kafka.inject(api, { kind: "error", error: "UNKNOWN_SERVER_ERROR" });
    const aborted = producer.transaction(async (tx) => {
      await tx.send(topic, { value: "aborted" });
      throw new Error("changed my mind");
    });
    await expect(aborted).rejects.toThrow("changed my mind");
    await commit(producer, "b");
    await kafka.expectValues(topic, ["a", "b"]);
  });

  test.each(["AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"].slice(isV1 ? 0 : 1))(
    "runExactlyOnce writes each result once although responses to %s are lost",
    async (api) => {
      const output = await kafka.createTopic();
      await using producer = kafka.client.producer();
      await producer.sendAll(
        topic,
        [0, 1].map((partition) => ({ partition, value: `p${partition}` })),
      );
      kafka.inject(api, { kind: "lost-answer" }, 2);
      const copy = async (): Promise<void> => {
        await using consumer = kafka.client.consumer({ group: topic, topics: [topic], until: "end" });
        await consumer.runExactlyOnce({ eachRecord: ({ value }, tx) => tx.send(output, { value }) });
      };
      await copy();
      await producer.send(topic, { partition: 0, value: "later" });
      // This one starts before the markers of the last commit are written.
      await copy();
      await kafka.expectValues(output, ["p0", "p1", "later"]);
    },
  );

  test("after a retried TxnOffsetCommit the offsets are sent once more, because the unanswered request may have undone the retry", async () => {
    await using producer = kafka.client.producer();
    await producer.send(topic, { value: "a" });
    using requests = vi.spyOn(kafka.cluster.requestNames, "add");
    kafka.inject("TxnOffsetCommit", { kind: "lost-answer" });
    await using consumer = kafka.client.consumer({ group: topic, assign: [topic], offsetReset: "earliest", until: "end" });
    await consumer.runExactlyOnce({ eachRecord: () => {} });
    // With v1, Ottla also rejects the first request over the new connection, because it may be late.
    expect(requests.mock.calls.filter(([name]) => name.startsWith("TxnOffsetCommit"))).toHaveLength(isV1 ? 4 : 3);
  });

  test("offsets of an aborted transaction are not committed by the next one", async () => {
    await using producer = newProducer();
    await commit(producer, "a");
    await using consumer = kafka.client.consumer({ group: topic, assign: [topic], offsetReset: "earliest", autoCommit: false });
    for await (const _ of consumer) break;
    const aborted = producer.transaction((tx) => {
      void tx.commitOffsets(consumer);
      throw new Error("changed my mind");
    });
    await expect(aborted).rejects.toThrow("changed my mind");
    await commit(producer, "b");
    await kafka.expectValues(topic, ["a", "b"]);
    expect(await consumer.committed()).toEqual([]);
  });
});

test("a partition that cannot be added because its topic was deleted fails the transaction", async () => {
  await using kafka = await ImitatedKafka.start("kafka-3.6");
  const topic = await kafka.createTopic();
  await using producer = kafka.client.producer({ transactionalId: topic });
  const commit = (): Promise<unknown> => producer.transaction((tx) => tx.send(topic, { value: "a" }));
  await commit();
  await kafka.cluster.ottla.admin().deleteTopics([topic]);
  await expect(commit()).rejects.toThrow("was deleted");
});

describe("with transactions v1", () => {
  let kafka: ImitatedKafka;
  let topic: string;
  beforeAll(async () => void (kafka = await ImitatedKafka.start("kafka-3.9")));
  beforeEach(async () => void (topic = await kafka.createTopic()));
  afterEach(() => kafka.cluster.faults.clear());
  afterAll(() => kafka[Symbol.asyncDispose]());

  const commit = (producer: Producer, value: string): Promise<unknown> => producer.transaction((tx) => tx.send(topic, { value }));
  const abort = (producer: Producer): Promise<unknown> =>
    producer.transaction(async (tx) => {
      await tx.send(topic, { value: "aborted" });
      throw new Error("changed my mind");
    });

  test("a producer continues if a new coordinator rejects the repetition of its epoch bump", async () => {
    await using producer = kafka.client.producer({ transactionalId: topic });
    await commit(producer, "a");
    kafka.inject("InitProducerId", { kind: "lost-answer" });
    kafka.inject("InitProducerId", { kind: "error", error: "PRODUCER_FENCED" });
    await expect(abort(producer)).rejects.toThrow("changed my mind");
    await commit(producer, "b");
    await kafka.expectValues(topic, ["a", "b"]);
  });

  test("a producer whose epoch bump was lost does not take the next epoch from another instance", async () => {
    await using zombie = kafka.client.producer({ transactionalId: topic });
    await using successor = kafka.client.producer({ transactionalId: topic });
    await commit(zombie, "a");
    kafka.inject("InitProducerId", { kind: "lost-request" });
    kafka.inject("InitProducerId", { kind: "error", error: "UNKNOWN_SERVER_ERROR" });
    await expect(abort(zombie)).rejects.toThrow("changed my mind");
    await successor.transaction(() => {});
    await expect(commit(zombie, "zombie")).rejects.toMatchObject({ error: "PRODUCER_FENCED" });
    await commit(successor, "b");
    await kafka.expectValues(topic, ["a", "b"]);
  });

  test.each([
    ["topics", []],
    ["assign", [expect.stringMatching(/got no response.*processed twice.*option topics/)]],
  ])("a consumer with the option %s is told if a request without a response puts it at risk", async (option, expected) => {
    const logged: string[] = [];
    const logger = { ...silentLogger, error: (_: object, text: string) => void logged.push(text) };
    await using client = new Ottla({ bootstrap: kafka.cluster.bootstrap, protocol: "kafka", logger });
    await client.producer().send(topic, { value: "a" });
    kafka.inject("TxnOffsetCommit", { kind: "lost-request" });
    const options = { group: topic, offsetReset: "earliest", until: "end" } as const;
    const consumer =
      option === "topics" ? client.consumer({ ...options, topics: [topic] }) : client.consumer({ ...options, assign: [topic] });
    await consumer.runExactlyOnce({ eachRecord: () => {} });
    expect(logged).toEqual(expected);
  });

  test("offsets that the coordinator has forgotten after a request without a response are committed again", async () => {
    await kafka.client.producer().sendAll(topic, [{ value: "a" }, { value: "b" }]);
    await using consumer = kafka.client.consumer({ group: topic, assign: [topic], offsetReset: "earliest", autoCommit: false });
    for await (const { offset } of consumer) if (offset === 1) break;
    await using producer = kafka.client.producer({ transactionalId: topic });
    kafka.inject("TxnOffsetCommit", { kind: "lost-request" });
    await producer.transaction((tx) => tx.commitOffsets(consumer, [{ topic, partition: 0, offset: 1 }]));
    // A success without any effect.
    kafka.inject("TxnOffsetCommit", { kind: "error", error: "NONE" });
    await producer.transaction((tx) => tx.commitOffsets(consumer));
    await expect.poll(() => consumer.committed()).toMatchObject([{ offset: 2 }]);
  });
});
