import { type Codec, type Consumer, json, type OnDecodeError, Ottla, type ReceivedRecord, string, topic } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { grpcCases, grpcTest } from "./protocol.test.kit.ts";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

let cluster: Awaited<ReturnType<typeof startCluster>>;
let client: Ottla;
let loggedErrors: string[];
/** What each request to the registry throws; null while it works. */
let registryError: Error | null;
let requests: number;

const DOWN = Object.assign(new Error("the registry is down"), { retriable: true });
const DENIED = new Error("the registry denies access");

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);
const failure = (promise: Promise<unknown>): Promise<unknown> => run(promise.then(String, (error: unknown) => error));

beforeEach(async () => {
  cluster = await startCluster();
  [loggedErrors, registryError, requests] = [[], null, 0];
  const logger = { ...silentLogger, error: (_: unknown, text?: string) => void loggedErrors.push(String(text)) };
  client = new Ottla({ bootstrap: BOOTSTRAP, host: cluster.program, logger, schemaRegistry: "http://registry" });
  await run(client.admin().createTopics(["in", "out", "failed"].map((name) => ({ name, partitions: name === "in" ? 2 : 1 }))));
});

afterEach(async () => {
  await run(client.close());
  await cluster[Symbol.asyncDispose]();
});

function request(): Promise<void> {
  requests++;
  return registryError === null ? Promise.resolve() : Promise.reject(registryError);
}

/** Text that needs a request before the first send, and before the first read of each id in the header `id`. */
function registered(): Codec<string> {
  return {
    ...string(),
    forTopic({ part }) {
      let isRegistered = false;
      const known = new Set(["undefined"]);
      const idIn = (headers: readonly { key: string; value: Uint8Array | null }[]): string =>
        String(headers.find(({ key }) => key === "id")?.value);
      return {
        headers: [{ key: `${part}-id`, value: Buffer.from("1") }],
        encode(value) {
          if (isRegistered) return Buffer.from(value);
          return async () => {
            if (!isRegistered) await request();
            isRegistered = true;
            return Buffer.from(value);
          };
        },
        prepareDecode: (_, headers) => (known.has(idIn(headers)) ? null : () => request().then(() => void known.add(idIn(headers)))),
        decode(bytes, headers) {
          if (!known.has(idIn(headers))) throw new Error("unknown id");
          return Buffer.from(bytes).toString();
        },
      };
    },
  };
}

async function stored(name: string): Promise<ReceivedRecord[]> {
  const records: ReceivedRecord[] = [];
  await run(client.consumer({ assign: [name], until: "end" }).run({ eachRecord: (record) => void records.push(record) }));
  return records;
}

const storedValues = async (name: string): Promise<string[]> => (await stored(name)).map(({ value }) => String(value));

