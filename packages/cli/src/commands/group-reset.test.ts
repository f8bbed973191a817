import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

async function reset(...args: string[]): Promise<unknown> {
  const { code, printed } = command(node, "group", "reset-offsets", "senders", "--json", ...args);
  expect([await code, printed.errors]).toEqual([0, expect.not.stringContaining("Cannot")]);
  return JSON.parse(printed.output);
}

test("for a share group, --to-current and --shift-by count from its first unfinished job", { tags: "slow" }, async () => {
  const { ottla } = node;
  await ottla.admin().createTopic({ name: "emails", partitions: 1 });
  await ottla.producer().sendAll("emails", [{ value: "1" }, { value: "2" }, { value: "3" }]);
  const stop = new AbortController();
  await ottla.consumer({ shareGroup: "senders", topics: ["emails"] }).run({
    signal: stop.signal,
    eachRecord({ value }) {
      if (String(value) === "3") stop.abort();
    },
  });
  await ottla.producer().send("emails", { value: "4" });
  expect(await reset("--all-topics", "--to-current")).toMatchObject([{ topic: "emails", partition: 0, now: 3, new: 3 }]);
  expect(await reset("--topic", "emails", "--shift-by", "-2", "--execute")).toMatchObject([{ now: 3, new: 1 }]);
  expect(await ottla.admin().shareProgress("senders")).toMatchObject([{ start: 1, left: 3 }]);
});
