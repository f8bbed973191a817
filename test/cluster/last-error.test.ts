// An error that ends a wait names the last error that was retried during that wait.
import type { ProducerOptions } from "@ottla/client";
import { deadline, silentLogger } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const FULL_DISK = "bytes are free at /data/log";
const REFUSED = /refuse/i;

async function start(port: number) {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1]);
  const logged: string[] = [];
  const log = (fields: { error?: unknown }, text: string): void => void logged.push(`${text} (${String(fields.error)})`);
  const ottla = nodes.client(`node-1:${port}`, { logger: { ...silentLogger, warn: log, error: log } });
  await clock.run(ottla.admin().createTopic({ name: "t", partitions: 1 }));
  await clock.run(ottla.producer().send("t", { value: "first" }));
  const restart = async (settings = {}): Promise<void> => {
    await nodes.stop(1);
    await nodes.start([1], [1], settings);
  };
  return {
    nodes,
    clock,
    ottla,
    logged,
    restart,
    async producerOnFullDisk(options: ProducerOptions) {
      await restart({ "log.min.free.bytes": 2 ** 52 });
      await clock.advance(5_000);
      return ottla.producer(options);
    },
    failure: (promise: Promise<unknown>): Promise<Error> =>
      clock.run(
        promise.then(
          () => new Error("it has succeeded"),
          (error: Error) => error,
        ),
      ),
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

describe.each([
  { protocol: "gRPC", port: 9093 },
  { protocol: "Kafka's protocol", port: 9092 },
])("over $protocol", ({ port }) => {
  test("a transaction that times out on a full disk names the disk, and a later one that is merely slow does not", async () => {
    await using w = await start(port);
    const producer = await w.producerOnFullDisk({ transactionalId: "p", transactionTimeoutMs: 5_000 });
    const error = await w.failure(producer.transaction((tx) => tx.send("t", { value: "a" })));
    expect(error).toMatchObject({ name: "TransactionError", error: "TRANSACTION_ABORTABLE", outcome: "aborted" });
    expect(error.message).toMatch(/^The transaction of "p" was aborted: it was open for longer than 5000 ms/);
    expect(error.message).toContain(FULL_DISK);

    await w.restart();
    const slow = producer.transaction(async (tx) => {
      await tx.send("t", { value: "b" });
      await new Promise<void>((resolve) => void w.clock.after(20_000, resolve));
    });
    const { message } = await w.failure(slow);
    expect(message).toContain("open for longer than 5000 ms");
    expect(message).not.toContain(FULL_DISK);
  });

  test("a transaction that times out waiting for its turn names the open transaction's error", async () => {
    await using w = await start(port);
    const producer = await w.producerOnFullDisk({ transactionalId: "p", deliveryTimeoutMs: 5_000 });
    const first = producer.transaction((tx) => tx.send("t", { value: "a" })).catch(() => {});
    const error = await w.failure(producer.transaction(() => {}));
    await w.clock.run(first);
    expect(error).toMatchObject({ error: "CONCURRENT_TRANSACTIONS", message: expect.stringContaining(FULL_DISK) });
  });

  test("on a full disk every send names the disk, also those that were never sent or found the buffer full", async () => {
    await using w = await start(port);
    const producer = await w.producerOnFullDisk({ deliveryTimeoutMs: 5_000, batchBytes: 16_384, maxBufferedBytes: 1 << 20 });
    const sends = Array.from({ length: 100 }, () => producer.send("t", { value: Buffer.alloc(20_000) }).then(String, String));
    const messages = await w.clock.run(Promise.all(sends));
    expect(messages.at(-1)).toContain("stayed full");
    expect(messages.filter((message) => !message.includes(FULL_DISK))).toEqual([]);
  });

  test("a producer that is closed on a full disk names the disk in its log and for every record", async () => {
    await using w = await start(port);
    const producer = await w.producerOnFullDisk({ batchBytes: 16_384, maxBufferedBytes: 1 << 20 });
    const sends = Array.from({ length: 100 }, () => producer.send("t", { value: Buffer.alloc(20_000) }).then(String, String));
    await w.clock.run(producer.close({ timeoutMs: 3_000 }));
    const messages = await Promise.all(sends);
    expect(messages.at(-1)).toContain("closed before the record was sent");
    expect(messages.filter((message) => !message.includes(FULL_DISK))).toEqual([]);
    expect(w.logged.find((line) => line.startsWith("the producer was closed"))).toContain(FULL_DISK);
  });

  test("a tick that times out while it sends to a broker that is down says so", async () => {
    await using w = await start(port);
    const schedule = w.ottla.schedule({ name: "report", everyMs: 60_000 });
    const running = schedule.run({ timeoutMs: 2_000, eachTick: (_, tx) => tx.send("ticks", { value: "tick" }) });
    await w.clock.advance(5_000);
    await w.nodes.start([2], [1]);
    await w.clock.run(w.ottla.admin().createTopic({ name: "ticks", assignments: [[2]] }));
    await w.nodes.stop(2);
    await w.clock.advance(60_000);
    await w.clock.run(Promise.all([schedule.close(), running]));
    expect(w.logged.join("\n")).toMatch(/eachTick took longer than 2000 ms; last error: .*(no leader|node-2)/);
  });

  test("an admin call that waits for metadata names the refused connection", async () => {
    await using w = await start(port);
    await w.nodes.stop(1);
    const error = await w.failure(w.ottla.admin().listOffsets([{ topic: "t", partition: 0, at: "earliest" }], { timeoutMs: 3_000 }));
    expect(error).toMatchObject({ name: "AdminError", error: "REQUEST_TIMED_OUT", message: expect.stringMatching(REFUSED) });
  });

  test("a deadline that ends a call names the call's last error, and an application's own abort reason stays as it is", async () => {
    await using w = await start(port);
    await w.nodes.stop(1);
    const { signal } = deadline(w.clock, 3_000, "Listing");
    const error = await w.failure(w.ottla.admin().listTopics({ signal }));
    expect(error).toMatchObject({ name: "TimeoutError", cause: { name: "ConnectionError" } });
    expect(error.message).toMatch(/^Listing took longer than 3000 ms; last error: .*refuse/i);

    const own = new AbortController();
    w.clock.after(3_000, () => own.abort(new DOMException("mine", "TimeoutError")));
    expect(await w.failure(w.ottla.admin().listTopics({ signal: own.signal }))).toBe(own.signal.reason);
    expect(own.signal.reason.message).toBe("mine");
  });

  test("a deadline that ends a consumer, as when a relay or a schedule reads its topic, names the failing fetch", async () => {
    await using w = await start(port);
    const { signal } = deadline(w.clock, 20_000, "Reading");
    const reading = w.ottla.consumer({ assign: [{ topic: "t", offset: "beginning" }], signal }).run({ eachRecord: () => {} });
    await w.clock.advance(1_000);
    await w.nodes.stop(1);
    await w.clock.run(reading);
    expect(signal.reason.message).toMatch(/^Reading took longer than 20000 ms; last error: .*node-1/);
  });
});

test("a job whose lock expires names the error of its renewals", async () => {
  await using w = await start(9093);
  await w.clock.run(w.ottla.admin().alterGroupConfigs("workers", { "share.record.lock.duration.ms": "15000" }));
  const reasons: Error[] = [];
  const worker = w.ottla.consumer({ shareGroup: "workers", topics: ["t"] });
  const running = worker.run({
    eachRecord: (_, { signal }) =>
      new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve(void reasons.push(signal.reason)))),
  });
  await w.clock.advance(3_000);
  await w.clock.run(w.ottla.producer().send("t", { value: "job" }));
  await w.clock.advance(1_000);
  w.nodes.kill(1);
  await w.clock.advance(30_000);
  await w.clock.run(Promise.all([worker.close(), running]));
  expect(reasons[0]?.message).toMatch(/has not renewed the lock .*; last error: .*node-1/);
});