describe("a producer", () => {
  test("keeps the order and the contents of its sends while the registry is down, and close waits for them", async () => {
    registryError = DOWN;
    const producer = client.producer();
    const out = topic("out", registered(), { key: registered() });
    const reused = Buffer.from("old");
    const sends = Promise.all([
      producer.send(out, { key: "k", value: "a", headers: { own: reused, "value-id": "stale" } }),
      producer.send("out", { value: reused }),
      producer.sendAll(out, [{ value: "b" }, { value: null }]),
    ]);
    reused.write("new");
    await run(producer.send("failed", { value: "other topics go on" }));
    const closed = producer.close();
    await cluster.clock.advance(10_000);
    expect(loggedErrors).toEqual(['the records of "out" wait for their codec: the registry is down. Trying again']);
    registryError = null;
    await run(Promise.all([sends, closed]));
    const records = (await stored("out")).map(({ key, value, headers }) => [
      key,
      value,
      ...headers.map((h) => `${h.key}=${String(h.value)}`),
    ]);
    expect(records.map(String)).toEqual(["k,a,own=old,key-id=1,value-id=1", ",old", ",b,value-id=1", ","]);
  });

  test("goes on with later sends after one has timed out, was aborted or has failed", async () => {
    registryError = DOWN;
    const producer = client.producer({ deliveryTimeoutMs: 5_000 });
    const out = topic("out", registered());
    const late = failure(producer.send(out, { value: "late" }));
    expect(await late).toMatchObject({ error: "REQUEST_TIMED_OUT", outcome: "not-appended", cause: DOWN });

    const abort = new AbortController();
    const aborted = producer.send(out, { value: "aborted" }, { signal: abort.signal }).catch(String);
    const behind = producer.send("out", { value: "a" });
    abort.abort("no longer needed");
    expect(await run(Promise.all([aborted, behind]))).toMatchObject(["no longer needed", { offset: 0 }]);
    const before = requests;
    await cluster.clock.advance(5_000);
    expect(requests).toBe(before);

    registryError = DENIED;
    const both = Promise.allSettled([producer.send(out, { value: "denied" }), producer.send("out", { value: "b" })]);
    expect(await run(both)).toMatchObject([{ reason: { error: "INVALID_CONFIG", cause: DENIED } }, { value: { offset: 1 } }]);
  });

  test("drops a schema id that was copied with the headers of another record", async () => {
    const headers = { __key_schema_id: "kept with its raw key", __value_schema_id: "stale" };
    await run(client.producer().send(topic("out", registered()), { key: "k", value: "a", headers }));
    expect(await stored("out")).toMatchObject([{ headers: [{ key: "__key_schema_id" }, { key: "value-id" }] }]);
  });

  test("commits a transaction after its steps, and aborts it if one fails", async () => {
    const producer = client.producer({ transactionalId: "tx" });
    const out = topic("out", registered());
    const send = (value: string): Promise<void> =>
      producer.transaction((tx) => {
        void tx.send("out", { value: `before ${value}` });
        void tx.send(out, { value });
      });
    registryError = DENIED;
    expect(await failure(send("a"))).toMatchObject({ cause: DENIED });
    registryError = DOWN;
    cluster.clock.after(2_000, () => (registryError = null));
    await run(send("b"));
    expect(await storedValues("out")).toEqual(["before b", "b"]);
  });
});

type Read = (consumer: Consumer<ReceivedRecord<string, string>>, each: (record: { value: string | null }) => void) => Promise<void>;

const ways = Object.entries<Read>({
  "a loop": async (consumer, each) => {
    for await (const record of consumer) each(record);
  },
  eachBatch: (consumer, each) => consumer.run({ eachBatch: ({ records }) => records.forEach(each) }),
  "concurrent batches": (consumer, each) => consumer.run({ concurrency: 2, eachBatch: ({ records }) => records.forEach(each) }),
  "run with dead letters": (consumer, eachRecord) => consumer.run({ deadLetterTopic: "out", eachRecord }),
  runExactlyOnce: (consumer, eachRecord) => consumer.runExactlyOnce({ eachRecord }),
});

async function sendWithIds(): Promise<void> {
  const records = [{ value: "a" }, { value: "b", headers: { id: "7" } }, { value: "c" }, { value: "d", headers: { id: "8" } }];
  await run(client.producer().sendAll("in", [...records.map((record) => ({ ...record, partition: 0 })), { value: "other", partition: 1 }]));
}

test.each(ways)("%s waits for the registry, reports a lasting failure, and loses no record", async (_, read) => {
  await sendWithIds();
  registryError = DOWN;
  const values: (string | null)[] = [];
  const consumer = client.consumer({ group: "g", topics: [topic("in", registered())], until: "end", onDecodeError: "skip" });
  const first = read(consumer, ({ value }) => values.push(value)).catch((error: unknown) => error);
  await cluster.clock.advance(10_000);
  expect(values.splice(0).map(String).toSorted()).toEqual(["a", "other"]);
  registryError = DENIED;
  expect(await run(first)).toMatchObject({ name: "ConsumeError", partition: 0, cause: DENIED });
  registryError = null;
  await run(read(consumer, ({ value }) => values.push(value)));
  expect(values).toEqual(["b", "c", "d"]);
  expect(await storedValues("out")).toEqual([]);
});

