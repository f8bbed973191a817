import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { expect, test, vi } from "vitest";
import { command } from "./command.test.kit.ts";

test("a read from an offset before a removed tombstone prints the records and a warning", { tags: "slow" }, async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const consume = async (...args: string[]): Promise<{ code: number; output: string; errors: string }> => {
    const { code, printed } = command(node, "consume", "users", "--format", "%k\\n", ...args);
    return { code: await code, ...printed };
  };
  await ottla.admin().alterConfigs([{ resource: { broker: 1 }, set: { "log.cleaner.backoff.ms": "20" } }]);
  const configs = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1", "delete.retention.ms": "0" };
  await ottla.admin().createTopic({ name: "users", partitions: 1, configs });
  const producer = ottla.producer();
  for (const value of ["Ann", null]) await producer.send("users", { key: "ann", value });
  await vi.waitFor(
    async () => {
      // New records make the log due for compaction.
      await producer.send("users", { key: "bob", value: "Bob" });
      expect((await consume()).output).not.toContain("ann");
    },
    { timeout: 20_000, interval: 100 },
  );
  expect(await consume("--from", "1", "--count", "1")).toEqual({
    code: 0,
    output: "bob\n",
    errors: expect.stringMatching(/^Warning: Compaction has removed tombstones in offsets 1 to 1 of users-0.*\n$/),
  });
  expect(await consume("--from", "-1", "--count", "1")).toEqual({ code: 0, output: "bob\n", errors: "" });
});
