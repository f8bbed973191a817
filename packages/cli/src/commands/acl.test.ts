import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start({ "authorizer.class.name": "acl", "super.users": "User:ANONYMOUS" });
});

afterAll(() => node[Symbol.asyncDispose]());

async function acl(...args: string[]): Promise<string> {
  const { code, printed } = command(node, "acl", ...args);
  await code;
  return printed.output + printed.errors;
}

function table(...rows: string[]): string {
  const cells = ["WHO|MAY|WHAT|FROM", ...rows].map((row) => row.split("|"));
  const widths = [0, 1, 2].map((at) => Math.max(...cells.map((row) => (row[at] ?? "").length)));
  return cells.map((row) => `${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join("  ")}\n`).join("");
}

test("rules are added, listed, explained and removed in the same words", { tags: "slow" }, async () => {
  expect(await acl("allow", "alice", "read,write", "topic:orders", "group:billing")).toBe(
    table("alice|read|group:billing|anywhere", "alice|read, write|topic:orders|anywhere"),
  );
  await acl("deny", "everybody", "write", "--topic", "ord*", "--from", "10.0.0.0/8");
  expect(await acl("list", "topic:orders")).toBe(
    table("alice|read, write|topic:orders|anywhere", "everybody|NOT write|topic:ord*|10.0.0.0/8") +
      "Super users, who may do everything: ANONYMOUS\n",
  );
  expect(await acl("explain", "alice", "topic:orders", "write")).toBe(
    "User:alice may write topic 'orders': a rule allows it, allow alice write topic:orders. From 10.0.0.0/8 a rule denies it: deny everybody write 'topic:ord*' --from 10.0.0.0/8\n",
  );
  expect(await acl("explain", "alice", "topic:orders", "write", "--from", "10.0.0.7")).toBe(
    "User:alice at 10.0.0.7 may not write topic 'orders': a rule denies it. Remove it with: ottla acl remove deny everybody write 'topic:ord*' --from 10.0.0.0/8\n",
  );
  expect(await acl("remove", "deny", "everybody", "write", "topic:ord*", "--from", "10.0.0.0/8", "--dry-run")).toContain(
    "would be removed",
  );
  expect(await acl("remove", "deny", "everybody", "write", "topic:ord*", "--from", "10.0.0.0/8")).toContain("are removed");
  expect(await acl("explain", "alice", "topic:orders", "write", "--from", "10.0.0.7")).toContain("a rule allows it");
  expect(await acl("remove", "alice")).toContain("group:billing");
  expect(await acl("list", "alice")).toContain("There are no such rules");
});

test("without an authorizer, adding a rule says that it is not in force", { tags: "slow" }, async () => {
  await using open = await TestNode.start();
  const { code, printed } = command(open, "acl", "deny", "bob", "read", "topic:orders");
  expect([await code, printed.errors]).toEqual([0, expect.stringContaining("not in force")]);
});

test("acl explain without an operation lists every operation and whether the user is allowed it", async () => {
  await acl("allow", "bob", "alter", "topic:*");
  const lines = (await acl("explain", "bob", "topic:payments")).split("\n");
  expect(lines.filter((line) => line.includes("may alter topic") || line.includes("may describe topic"))).toHaveLength(2);
  expect(lines.filter((line) => line.includes("may not"))).toHaveLength(6);
  expect(lines).toContain(
    "User:bob may not read topic 'payments': no rule allows it. Allow it with: ottla acl allow bob read topic:payments",
  );
});

test.for([
  [["allow", "alice", "read", "orders"], '"orders" is neither a right nor a resource; write topic:orders'],
  [["allow", "alice", "raed", "topic:orders"], '"raed" is neither a right nor a resource; did you mean read?'],
  [["allow", "alice", "read,wirte", "topic:orders"], "did you mean read,write?"],
  [["allow", "alice", "topic:orders"], "No right is named"],
  [["allow", "read", "topic:orders"], "No user is named"],
  [["allow", "alice", "read"], "No resource is named"],
  [["allow", "alice", "write", "group:billing"], "Nobody can write a group"],
  [["allow", "alice", "write", "topic:orders", "group:billing"], "None of these rights exists for a group"],
  [["allow", "alice", "read", "topic:orders", "--from", "example.org"], "host names are not resolved"],
  [["allow", "alice", "read", "topic:"], "write topic:NAME, or topic:* for all"],
  [["explain", "topic:orders"], "No user is named"],
] as const)("%s is refused with what to write instead", async ([args, message]) => {
  expect(await acl(...args)).toContain(message);
});
