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
