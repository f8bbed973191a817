import { Ottla } from "@ottla/client";
import { delay, silentLogger } from "@ottla/host";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { grpcCases, grpcTest } from "./protocol.test.kit.ts";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

/** Far below the 30 s after which `close` stops waiting for a callback. */
const PROMPTLY_MS = 10_000;

let cluster: Awaited<ReturnType<typeof startCluster>>;
/** The client that is closed. */
let client: Ottla;

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise, PROMPTLY_MS);
const newClient = (): Ottla => new Ottla({ bootstrap: BOOTSTRAP, host: cluster.program, logger: false });

beforeEach(async () => {
  cluster = await startCluster();
  client = newClient();
  await run(cluster.ottla.admin().createTopics(["in", "out", "failed"].map((name) => ({ name, partitions: 1 }))));
  await run(cluster.ottla.producer().send("in", { value: "job" }));
});

afterEach(() => cluster[Symbol.asyncDispose]());

async function valuesOf(topic: string, reader = cluster.ottla): Promise<string[]> {
  const values: string[] = [];
  for await (const { value } of reader.consumer({ assign: [topic], offsetReset: "earliest", until: "end" })) values.push(String(value));
  return values;
}

type Start = (ottla: Ottla, callback: () => Promise<void>) => Promise<unknown>;

const group = { group: "g", topics: ["in"], offsetReset: "earliest" } as const;
const jobs = { shareGroup: "g", topics: ["in"] } as const;
const lastAttempt = { retry: { attempts: 1 }, deadLetterTopic: "failed" };

const recordCallbacks: [string, Start][] = [
  ...grpcCases<[string, Start]>(
    ["a job", (ottla, eachRecord) => ottla.consumer(jobs).run({ ...lastAttempt, eachRecord })],
    ["a job with a timeout", (ottla, eachRecord) => ottla.consumer(jobs).run({ ...lastAttempt, timeoutMs: 60_000, eachRecord })],
  ),
  ["run", (ottla, eachRecord) => ottla.consumer(group).run({ eachRecord })],
  ["run with a timeout", (ottla, eachBatch) => ottla.consumer(group).run({ timeoutMs: 60_000, eachBatch })],
  ["run with dead letters", (ottla, eachRecord) => ottla.consumer(group).run({ ...lastAttempt, concurrency: 2, eachRecord })],
  ["run with assign", (ottla, eachRecord) => ottla.consumer({ group: "g", assign: ["in"], offsetReset: "earliest" }).run({ eachRecord })],
  ["runExactlyOnce", (ottla, eachRecord) => ottla.consumer(group).runExactlyOnce({ eachRecord })],
];
const otherCallbacks: [string, Start][] = [
  ["onAssigned", (ottla, onAssigned) => ottla.consumer({ ...group, onAssigned }).run({ eachRecord() {} })],
  ["a transaction", (ottla, callback) => ottla.producer({ transactionalId: "t" }).transaction(callback)],
];

/** How often a second process gets a record, once the first has closed. */
async function deliveriesToNextProcess(start: Start): Promise<number> {
  const next = newClient();
  let deliveries = 0;
  const running = start(next, async () => void deliveries++);
  await cluster.clock.advance(5_000);
  await run(Promise.all([next.close(), running]));
  return deliveries;
}

/** Starts a callback that calls `close` and then uses the client in every way. */
async function closeDuringCallback(start: Start, close: () => unknown): Promise<void> {
  const producer = client.producer();
  const running = start(client, async () => {
    await close();
    await delay(cluster.clock, 1_000);
    await producer.send("out", { value: "shared producer" });
    await client.producer().send("out", { value: "own producer" });
    await client.admin().listTopics();
  });
  await run(running);
  await run(client.close());
  expect(await run(valuesOf("out"))).toEqual(["shared producer", "own producer"]);
  expect(await run(valuesOf("failed"))).toEqual([]);
  expect(() => client.producer()).toThrow(expect.objectContaining({ name: "ClosedError" }));
}

describe.each<[string, () => unknown]>([
  ["from outside", () => void cluster.clock.soon(() => void client.close())],
  ["by the callback, which awaits that", () => client.close()],
])("when the client is closed %s", (_, close) => {
  test.each(recordCallbacks)("%s can still send, and its record is finished", async (_, start) => {
    await closeDuringCallback(start, close);
    expect(await deliveriesToNextProcess(start)).toBe(0);
  });

  test.each(otherCallbacks)("%s can still send", (_, start) => closeDuringCallback(start, close));
});

test("onRevoked can send while the client closes", async () => {
  const producer = client.producer();
  const onRevoked = async (): Promise<void> => void (await producer.send("out", { value: "revoked" }));
  await run(client.consumer({ ...group, onRevoked }).run({ eachRecord: () => void client.close() }));
  await run(client.close());
  expect(await run(valuesOf("out"))).toEqual(["revoked"]);
});

grpcTest("a job can read a topic while the client closes", async () => {
  let read: string[] = [];
  const running = client.consumer(jobs).run({
    async eachRecord() {
      void client.close();
      read = await valuesOf("in", client);
    },
  });
  await run(running);
  await run(client.close());
  expect(read).toEqual(["job"]);
});

grpcTest("a close that a job starts but does not await resolves only after the job", async () => {
  const events: string[] = [];
  const running = client.consumer(jobs).run({
    async eachRecord() {
      void client.close().then(() => events.push("closed"));
      await delay(cluster.clock, 1_000);
      events.push("finished");
    },
  });
  await run(running);
  await cluster.clock.advance(1_000);
  expect(events).toEqual(["finished", "closed"]);
});

