import { once } from "node:events";
import type { Transaction } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => void (node = await TestNode.start()));
afterAll(() => node[Symbol.asyncDispose]());

async function consume(...args: string[]): Promise<{ code: number; output: string; errors: string }> {
  const { code, printed } = command(node, "consume", ...args);
  return { code: await code, ...printed };
}

/** Does `work` in a transaction, which stays open until `commit` is called. */
async function openTransaction(id: string, work: (tx: Transaction) => Promise<unknown>): Promise<{ commit: () => Promise<void> }> {
  const producer = node.ottla.producer({ transactionalId: id });
  const released = new AbortController();
  const release = once(released.signal, "abort");
  let ended = Promise.resolve();
  await new Promise<void>((resolve, reject) => {
    ended = producer.transaction(async (tx) => {
      await work(tx);
      resolve();
      await release;
    });
    ended.catch(reject);
  });
  return {
    commit: async () => {
      released.abort();
      await ended;
      await producer.close();
    },
  };
}

test(
  "a reader is told that acknowledged records wait for an open transaction, and gets them once it has ended",
  { tags: "slow" },
  async () => {
    await node.ottla.admin().createTopic({ name: "orders", partitions: 1 });
    await node.ottla.producer().send("orders", { value: "before" });
    const { commit } = await openTransaction("shop", (tx) => tx.send("orders", { value: "within" }));
    await node.ottla.producer().send("orders", { value: "after" });
    const told =
      "Records that wait for the end of an open transaction are not read: orders/0 from offset 1. ottla transaction list --open shows it\n";
    expect(await consume("orders")).toEqual({ code: 0, output: "before\n", errors: told });
    expect(await consume("orders", "-g", "billing")).toEqual({ code: 0, output: "before\n", errors: told });
    expect(await consume("orders", "--to", "1")).toEqual({ code: 0, output: "before\n", errors: "" });
    expect(await consume("orders", "--isolation", "read_uncommitted")).toEqual({ code: 0, output: "before\nwithin\nafter\n", errors: "" });
    expect(await consume("orders", "--from", "-1")).toEqual({ code: 0, output: "before\n", errors: told });
    const capture = command(node, "capture", "orders");
    expect([await capture.code, capture.printed.errors]).toEqual([0, told]);
    await commit();
    expect(await consume("orders")).toEqual({ code: 0, output: "before\nwithin\nafter\n", errors: "" });
    expect(await consume("orders", "-g", "billing")).toEqual({ code: 0, output: "within\nafter\n", errors: "" });
  },
);

test(
  "a reader whose group waits for a transaction that commits its offsets says so once, and goes on after it",
  { tags: "slow" },
  async () => {
    await node.ottla.admin().createTopic({ name: "payments", partitions: 2 });
    await node.ottla.producer().sendAll(
      "payments",
      [0, 1].map((partition) => ({ partition, value: `in ${partition}` })),
    );
    const former = node.ottla.consumer({
      assign: ["payments"],
      group: "cashier",
      offsetReset: "earliest",
      autoCommit: false,
      until: "end",
    });
    for await (const _ of former);
    const { commit } = await openTransaction("cashier", (tx) => tx.commitOffsets(former));
    await node.ottla.producer().send("payments", { partition: 0, value: "new" });
    const next = command(node, "consume", "payments", "-g", "cashier");
    const told =
      'Waiting: group "cashier" waits for the end of a transaction that commits its offsets; ottla transaction list --open shows it, and ottla transaction abort ends it\n';
    await expect.poll(() => next.printed.errors).toBe(told);
    await commit();
    expect([await next.code, next.printed]).toEqual([0, { output: "new\n", errors: told }]);
    await former.close();
  },
);

test("--from -3 prints the last three records, although transaction markers take up offsets between them", { tags: "slow" }, async () => {
  await node.ottla.admin().createTopic({ name: "letters", partitions: 2 });
  await using producer = node.ottla.producer({ transactionalId: "letters" });
  for (const value of ["a", "b", "c", "d", "e"])
    await producer.transaction(async (tx) => void (await tx.send("letters", { partition: 0, value })));
  expect(await consume("letters", "--from", "-3")).toEqual({ code: 0, output: "c\nd\ne\n", errors: "" });
  expect(await consume("letters", "--from", "-9")).toEqual({ code: 0, output: "a\nb\nc\nd\ne\n", errors: "" });
  expect(await consume("letters", "--from", "-0")).toEqual({ code: 0, output: "", errors: "" });
});
