import { Ottla } from "@ottla/client";
import type { Clock } from "@ottla/host";
import type { RecordDecoder } from "@ottla/records";
import { TestNode } from "@ottla/testbed";
import { expect, test, vi } from "vitest";
import { copyRecords, type ResponseOutput } from "../../packages/gateway/src/reading/copy-records.ts";
import { planRead, readBatches, type ReadProgress } from "../../packages/gateway/src/reading/reading.ts";
import { ReadingThread } from "../../packages/gateway/src/thread/reading-thread.ts";

const { signal } = new AbortController();
const wanted = { owner: "me", topic: "orders", from: "beginning", follow: false, filter: { where: [] }, limit: Infinity };

/** Creates `orders` with ten partitions, of which the first three have one record each. */
async function fill(ottla: Ottla): Promise<void> {
  await ottla.admin().createTopic({ name: "orders", partitions: 10 });
  const records = [0, 1, 2].map((partition) => ({ partition, value: "x" }));
  await ottla.producer().sendAll("orders", records);
}

test("planning a read lists each kind of offset once, and all of them with the same metadata", async () => {
  await using node = await TestNode.start();
  await using writer = new Ottla({ bootstrap: node.bootstrap });
  await fill(writer);
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.connect();
  const call = vi.spyOn(ottla.context.cluster, "call");
  await planRead(ottla, wanted, signal);
  const calls = call.mock.calls.map(([name]) => name);
  expect(calls).toEqual(["metadata", "metadata", "listOffsets", "listOffsets", "listOffsets", "metadata"]);
});

test("a read leaves out the partitions that have nothing for it, and still reports its progress", { tags: "slow" }, async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await fill(ottla);
  const consumer = vi.spyOn(ottla, "consumer");
  const plan = await planRead(ottla, { ...wanted, progress: true }, signal);
  const advanced = Promise.withResolvers<ReadProgress>();
  await using batches = readBatches(
    ottla,
    plan,
    signal,
    () => {},
    (progress) => progress.searched > 0 && advanced.resolve(progress),
  );
  await batches.next();
  await batches.next();
  expect(await advanced.promise).toMatchObject({ of: 3 });
  expect(consumer.mock.calls).toMatchObject([[{ assign: [{ partition: 0 }, { partition: 1 }, { partition: 2 }] }]]);
});

test("a read that may continue in the main thread leaves the worker only the rest", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await fill(ottla);
  const lines: string[] = [];
  const output: ResponseOutput = { isFull: false, write: async (text) => void lines.push(String(text)), chargeCpuTime: async () => {} };
  const copy = { ottla, decoder: null, isEvents: false, output, signal, maxRecords: 1 };
  const rest = await copyRecords({ ...copy, reading: await planRead(ottla, wanted, signal), mayContinue: () => lines.length < 2 });
  expect(lines).toHaveLength(2);
  if (rest === null) expect.unreachable();
  expect(await copyRecords({ ...copy, reading: rest, mayContinue: () => true })).toBeNull();
  expect(lines.map((line) => JSON.parse(line).partition).sort((one, other) => one - other)).toEqual([0, 1, 2]);
});

test("the records before a failure leave the response's buffer before the failure breaks it off", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await fill(ottla);
  let [written, sent] = [0, 0];
  const write = async (): Promise<void> => {
    written++;
    // Node.js corks a response until the next tick.
    process.nextTick(() => sent++);
  };
  const decode: RecordDecoder["decode"] = (record) => {
    if (written === 2) throw new Error("unreadable");
    return record;
  };
  const decoder = { prepare: () => null, decode } as unknown as RecordDecoder;
  const output: ResponseOutput = { isFull: false, write, chargeCpuTime: async () => {} };
  const reading = await planRead(ottla, wanted, signal);
  const copying = copyRecords({ ottla, reading, decoder, isEvents: false, output, signal, maxRecords: Infinity });
  expect(await copying.catch(() => sent)).toBe(2);
});

test("occasional reads start no thread, and frequent ones do", () => {
  let nowMs = 0;
  const thread = new ReadingThread({ monotonicMs: () => nowMs } as Clock, () => expect.unreachable());
  const readEvery = (ms: number): boolean[] =>
    Array.from({ length: 10 }, () => {
      nowMs += ms;
      return thread.postponeStart(100);
    });
  expect(readEvery(10_000)).not.toContain(false);
  expect(readEvery(1000).at(-1)).toBe(false);
});