test("runExactlyOnce outlasts an outage of the registry that holds up its sends", async () => {
  await run(client.producer().send("in", { value: "a" }));
  registryError = DOWN;
  cluster.clock.after(20_000, () => (registryError = null));
  const out = topic("out", registered());
  const consumer = client.consumer({ group: "g", topics: ["in"], until: "end" });
  await run(
    consumer.runExactlyOnce({ transactionTimeoutMs: 1_000, eachRecord: ({ value }, tx) => tx.send(out, { value: String(value) }) }),
  );
  expect(await storedValues("out")).toEqual(["a"]);
});

describe.each([
  ["its send", { deliveryTimeoutMs: 3_000 }, {}, ["a"]],
  ["the callback", {}, { timeoutMs: 3_000 }, ["a", "a"]],
])("when %s times out because the registry is down", (_, producerOptions, runOptions, sent) => {
  async function forward(membership: { group: string } | { shareGroup: string }): Promise<void> {
    await run(
      client.producer().sendAll(
        "in",
        ["a", "bad"].map((value) => ({ value, partition: 0 })),
      ),
    );
    registryError = DOWN;
    const [producer, out] = [client.producer(producerOptions), topic("out", registered())];
    void client.consumer({ ...(membership as { group: string }), topics: ["in"] }).run({
      ...runOptions,
      retry: { attempts: 1 },
      deadLetterTopic: "failed",
      async eachRecord({ value }) {
        if (String(value) === "bad") throw new Error("a bad record");
        await producer.send(out, { value: String(value) });
      },
    });
    await cluster.clock.advance(10_000);
    registryError = null;
    await cluster.clock.advance(5_000);
    expect([await storedValues("out"), await storedValues("failed")]).toEqual([sent, ["bad"]]);
  }

  test("a record keeps its attempts", () => forward({ group: "g" }));
  grpcTest("a job keeps its attempts", () => forward({ shareGroup: "g" }));
});

test("a member that waits for the registry hands partitions over, and closes", async () => {
  await run(
    client.producer().sendAll(
      "in",
      [0, 1].map((partition) => ({ partition, value: "a", headers: { id: "7" } })),
    ),
  );
  registryError = DOWN;
  const waiting = client.consumer({ group: "g", topics: [topic("in", registered())] });
  const running = waiting.run({ eachRecord: () => {} });
  await cluster.clock.advance(1_000);
  await run(client.consumer({ group: "g", topics: ["in"], count: 1 }).run({ eachRecord: () => {} }));
  await run(Promise.all([waiting.close(), running]));
  const before = requests;
  await cluster.clock.advance(5_000);
  expect(requests).toBe(before);
});

grpcTest("a job keeps its lock and its attempts while the registry is down or denies access", async () => {
  await run(client.producer().send("in", { value: "job", headers: { id: "7" } }));
  const jobs: unknown[] = [];
  const worker = client.consumer({ shareGroup: "g", topics: [topic("in", registered())] });
  const work = (signal = new AbortController().signal): Promise<void> =>
    worker.run({
      signal,
      deadLetterTopic: "failed",
      eachRecord: ({ value }, { attempt }) => {
        jobs.push([value, attempt]);
        void worker.close();
      },
    });
  registryError = DENIED;
  expect(await failure(work())).toMatchObject({ name: "ConsumeError", cause: DENIED });
  registryError = DOWN;
  const stop = new AbortController();
  cluster.clock.after(2_000, () => stop.abort());
  await run(work(stop.signal));
  cluster.clock.after(45_000, () => (registryError = null));
  await run(work());
  expect(jobs).toEqual([["job", 1]]);
  expect(await storedValues("failed")).toEqual([]);
});

