import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../program.ts";
import { command } from "./command.test.kit.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start({
    "sasl.initial.users": "admin=secret,alice=secret,dora=secret,carl=secret,ezra=secret",
    "authorizer.class.name": "acl",
    "super.users": "User:admin",
  });
  await writeFile(join(node.directory, "password"), "secret");
  await as("admin", "topic", "create", "orders", "payments");
  await as("admin", "acl", "allow", "dora", "read", "topic:orders");
  await as("admin", "acl", "allow", "carl", "describe", "cluster", "topic:bills-*");
});

afterAll(() => node[Symbol.asyncDispose]());

async function as(user: string, ...args: string[]): Promise<{ code: number; output: string; errors: string }> {
  const { code, printed } = command(node, ...args, "--user", user, "--password-file", join(node.directory, "password"));
  return { code: await code, ...printed };
}

test.each([
  ["topic list", "describe 'topic:*'"],
  ["partition list --unhealthy", "describe 'topic:*'"],
  ["group list", "describe 'group:*'"],
  ["group describe", "describe 'group:*'"],
  ["transaction list --json", "describe 'transactional-id:*'"],
  ["transaction describe", "describe 'transactional-id:*'"],
  ["user list", "describe cluster"],
  ["quota list", "describe-configs cluster"],
  ["topic describe orders", "describe topic:orders"],
  ["partition reassign orders 0 --to 1", "describe topic:orders"],
  ["partition elect-leader orders 0", "describe topic:orders"],
])("ottla %s fails for a user without any permission, and names the ACL to add", async (command, right) => {
  const { code, output, errors } = await as("alice", ...command.split(" "));
  expect([code, output]).toEqual([1, ""]);
  expect(errors).toContain(`ottla acl allow alice ${right}\n`);
});

test("a user who may not write or read a topic is told which right is enough", async () => {
  const file = join(node.directory, "password");
  const attempts = { write: ["produce", "payments", "--file", file], read: ["consume", "payments"] };
  for (const [right, command] of Object.entries(attempts)) {
    const { code, errors } = await as("alice", ...command);
    expect([code, errors]).toEqual([1, expect.stringContaining(`ottla acl allow alice ${right} topic:payments\n`)]);
  }
});

test("over Kafka's protocol, a user who has not logged in is told to do so", async () => {
  const { code, printed } = command({ bootstrap: node.kafkaBootstrap }, "topic", "create", "bills", "--protocol", "kafka");
  expect([await code, printed.errors]).toEqual([1, expect.stringContaining("Name a user with --user NAME")]);
});

// The quote cannot be told from the end of the name in the message, so this holds only if the node sends the permission as fields.
test.each([
  ["group delete", "delete"],
  ["consume orders --group", "read"],
])("ottla %s names the right on a group that has a quote in its name", async (command, right) => {
  const { code, errors } = await as("dora", ...command.split(" "), 'a"b');
  expect([code, errors]).toEqual([1, expect.stringContaining(`ottla acl allow dora ${right} 'group:a"b'\n`)]);
});

test("a user who may see all topics gets an empty list without an error", async () => {
  expect(await as("carl", "topic", "list", "--json")).toEqual({ code: 0, output: "[]\n", errors: "" });
});

test("the status does not call a cluster unhealthy, or healthy, that the user may not see", { tags: "slow" }, async () => {
  for (const user of ["alice", "dora", "carl"]) {
    const { code, output } = await as(user, "cluster", "status");
    expect([code, output]).toEqual([0, expect.stringMatching(/^Unknown: this user may not see the whole cluster\n/)]);
    expect(output).toContain(`ottla acl allow ${user} describe 'topic:*'\n`);
    expect(JSON.parse((await as(user, "cluster", "status", "--json")).output)).toMatchObject({ healthy: null, troubles: [], silent: [] });
    expect(await as(user, "cluster", "status", "--exit-code")).toMatchObject({
      code: 1,
      errors: expect.stringContaining("Cannot determine whether"),
    });
  }
  expect(await as("admin", "cluster", "status", "--exit-code")).toMatchObject({ code: 0, output: expect.stringMatching(/^Healthy\n/) });
});

test("cluster-wide lists warn that topics which the user may not describe are left out", async () => {
  for (const command of ["broker list", "partition list"]) {
    const { code, errors } = await as("dora", ...command.split(" "));
    expect([code, errors]).toEqual([0, expect.stringContaining("Topics that this user may not see are left out: User:dora")]);
  }
});

test("an export warns that topics which the user may not describe are left out", async () => {
  await as("admin", "acl", "allow", "ezra", "describe,describe-configs", "cluster");
  const { code, errors } = await as("ezra", "export", "--no-schemas");
  expect([code, errors]).toEqual([0, expect.stringContaining("Topics that this user may not see are left out: User:ezra")]);
});

test("a user who may only read a topic gets its partitions and offsets, and is told what the rest needs", async () => {
  const { code, output, errors } = await as("dora", "topic", "describe", "orders");
  expect([code, output]).toEqual([0, expect.stringMatching(/^orders [^]*\nNo records\n$/)]);
  expect(errors).toContain("DescribeConfigs on the topic");
  expect(errors).toContain("Describe on the cluster");
  const [described] = JSON.parse((await as("dora", "topic", "describe", "orders", "--json")).output);
  expect(described).toMatchObject({ configs: null, partitions: [{ start: 0, end: 0, size: null }] });
});

test("a user who may only change the settings of a topic can confirm a lower retention", { tags: "slow" }, async () => {
  await as("admin", "topic", "create", "tuned");
  await as("admin", "acl", "allow", "dora", "alter-configs", "topic:tuned");
  let errors = "";
  const terminal = { interactive: false, write: async () => {}, error: (text: string) => void (errors += text), ask: async () => "y" };
  const line = ["config", "alter", "--topic", "tuned", "--set", "retention.ms=1d"];
  const login = ["--user", "dora", "--password-file", join(node.directory, "password")];
  const env = { OTTLA_BOOTSTRAP: node.bootstrap.join() };
  const code = await run([...line, ...login], { terminal, env, signal: new AbortController().signal });
  expect({ code, errors }).toEqual({ code: 0, errors: expect.stringContaining("may delete all records") });
});
