import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

const start = Date.now() - 3_600_000;
let node: TestNode;

beforeAll(async () => void (node = await TestNode.start()));
afterAll(() => node[Symbol.asyncDispose]());

/** Writes each record in a transaction of its own, an hour after its time. */
async function backfill(topic: string, partitions: readonly number[]): Promise<void> {
  await node.ottla.admin().createTopic({ name: topic, partitions: 2 });
  await using producer = node.ottla.producer({ transactionalId: topic });
  for (const [id, partition] of partitions.entries())
    await producer.transaction((tx) => tx.send(topic, { value: String(id), partition, timestamp: start + id }));
}

async function run(...args: string[]): Promise<{ values: string; errors: string }> {
  const { printed, code } = command(node, ...args);
  expect(await code).toBe(0);
  const values = [...printed.output.matchAll(/"value":"?(\d)/g)].map(([, value]) => Number(value));
  return { values: values.toSorted((a, b) => a - b).join(""), errors: printed.errors };
}

test.each([
  ["consume", "--to", "--json"],
  ["capture", "--until"],
])("%s goes by the times of the records, also where one partition has only older ones", async (name, until, ...rest) => {
  await backfill(name, [1, 1, 1, 0, 0, 0, 0, 0]);
  expect(await run(name, name, "--from", `@${start + 2}`, until, `@${start + 5}`, ...rest)).toEqual({ values: "234", errors: "" });
});

test("consume --to a time warns of records in an open transaction, and not once the transaction is aborted", async () => {
  await backfill("open", [0, 0]);
  await using producer = node.ottla.producer({ transactionalId: "open" });
  const consume = (): ReturnType<typeof run> => run("consume", "open", "--to", `@${start + 5}`, "--json");
  let meanwhile;
  const aborted = producer.transaction(async (tx) => {
    await tx.send("open", { value: "2", partition: 0, timestamp: start + 2 });
    meanwhile = await consume();
    throw new Error("cancelled");
  });
  await expect(aborted).rejects.toThrow("cancelled");
  expect(meanwhile).toEqual({ values: "01", errors: expect.stringContaining("open transaction are not read") });
  await expect.poll(consume).toEqual({ values: "01", errors: "" });
});
