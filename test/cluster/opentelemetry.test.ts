import * as opentelemetry from "@opentelemetry/api";
import { Ottla, type OttlaOptions, type ReceivedRecord } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Sdk } from "./opentelemetry.test.kit.ts";

let node: TestNode;
beforeAll(async () => void (node = await TestNode.start({ "auto.create.topics.enable": false })));
afterAll(() => node[Symbol.asyncDispose]());

async function client(topics: readonly string[], options: Partial<OttlaOptions> = {}): Promise<Ottla> {
  const ottla = new Ottla({ bootstrap: node.bootstrap, clientId: "shop", logger: false, opentelemetry, ...options });
  if (topics.length > 0) await ottla.admin().createTopics(topics.map((name) => ({ name, partitions: 1 })));
  return ottla;
}

async function read(ottla: Ottla, topic: string): Promise<ReceivedRecord[]> {
  await using consumer = ottla.consumer({ assign: [topic], until: "end" });
  const records = [];
  for await (const record of consumer) records.push(record);
  return records;
}

const namesOf = ({ headers }: ReceivedRecord): string[] => headers.map(({ key }) => key);

test("a trace leads from a request through a topic into the callback, with the conventional attributes", async () => {
  await using sdk = new Sdk();
  await using ottla = await client(["orders"]);
  await sdk.inSpan("request", () => ottla.producer().send("orders", { key: "secret", value: null }));
  const consumer = ottla.consumer({ group: "billing", topics: ["orders"], count: 1 });
  await sdk.inSpan("startup", () => consumer.run({ eachRecord: () => sdk.inSpan("query", () => {}) }));

  expect(sdk.paths("query")).toEqual(["request > send orders > process orders > query"]);
  const common = {
    "messaging.system": "kafka",
    "messaging.client.id": "shop",
    "messaging.destination.name": "orders",
    "messaging.destination.partition.id": "0",
    "messaging.kafka.offset": 0,
    "messaging.kafka.message.tombstone": true,
  };
  const [[send], [process]] = [sdk.spans("send orders"), sdk.spans("process orders")];
  expect(send?.kind).toBe(opentelemetry.SpanKind.PRODUCER);
  expect(send?.attributes).toEqual({ ...common, "messaging.operation.name": "send", "messaging.operation.type": "send" });
  expect(process?.kind).toBe(opentelemetry.SpanKind.CONSUMER);
  expect(process?.attributes).toEqual({
    ...common,
    "messaging.operation.name": "process",
    "messaging.operation.type": "process",
    "messaging.consumer.group.name": "billing",
    "ottla.attempt": 1,
  });
  expect(sdk.linksOf(process)).toEqual(["request > send orders"]);
});

test("records get no headers without the option, or without an SDK", async () => {
  {
    await using sdk = new Sdk();
    await using ottla = await client(["plain"], { opentelemetry: undefined });
    await sdk.inSpan("request", () => ottla.producer().send("plain", { value: "a" }));
    expect(sdk.spans().map(({ name }) => name)).toEqual(["request"]);
  }
  await using ottla = await client([]);
  await ottla.producer().send("plain", { value: "b" });
  expect((await read(ottla, "plain")).map(namesOf)).toEqual([[], []]);
});

test("anything but the module is rejected as the option", () => {
  for (const given of [true, null, opentelemetry.trace])
    expect(() => new Ottla({ bootstrap: node.bootstrap, opentelemetry: given as never })).toThrow(/import \* as opentelemetry/);
});

test("the application's propagator chooses the headers", async () => {
  const key = opentelemetry.createContextKey("tenant");
  await using _ = new Sdk({
    fields: () => ["tenant"],
    inject: (context, carrier, setter) => setter.set(carrier, "tenant", String(context.getValue(key))),
    extract: (context, carrier, getter) => context.setValue(key, getter.get(carrier, "tenant")),
  });
  await using ottla = await client(["tenants"]);
  const context = opentelemetry.ROOT_CONTEXT.setValue(key, "acme");
  await opentelemetry.context.with(context, () => ottla.producer().send("tenants", { value: "a" }));
  const seen: unknown[] = [];
  await ottla
    .consumer({ assign: ["tenants"], until: "end" })
    .run({ eachRecord: (record) => void seen.push(namesOf(record), opentelemetry.context.active().getValue(key)) });
  expect(seen).toEqual([["tenant"], "acme"]);
});

