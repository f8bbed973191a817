import { type ConsumerRecord, Ottla, type TopicPartition } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type EndOffsetTracker, findEndOffsets } from "@ottla/records";
import { monitorBatches } from "./read-monitor.ts";

const assigned: TopicPartition[] = [{ topic: "orders", partition: 0 }];
const never = new AbortController().signal;
let node: TestNode;
let ottla: Ottla;
let printed: string[];

beforeEach(async () => {
  node = await TestNode.start();
  printed = [];
  ottla = new Ottla({ bootstrap: node.bootstrap, requestTimeoutMs: 2_000 });
  await ottla.admin().createTopics([{ name: "orders" }]);
  await ottla.producer().send("orders", { value: "before" });
});

afterEach(async () => {
  await ottla.close();
  await node[Symbol.asyncDispose]();
});

function read(ends: EndOffsetTracker | null): AsyncIterator<{ records: readonly ConsumerRecord[] }> {
  const terminal = { interactive: false, write: async () => {}, error: (text: string) => void printed.push(text) };
  const consumer = ottla.consumer({ assign: ["orders"], offsetReset: "earliest" });
  return monitorBatches(consumer.batches(), { ottla, assigned, ends, terminal, position: (one) => consumer.position(one) })[
    Symbol.asyncIterator
  ]();
}

test("reading ends when all records before its end have been deleted", { tags: "slow" }, async () => {
  const { ends } = await findEndOffsets(ottla, assigned, { kind: "end" }, { signal: never, isolation: "read_committed" });
  await ottla.admin().deleteRecords([{ topic: "orders", partition: 0, before: "end" }]);
  expect(await read(ends).next()).toMatchObject({ done: true });
});

test(
  "a leader that is gone is an error when reading has an end; with --follow it is reported and waited for",
  { tags: "slow" },
  async () => {
    const bounded = read((await findEndOffsets(ottla, assigned, { kind: "end" }, { signal: never, isolation: "read_committed" })).ends);
    const following = read(null);
    await Promise.all([bounded.next(), following.next()]);
    await node.stop();
    const next = following.next();
    await expect(bounded.next()).rejects.toThrow("Cannot list the offsets of");
    await expect.poll(() => printed).toEqual([expect.stringMatching(/^Some partitions cannot be read now; waiting for them\. /)]);
    await node.startAgain();
    await ottla.producer().send("orders", { value: "after" });
    expect((await next).value).toMatchObject({ records: [{ offset: 1 }] });
    expect(printed.slice(1)).toEqual(["Reading has resumed\n"]);
  },
);
