import { UnrecoverableError } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

test("group describe leads to the default dead-letter topic of a share group", { tags: "slow" }, async () => {
  await using node = await TestNode.start();
  await node.ottla.producer().send("emails", { value: "no address" });
  const stop = new AbortController();
  await node.ottla.consumer({ shareGroup: "senders", topics: ["emails"] }).run({
    signal: stop.signal,
    eachRecord() {
      stop.abort();
      throw new UnrecoverableError("no address");
    },
  });
  const { code, printed } = command(node, "group", "describe", "senders");
  expect(await code).toBe(0);
  expect(printed.output).toContain("ottla topic send-back ottla-dead-letters-senders");
  expect(printed.output).toMatch(/\nDead jobs\. At least 1 job has failed for good, the last one .* ago\.\n/);
  expect(printed.output).toContain("REPEATED and DEAD start again at 0");
});