describe("onDecodeError", () => {
  const texts = topic("in", json<string>());
  const fill = (): Promise<unknown> =>
    run(
      client.producer().sendAll(
        "in",
        ['"a"', "bad 1", "bad 2", '"b"', "bad 3"].map((value) => ({ value, partition: 0 })),
      ),
    );

  test.each(ways)("%s stops at, skips or dead-letters a bad record", async (_, read) => {
    await fill();
    const outcome = async (group: string, onDecodeError: OnDecodeError): Promise<unknown[]> => {
      const values: unknown[] = [];
      const consumer = client.consumer({ group, topics: [texts], until: "end", onDecodeError });
      await run(read(consumer, ({ value }) => values.push(value)).catch((error: Error) => values.push(error.name)));
      await run(consumer.close());
      const offsets = await run(client.admin().fetchGroupOffsets(group));
      return [...values, offsets.find(({ partition }) => partition === 0)?.offset];
    };
    expect(await outcome("g1", "stop")).toEqual(["a", "RecordDecodeError", 1]);
    expect(await outcome("g2", "skip")).toEqual(["a", "b", 5]);
    expect(await outcome("g3", { deadLetterTopic: "failed" })).toEqual(["a", "b", 5]);
    expect(await storedValues("failed")).toEqual(["bad 1", "bad 2", "bad 3"]);
  });

  test("runExactlyOnce without automatic commits reaches the end after a bad record", async () => {
    await fill();
    const consumer = client.consumer({ group: "g", topics: [texts], until: "end", autoCommit: false, onDecodeError: "skip" });
    await run(consumer.runExactlyOnce({ eachRecord: ({ value }, tx) => tx.send("out", { value }) }));
    expect(await storedValues("out")).toEqual(["a", "b"]);
    expect(await run(client.admin().fetchGroupOffsets("g"))).toMatchObject([{ partition: 0, offset: 5 }]);
  });

  for (const [onDecodeError, deadLetters] of grpcCases<[OnDecodeError, string[]]>(
    ["skip", []],
    [{ deadLetterTopic: "failed" }, ["bad 1", "bad 2", "bad 3"]],
  ))
    test(`a bad job stays in the queue with "stop", and leaves it with ${JSON.stringify(onDecodeError)}`, async () => {
      await fill();
      const values: unknown[] = [];
      const work = (policy: OnDecodeError): Promise<void> =>
        client
          .consumer({ shareGroup: "g", topics: [texts], onDecodeError: policy })
          .run({ eachRecord: ({ value }) => void values.push(value) });
      expect(await failure(work("stop"))).toMatchObject({ name: "RecordDecodeError", offset: 1 });
      void work(onDecodeError);
      await cluster.clock.advance(3_000);
      expect(values).toEqual(["a", "b"]);
      expect((await storedValues("failed")).toSorted()).toEqual(deadLetters);
      expect(loggedErrors).toEqual([]);
    });
});

test("sends that wait for a registry that is down are limited by maxBufferedBytes", async () => {
  const step = Object.assign(() => request().then(() => Buffer.alloc(400)), { heldBytes: 400 });
  const forTopic = () => ({ headers: [], encode: () => step, prepareDecode: () => null, decode: String });
  const out = topic<string>("out", { ...string(), forTopic });
  const producer = client.producer({ maxBufferedBytes: 1_024 });
  registryError = DOWN;
  const waiting = [producer.send(out, { value: "a" }), producer.send(out, { value: "b" })];
  await cluster.clock.advance(2_000);
  expect(await failure(producer.send(out, { value: "c" }))).toMatchObject({
    outcome: "not-appended",
    message: expect.stringMatching(/maxBufferedBytes.*the registry is down/),
  });
  registryError = null;
  await run(Promise.all(waiting));
  await run(producer.send(out, { value: "d" }));
});