test.each([
  ["a consumer", "payments", (ottla: Ottla, topic: string) => ottla.consumer({ group: topic, topics: [topic] })],
  ["a share group", "emails", (ottla: Ottla, topic: string) => ottla.consumer({ shareGroup: topic, topics: [topic] })],
])("each attempt of %s and the dead letter belong to the sender's trace", async (_, topic, consumerOf) => {
  await using sdk = new Sdk();
  await using ottla = await client([topic, `${topic}-failed`]);
  await sdk.inSpan("request", () => ottla.producer().send(topic, { value: "a" }));
  const consumer = consumerOf(ottla, topic);
  const eachRecord = (): Promise<void> => Promise.reject(new RangeError("no such card"));
  const running = consumer.run({ retry: { attempts: 2, backoffMs: 1 }, deadLetterTopic: `${topic}-failed`, eachRecord });
  await expect.poll(() => sdk.spans(`send ${topic}-failed`)).toHaveLength(1);
  await consumer.close();
  await running;

  expect(sdk.spans(`process ${topic}`).map((span) => [sdk.pathOf(span), span.attributes["ottla.attempt"], span.status])).toEqual(
    [1, 2].map((attempt) => [
      `request > send ${topic} > process ${topic}`,
      attempt,
      { code: opentelemetry.SpanStatusCode.ERROR, message: "no such card" },
    ]),
  );
  const letters = await read(ottla, `${topic}-failed`);
  expect(letters.map((letter) => sdk.pathIn(letter))).toEqual([`request > send ${topic} > send ${topic}-failed`]);
  expect(await sdk.metric("messaging.process.duration")).toMatchObject([
    { attributes: { "error.type": "RangeError" }, value: { count: 2 } },
  ]);
});

test("a callback that runs out of time ends its span with an error", async () => {
  await using sdk = new Sdk();
  await using ottla = await client(["slow"]);
  await ottla.producer().send("slow", { value: "a" });
  const running = ottla.consumer({ assign: ["slow"], until: "end" }).run({ timeoutMs: 1, eachRecord: () => new Promise(() => {}) });
  await expect(running).rejects.toThrow();
  expect(sdk.spans("process slow")).toMatchObject([{ attributes: { "error.type": "TimeoutError" } }]);
});

test("runExactlyOnce continues each record's trace in its output, also when the headers are copied", async () => {
  await using sdk = new Sdk();
  await using ottla = await client(["in", "out"]);
  const producer = ottla.producer();
  await Promise.all(
    ["first", "second"].map((name) => sdk.inSpan(name, () => producer.send("in", { value: name, headers: { shop: "7" } }))),
  );
  await ottla
    .consumer({ group: "copy", topics: ["in"], count: 2 })
    .runExactlyOnce({ eachRecord: ({ value, headers }, tx) => tx.send("out", { value, headers }) });
  expect((await read(ottla, "out")).map((record) => [sdk.pathIn(record), namesOf(record)])).toEqual([
    ["first > send in > process in > send out", ["shop", "traceparent"]],
    ["second > send in > process in > send out", ["shop", "traceparent"]],
  ]);
});

test("the span of a batch links to its senders, and relayed records stay in their own traces", async () => {
  await using sdk = new Sdk();
  await using ottla = await client(["outbox", "relayed"]);
  const producer = ottla.producer();
  await sdk.inSpan("request", () => producer.sendAll("outbox", [{ value: "a" }, { value: "b" }]));
  await ottla.consumer({ assign: ["outbox"], until: "end" }).run({
    eachBatch: async ({ records }) => {
      await producer.sendAll(
        "relayed",
        records.map(({ value, headers }) => ({ value, headers })),
      );
    },
  });
  expect(sdk.paths("send relayed")).toEqual(["process outbox > send relayed"]);
  for (const name of ["process outbox", "send relayed"]) {
    expect(sdk.linksOf(sdk.spans(name)[0])).toEqual(["request > send outbox"]);
    expect(sdk.spans(name)[0]?.attributes["messaging.batch.message_count"]).toBe(2);
  }
  expect((await read(ottla, "relayed")).map((record) => sdk.pathIn(record))).toEqual(["request > send outbox", "request > send outbox"]);
});

