import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

test("the group that is behind is found among more than a thousand, whatever its name", { tags: "slow" }, async () => {
  const admin = node.ottla.admin();
  await admin.createTopic({ name: "orders", partitions: 1 });
  await node.ottla.producer().send("orders", { value: "1" });
  const names = Array.from({ length: 1000 }, (_, at) => `done-${at}`);
  await Promise.all(names.map((group) => admin.commitGroupOffsets(group, [{ topic: "orders", partition: 0, offset: 1 }])));
  await admin.commitGroupOffsets("slow", [{ topic: "orders", partition: 0, offset: 0 }]);
  const { code, printed } = command(node, "group", "list", "--behind", "--json");
  expect(await code).toBe(0);
  expect(JSON.parse(printed.output)).toMatchObject([{ group: "slow", lag: 1 }]);
  expect(printed.errors).toBe("");
});

async function run(...words: string[]): Promise<{ output: string; errors: string }> {
  const { code, printed } = command(node, ...words);
  expect(await code).toBe(0);
  return printed;
}

test("the lag in a partition without a commit counts only new records, in every command", { tags: "slow" }, async () => {
  const admin = node.ottla.admin();
  await admin.createTopic({ name: "refunds", partitions: 2 });
  await node.ottla.producer().send("refunds", { value: "old", partition: 1, timestamp: Date.now() - 60_000 });
  await admin.commitGroupOffsets("stopped", [{ topic: "refunds", partition: 0, offset: 0 }]);
  await using consumer = node.ottla.consumer({ group: "new", topics: ["refunds"], autoCommit: false });
  await new Promise((resolve) => void consumer.run({ eachRecord: resolve }));
  expect((await run("group", "describe", "stopped")).output).toContain("Caught up");
  await node.ottla.producer().send("refunds", { value: "new", partition: 1 });
  const behind: unknown = JSON.parse((await run("group", "list", "--behind", "--json")).output);
  for (const group of ["stopped", "new"]) {
    expect(behind).toContainEqual(expect.objectContaining({ group, lag: 1 }));
    expect((await run("group", "describe", group)).output).toContain("1 offset behind");
    expect((await run("group", "offsets", group)).output).toMatch(/refunds +1 +- +2 +1 /);
  }
});

test("many unused groups are left out of the list, which says how to see them", { tags: "slow" }, async () => {
  await using own = await TestNode.start();
  await own.ottla.admin().createTopic({ name: "orders", partitions: 1 });
  await own.ottla.admin().commitGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 0 }]);
  const { cluster } = own.ottla.context;
  const metadata = { names: ["orders"], topicIds: [], allTopics: false, allowAutoCreation: false };
  const { topics } = await cluster.call("metadata", { case: "metadata", value: metadata });
  const offsets = topics.map(({ topicId }) => ({ topicId, partition: 0, offset: 0, leaderEpoch: -1, metadata: "" }));
  const addUnusedGroup = async (group: string): Promise<void> => {
    const value = { group, offsets, retentionMs: 1, member: undefined, transaction: undefined };
    await cluster.call("commitOffsets", { case: "commitOffsets", value });
    await expect.poll(() => own.ottla.admin().listGroups()).toContainEqual(expect.objectContaining({ group, unused: true }));
  };
  const list = async (...words: string[]): Promise<[number, string]> => {
    const { code, printed } = command(own, "group", ...words, "--json");
    await code;
    return [(JSON.parse(printed.output) as unknown[]).length, printed.errors];
  };
  await Promise.all(Array.from({ length: 10 }, (_, at) => addUnusedGroup(`dead-${at}`)));
  expect(await list("list")).toEqual([11, ""]);
  await addUnusedGroup("dead-10");
  const hint: unknown = expect.stringMatching(/^11 groups are left out.*--all/);
  expect([await list("list"), await list("describe")]).toEqual([
    [1, hint],
    [1, hint],
  ]);
  expect(await list("list", "--all")).toEqual([12, ""]);
});

test("offsets that include transaction markers are not called records", { tags: "slow" }, async () => {
  await node.ottla.admin().createTopic({ name: "payments", partitions: 1 });
  await using producer = node.ottla.producer({ transactionalId: "payer" });
  for (const value of ["1", "2"]) await producer.transaction((tx) => tx.send("payments", { value }));
  await node.ottla.admin().commitGroupOffsets("audit", [{ topic: "payments", partition: 0, offset: 0 }]);
  await expect.poll(() => node.ottla.admin().groupLag("audit")).toMatchObject([{ lag: 4 }]);
  expect((await run("topic", "describe", "payments")).output).toContain("\nAt most 4 records\n");
  expect((await run("offsets", "topic", "payments")).output).toMatch(/END +OFFSETS\n/);
  expect((await run("group", "describe", "audit")).output).toContain("4 offsets behind");
  expect((await run("topic", "trim", "payments", "--before", "2", "--dry-run")).output).toContain("the records at 2 of the 4 offsets");
});