grpcTest("a job that closes another client waits for that client's records", async () => {
  let stored: string[] = [];
  const worker = client.consumer(jobs);
  const running = worker.run({
    async eachRecord() {
      const other = newClient();
      void other.producer().send("out", { value: "flushed" });
      cluster.slow(100);
      await other.close();
      stored = await valuesOf("out");
      await worker.close();
    },
  });
  await run(running);
  await run(client.close());
  expect(stored).toEqual(["flushed"]);
});

test("onAssigned can await the close of its consumer", async () => {
  let revoked = 0;
  const consumer = client.consumer({ ...group, onAssigned: (_, own) => own.close(), onRevoked: () => void revoked++ });
  await run(consumer.run({ eachRecord() {} }));
  await run(client.close());
  expect(revoked).toBe(1);
});

test.each(recordCallbacks.filter(([name]) => name === "a job" || name === "run with dead letters"))(
  "%s that fails because the shutdown closed its producer first keeps its attempt",
  async (_, start) => {
    const producer = client.producer();
    await run(
      start(client, async () => {
        void client.close();
        await producer.close();
        await producer.send("out", { value: "too late" });
      }),
    );
    await run(client.close());
    expect(await run(valuesOf("failed"))).toEqual([]);
    expect(await deliveriesToNextProcess(start)).toBe(1);
  },
);

test("on a silent network the client closes within the grace period of Kubernetes, and rejects its records", async () => {
  const producer = client.producer();
  await run(
    new Promise<void>(
      (resolve) => void client.consumer(group).run({ eachRecord: () => producer.send("out", { value: "a" }).then(() => resolve()) }),
    ),
  );
  cluster.program.network.setFault({ stalled: true });
  const unsent = producer.send("out", { value: "b" }).catch((error: unknown) => error);
  await cluster.clock.run(client.close(), 25_000);
  expect(await unsent).toMatchObject({ name: "ProduceError", outcome: "unknown" });
  cluster.program.network.setFault({});
});

test("on a silent network the client closes within 28 s even while a callback waits for its send", async () => {
  const producer = client.producer();
  let unsent: Promise<unknown> | null = null;
  const eachRecord = async (): Promise<void> => {
    cluster.program.network.setFault({ stalled: true });
    await (unsent = producer.send("out", { value: "a" }));
  };
  client
    .consumer(group)
    .run({ eachRecord })
    .catch(() => {});
  await cluster.clock.runUntil(() => unsent !== null);
  await cluster.clock.run(client.close(), 28_000).finally(() => cluster.program.network.setFault({}));
  await expect(unsent).rejects.toMatchObject({ name: "ProduceError" });
});

test("a callback that needs no broker gets its 30 s on a silent network", async () => {
  let state = "waiting";
  const eachRecord = async (): Promise<void> => {
    cluster.program.network.setFault({ stalled: true });
    state = "running";
    await delay(cluster.clock, 28_000);
    state = "finished";
  };
  client
    .consumer(group)
    .run({ eachRecord })
    .catch(() => {});
  await cluster.clock.runUntil(() => state === "running");
  await cluster.clock.run(client.close()).finally(() => cluster.program.network.setFault({}));
  expect(state).toBe("finished");
});

grpcTest("a job can await the disposal of its worker", async () => {
  const worker = client.consumer(jobs);
  await run(worker.run({ eachRecord: () => worker[Symbol.asyncDispose]() }));
  await run(client.close());
  expect(await deliveriesToNextProcess((ottla, eachRecord) => ottla.consumer(jobs).run({ eachRecord }))).toBe(0);
});

describe.each([...recordCallbacks, ...otherCallbacks])("%s", (_, start) => {
  test("can await close later", () =>
    closeDuringCallback(start, async () => {
      const closed = client.close();
      await delay(cluster.clock, 200);
      await closed;
    }));
});

describe.each([0, 1])("a callback that calls close after %i pauses", (pauses) => {
  const start = recordCallbacks[0]?.[1];

  /** @param close gets a promise that ends the callback in any case */
  async function errorsWhile(close: (end: Promise<void>) => Promise<unknown>): Promise<string[]> {
    const errors: string[] = [];
    const logger = { ...silentLogger, error: (_: unknown, text?: string) => void errors.push(String(text)) };
    client = new Ottla({ bootstrap: BOOTSTRAP, host: cluster.program, logger });
    const running = start?.(client, async () => {
      if (pauses > 0) await delay(cluster.clock, 1);
      await close(delay(cluster.clock, 2_000));
    });
    await run(Promise.resolve(running));
    await run(client.close());
    return errors;
  }

  test("gets an error in the log if it waits for close in a way that the client cannot detect", async () => {
    const errors = await errorsWhile(
      (end) => new Promise((resolve) => [client.close(), end].map((each) => each.then(() => resolve(null)))),
    );
    expect(errors).toEqual([expect.stringContaining("void ottla.close()")]);
  });

  test("gets no error in the log if it ignores the promise", async () => {
    expect(await errorsWhile((end) => (void client.close(), end))).toEqual([]);
  });
});

test("a callback that outlasts close is reported as an error, because its record is delivered again", async () => {
  const errors: unknown[] = [];
  const logger = { ...silentLogger, error: (_: unknown, message?: string) => void errors.push(message) };
  const closing = new Ottla({ bootstrap: BOOTSTRAP, host: cluster.program, logger });
  let hasBegun = false;
  void closing.consumer(group).run({ eachRecord: () => new Promise(() => (hasBegun = true)) });
  await cluster.clock.runUntil(() => hasBegun);
  await cluster.clock.run(closing.close(), 40_000);
  expect(errors).toContainEqual(expect.stringContaining("delivered again"));
});