test("a record with a malformed traceparent is processed in a new trace", async () => {
  await using plain = await client(["malformed"], { opentelemetry: undefined });
  const values = ["nonsense", null, new Uint8Array([0xff, 0])];
  await plain.producer().sendAll(
    "malformed",
    values.map((traceparent) => ({ value: "a", headers: { traceparent } })),
  );
  await using sdk = new Sdk();
  await using ottla = await client([]);
  await ottla.consumer({ assign: ["malformed"], until: "end" }).run({ eachRecord: () => {} });
  expect(sdk.paths("process malformed")).toEqual(values.map(() => "process malformed"));
});

test("a send that fails, or that a closed producer rejects, ends its span with the error", async () => {
  await using sdk = new Sdk();
  await using ottla = await client(["narrow"]);
  const producer = ottla.producer();
  await expect(producer.send("narrow", { value: "a", partition: 5 })).rejects.toThrow(/no partition 5/);
  await producer.close();
  await expect(producer.sendAll("narrow", [{ value: "a" }])).rejects.toThrow(/closed/);
  const types = ["UNKNOWN_TOPIC_OR_PARTITION", "ClosedError"];
  expect(sdk.spans().map(({ attributes }) => attributes["error.type"])).toEqual(types);
  expect(await sdk.metric("messaging.client.sent.messages")).toMatchObject(types.map((type) => ({ attributes: { "error.type": type } })));
});

test("a loop reports its records, their delay and its lag, which grows while it is stuck", async () => {
  await using sdk = new Sdk();
  await using ottla = await client(["clicks"]);
  const producer = ottla.producer();
  const clicks = [1, 2, 3].map(() => ({ value: "a", timestamp: Date.now() - 100_000 }));
  await producer.sendAll("clicks", clicks);
  const consumer = ottla.consumer({ group: "counter", topics: ["clicks"] });
  const loop = consumer[Symbol.asyncIterator]();
  await loop.next();
  await loop.next();
  consumer.pause();
  await producer.sendAll("clicks", clicks);

  const topic = { "messaging.system": "kafka", "messaging.destination.name": "clicks" };
  const group = { ...topic, "messaging.consumer.group.name": "counter" };
  const sent = { ...topic, "messaging.operation.name": "send", "messaging.operation.type": "send" };
  const received = { ...group, "messaging.operation.name": "receive", "messaging.operation.type": "receive" };
  expect(await sdk.metric("ottla.consumer.lag")).toEqual([
    { attributes: { ...group, "messaging.destination.partition.id": "0" }, value: 5 },
  ]);
  expect(await sdk.metric("messaging.client.sent.messages")).toEqual([{ attributes: sent, value: 6 }]);
  expect(await sdk.metric("messaging.client.operation.duration")).toMatchObject([{ attributes: sent, value: { count: 2 } }]);
  expect(await sdk.metric("messaging.client.consumed.messages")).toEqual([{ attributes: received, value: 2 }]);
  expect(await sdk.metric("ottla.consumer.delay")).toMatchObject([
    { attributes: received, value: { count: 2, min: expect.toSatisfy((seconds: number) => seconds >= 100) } },
  ]);
  await loop.return?.();
  await consumer.close();
  expect(await sdk.metric("ottla.consumer.lag")).toMatchObject([{ value: 0 }]);
});

test("a traced job can await close, and its worker keeps the thread that renews locks", async () => {
  await using _ = new Sdk();
  const logged: unknown[] = [];
  const log = (_: object, text?: string): void => void logged.push(text);
  await using ottla = await client(["last"], { logger: { ...silentLogger, warn: log, error: log } });
  await ottla.producer().send("last", { value: "a" });
  await ottla.consumer({ shareGroup: "last", topics: ["last"] }).run({ eachRecord: async () => await ottla.close() });
  expect(logged).toEqual([]);
});

test("while the cluster is down, the lag counts up to the last known end", async () => {
  await using sdk = new Sdk();
  const doomed = await TestNode.start();
  await using ottla = await client(["views"], { bootstrap: doomed.bootstrap });
  await ottla.producer().sendAll("views", [{ value: "a" }, { value: "b" }]);
  const loop = ottla.consumer({ assign: ["views"], offsetReset: "earliest" })[Symbol.asyncIterator]();
  await loop.next();
  await doomed[Symbol.asyncDispose]();
  expect(await sdk.metric("ottla.consumer.lag")).toMatchObject([{ value: 2 }]);
  await loop.return?.();
});
