import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

test("group describe says at once that a consumer has stopped", { tags: "slow" }, async () => {
  await using node = await TestNode.start();
  const producer = node.ottla.producer();
  await producer.send("orders", { value: "tea" });
  {
    await using consumer = node.ottla.consumer({ group: "billing", topics: ["orders"], offsetReset: "earliest", until: "end" });
    await consumer.run({ eachRecord() {} });
  }
  const describe = async (...flags: string[]): Promise<string> => {
    const { code, printed } = command(node, "group", "describe", "billing", ...flags);
    expect(await code).toBe(0);
    return printed.output;
  };
  expect(await describe()).toContain("\nCaught up. ");
  await producer.send("orders", { value: "more tea" });
  expect(await describe()).toContain("\nNo members. No consumer of the group is running");
  expect(JSON.parse(await describe("--json"))).toMatchObject([{ verdict: { tone: "bad", title: "No members" } }]);
});
