import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

async function quota(...args: string[]): Promise<string> {
  const { code, printed } = command(node, "quota", ...args);
  await code;
  return printed.output + printed.errors;
}

test("quotas are set, listed and removed in the same words", async () => {
  expect(await quota("set", "user:alice", "client:loader", "producer_byte_rate=1e6")).toContain("producer_byte_rate=1000000");
  await quota("set", "user:*", "request_percentage=50", "consumer_byte_rate=0.5");
  expect(await quota("list")).toBe(
    [
      "TARGET                    LIMITS",
      "user:alice client:loader  producer_byte_rate=1000000",
      "user:*                    request_percentage=50 consumer_byte_rate=0.5",
      "",
    ].join("\n"),
  );
  expect(await quota("remove", "user:*", "request_percentage")).toContain("user:*  consumer_byte_rate=0.5");
  expect(await quota("remove", "user:*")).toBe("user:* has no quota now\n");
  expect(await quota("remove", "user:alice", "client:loader")).toBe("user:alice client:loader has no quota now\n");
});

test.for([
  [["set", "user:alice"], "No limit is given"],
  [["set", "alice", "producer_byte_rate=1"], '"alice" is not a quota target; write user:NAME'],
  [["set", "producer_byte_rate=1"], "No target is named"],
  [["set", "user:alice", "producer_byte_rate=0"], "takes a number above 0"],
  [["set", "user:alice", "producer-byte-rate=1"], 'There is no quota "producer-byte-rate"; there are producer_byte_rate'],
  [["set", "ip:localhost", "connection_creation_rate=1"], '"localhost" is not an IP address'],
] as const)("%s is refused with what to write instead", async ([args, message]) => {
  expect(await quota(...args)).toContain(message);
});
