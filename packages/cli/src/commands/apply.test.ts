import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { run } from "../program.ts";
import { OutputClosedError, type Terminal } from "../terminal.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

interface Outcome {
  code: number;
  output: string;
  errors: string;
}

async function ottla(args: string[], own: Partial<Terminal> = {}): Promise<Outcome> {
  const printed = { output: "", errors: "" };
  const terminal = {
    interactive: false,
    write: async (text: string | Uint8Array) => void (printed.output += String(text)),
    error: (text: string) => void (printed.errors += text),
    ...own,
  };
  const code = await run(args, { terminal, env: { OTTLA_BOOTSTRAP: node.bootstrap.join() }, signal: new AbortController().signal });
  return { code, ...printed };
}

/** Saves the set-up, and applies it. */
async function apply(setup: object | string, flags: string[] = [], terminal: Partial<Terminal> = {}): Promise<Outcome> {
  const file = join(node.directory, "setup.json");
  await writeFile(file, typeof setup === "string" || setup instanceof Buffer ? setup : JSON.stringify(setup));
  return await ottla(["apply", file, ...flags], terminal);
}

const partitionsOf = async (name: string): Promise<unknown> => (await node.ottla.admin().describeTopics([name]))[0]?.partitions.length;
const naming = (text: string): unknown => expect.stringContaining(text);

describe("ottla apply", { tags: "slow" }, () => {
  test("prints what it changes, and a second run changes nothing", async () => {
    const setup = { topics: [{ name: "orders", partitions: 2, configs: { "retention.ms": "1d" } }] };
    expect(await apply(setup, ["--check"])).toMatchObject({ code: 1, output: naming("orders"), errors: naming("differs") });
    expect(await apply(setup)).toMatchObject({ code: 0, output: naming("orders"), errors: "Made 1 change\n" });
    expect(await partitionsOf("orders")).toBe(2);
    for (const flags of [[], ["--check"]]) expect(await apply(setup, flags)).toEqual({ code: 0, output: "", errors: naming("agrees") });
  });

  test("prints one JSON object with --json", async () => {
    const printed = async (...flags: string[]): Promise<unknown> =>
      JSON.parse((await apply({ topics: ["json"] }, ["--json", ...flags])).output);
    const created = { changes: [{ kind: "topic", name: "json" }], problems: [], warnings: [] };
    expect([await printed("--check"), await printed(), await printed()]).toMatchObject([created, created, { changes: [] }]);
  });

  test("moves keys only after a confirmation or with --execute", async () => {
    const withPartitions = (partitions: number): object => ({ topics: [{ name: "keyed", partitions }] });
    await apply(withPartitions(1));
    await node.ottla.producer().send("keyed", { key: "ann", value: "1" });
    expect(await apply(withPartitions(2))).toMatchObject({ code: 1, errors: naming("add --execute") });
    expect(await apply(withPartitions(2), [], { ask: async () => "" })).toMatchObject({ code: 1, errors: naming("Nothing was changed") });
    expect(await partitionsOf("keyed")).toBe(1);
    expect(await apply(withPartitions(2), [], { ask: async () => "y" })).toMatchObject({ code: 0 });
    expect(await apply(withPartitions(3), ["--execute"])).toMatchObject({ code: 0 });
    expect(await partitionsOf("keyed")).toBe(3);
  });

  test("does not make a change that came up while it asked", async () => {
    const setup = (partitions: number): object => ({ topics: [{ name: "asked", partitions }, "gone"] });
    await apply(setup(1));
    await node.ottla.producer().send("asked", { key: "ann", value: "1" });
    const ask = async (): Promise<string> => (await node.ottla.admin().deleteTopics(["gone"]), "y");
    expect(await apply(setup(2), [], { ask })).toMatchObject({ code: 1 });
    expect(await partitionsOf("asked")).toBe(1);
  });

  test("--check exits with 1 only for differences", async () => {
    await apply({ topics: [{ name: "wide", partitions: 2 }] });
    const narrower = { topics: [{ name: "wide", partitions: 1 }, "missing"] };
    expect(await apply(narrower, ["--check"])).toMatchObject({ code: 1, output: expect.stringMatching(/missing.*wide/s) });
    const write = (): Promise<void> => Promise.reject(new OutputClosedError(null));
    expect(await apply(narrower, ["--check"], { write })).toMatchObject({ code: 1 });
    expect(await apply({ cluster: "staging" }, ["--check"])).toMatchObject({ code: 3, errors: naming("staging") });
    expect(await apply({ topcs: [] }, ["--check"])).toMatchObject({ code: 2, errors: naming("topcs") });
    const withSchema = { topics: [{ name: "wide", value: { type: "AVRO", schema: '"string"' } }] };
    expect(await apply(withSchema, ["--check"])).toMatchObject({ code: 3, errors: naming("--registry") });
    expect(await apply(withSchema, ["--check", "--no-schemas"])).toMatchObject({ code: 0 });
  });

  test.each(["bootstrap", "kafkaBootstrap"] as const)(
    "does not say through %s that a cluster without an authorizer agrees",
    async (listener) => {
      const [setup, connection] = [{ users: { ann: { read: ["a"] } } }, ["--bootstrap", node[listener].join()]];
      expect(await apply(setup, connection)).toMatchObject({ code: 0, output: naming("no authorizer"), errors: naming("still differs") });
      expect(await apply(setup, ["--check", ...connection])).toMatchObject({ code: 1, output: naming("no authorizer") });
      await node.ottla.admin().deleteAcls([{}]);
    },
  );

  test("names what the cluster has and the file leaves out", async () => {
    const quotas = [{ user: "gone", limits: { producer_byte_rate: 1 } }];
    const users = { stays: { read: ["a"] }, gone: { read: ["a"] } };
    await apply({ topics: ["a-retired", { name: "a-kept", configs: { "retention.ms": "1h" } }], users, quotas });
    for (const flags of [[], ["--check"]]) {
      const { code, errors } = await apply({ topics: ["a-kept"], quotas: [] }, flags);
      expect(code).toBe(0);
      expect(errors).toMatch(
        /topics: a-retired.*\n {2}settings: retention.ms of a-kept\n {2}users with permissions: gone, stays\n {2}quotas: user:gone\n/,
      );
    }
    expect((await apply({ partial: true, users: { "User:stays": users.stays } })).errors).toContain("users with permissions: gone\n");
    expect((await apply({ users: { stays: {}, gone: {} } })).errors).not.toContain("a-retired");
  });

  test("takes a number beyond 2^53 as it is written", async () => {
    const schema = '{"type":"record","name":"Price","fields":[{"name":"id","type":"long","default":9007199254740993}]}';
    const configs = '{"max.compaction.lag.ms":9223372036854775807}';
    const file = `{"topics":[{"name":"prices","configs":${configs},"value":{"type":"AVRO","schema":${schema}}}]}`;
    const registry = ["--registry", node.schemaRegistry];
    expect(await apply(file, registry)).toMatchObject({ code: 0, output: naming("9223372036854775807") });
    expect(await apply(file, ["--check", ...registry])).toMatchObject({ code: 0 });
    expect((await ottla(["export", ...registry])).output).toContain("9007199254740993");
    const inCode = { topics: [{ name: "prices", configs: { "retention.ms": 2 ** 63 } }] };
    await expect(node.ottla.admin().apply(inCode)).rejects.toThrow("in quotes");
  });

  test.each([
    ["setup.yaml", "topics: []", "not YAML"],
    ["exported.ts", '{\n  "topics": []\n}', "export default"],
  ])("says what to do with %s", async (name, text, advice) => {
    await writeFile(join(node.directory, name), text);
    expect(await ottla(["apply", join(node.directory, name)])).toMatchObject({ code: 2, errors: naming(advice) });
  });

  test.each(["utf8", "utf16le"] as const)("reads %s with a byte-order mark, comments and trailing commas", async (encoding) => {
    const text = `\ufeff{\r\n// The shop's\r\n"topics": ["${encoding}",\r\n]}`;
    expect(await apply(Buffer.from(text, encoding))).toMatchObject({ code: 0, output: naming(encoding) });
  });

  test.each([
    ["", "is empty"],
    ['{\n"topics": ["a" "b"]}', "comma expected at line 2, column 16"],
    ['{"users": {"ann": {"read": ["a"]},\n"ann": {}}}', 'has "ann" twice'],
    ["null", "must be an object"],
  ])("rejects the file %j", async (text, problem) => {
    expect(await apply(text)).toMatchObject({ code: 2, errors: naming(problem) });
  });
});

test("an exported file agrees with its cluster, until a line is deleted", { tags: "slow" }, async () => {
  await using secured = await TestNode.start({ "authorizer.class.name": "acl", "super.users": "User:ANONYMOUS" });
  const connection = ["--bootstrap", secured.bootstrap.join()];
  const registry = [...connection, "--registry", secured.schemaRegistry];
  const topics = [{ name: "refunds", configs: { "retention.ms": "2d" }, value: { type: "AVRO", schema: '"string"' } }];
  expect(await apply({ topics, users: { billing: { read: ["audit", "invoices"] } } }, registry)).toMatchObject({ code: 0 });
  expect(await ottla(["export", ...connection])).toMatchObject({ code: 0, errors: naming("--registry") });
  const { output: file } = await ottla(["export", ...registry]);
  expect(file).toContain("AVRO");
  expect(await apply(file, ["--check", ...registry])).toMatchObject({ code: 0 });
  expect(await apply(file.replace(/.*"invoices".*\n/, ""), registry)).toMatchObject({ code: 0, errors: naming("Made 1 change") });
  expect(await secured.ottla.admin().describeAcls()).toMatchObject({ acls: [{ resource: "audit" }] });
});

test(
  "a user who is not in the file is a difference, and keeps its permissions unless the file says that it is the only one",
  { tags: "slow" },
  async () => {
    await using secured = await TestNode.start({ "authorizer.class.name": "acl", "super.users": "User:ANONYMOUS" });
    const connection = ["--bootstrap", secured.bootstrap.join()];
    const { output: withoutUsers } = await ottla(["export", ...connection]);
    const users = { shop: { write: ["payments"] } };
    await apply({ users: { ...users, contractor: { read: ["payments"] } } }, connection);

    for (const file of [{ users }, withoutUsers])
      expect(await apply(file, ["--check", ...connection])).toMatchObject({ code: 1, output: naming("allow contractor read") });
    expect(await apply({ users, partial: true }, ["--check", ...connection])).toMatchObject({ code: 0 });
    expect(await apply({ users }, ["--execute", ...connection])).toMatchObject({ code: 0, errors: naming("still differs") });
    expect((await secured.ottla.admin().describeAcls()).acls).toHaveLength(2);
    expect(await apply({ users, partial: false }, connection)).toMatchObject({ code: 1, errors: naming("Nothing was changed") });
    expect(await apply({ users, partial: false }, ["--execute", ...connection])).toMatchObject({ code: 0 });
    expect(await secured.ottla.admin().describeAcls()).toMatchObject({ acls: [{ principal: "User:shop" }] });
  },
);

test("a topic of the file that everybody may use for lack of an ACL is a difference", { tags: "slow" }, async () => {
  await using open = await TestNode.start({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": true });
  const connection = ["--bootstrap", open.bootstrap.join()];
  const setup = { topics: ["wages"], users: { contractor: {} } };
  await apply(setup, connection);
  expect(await apply(setup, ["--check", ...connection])).toMatchObject({ code: 1, output: naming('Everybody may use topic "wages"') });
  const intended = { ...setup, users: { "*": { all: ["wages"] } } };
  await apply(intended, connection);
  expect(await apply(intended, ["--check", ...connection])).toMatchObject({ code: 0 });
});

test("the words of the commands mean the same in a file", { tags: "slow" }, async () => {
  await using secured = await TestNode.start({ "authorizer.class.name": "acl", "super.users": "User:ANONYMOUS" });
  const connection = ["--bootstrap", secured.bootstrap.join()];
  for (const command of [
    "quota set client:* producer_byte_rate=1MB",
    "quota set user:everybody producer_byte_rate=2MB",
    "quota set user:User:everybody producer_byte_rate=3MB",
    "acl deny everybody describe-configs topic:wages",
    "acl deny everybody read group:pay*",
    "acl allow User:everybody read group:star\\*",
  ])
    expect(await ottla([...command.split(" "), ...connection])).toMatchObject({ code: 0 });
  const setup = {
    quotas: [
      { clientId: "*", limits: { producer_byte_rate: "1MB" } },
      { user: "*", limits: { producer_byte_rate: "2MB" } },
      { user: "User:everybody", limits: { producer_byte_rate: "3MB" } },
    ],
    users: {
      Everyone: {
        acls: [
          { operation: "describe-configs", resourceType: "topic", resource: "wages", deny: true },
          { operation: "read", resourceType: "group", resource: "pay*", deny: true },
        ],
      },
      "User:everybody": { groups: ["star\\*"] },
    },
  };
  const { output: exported } = await ottla(["export", ...connection]);
  for (const file of [setup, exported])
    expect(await apply(file, ["--check", ...connection])).toEqual({
      code: 0,
      output: "",
      errors: expect.stringMatching(/^The cluster agrees/),
    });
});

test("a registry that cannot be reached does not leave the user stuck", { tags: "slow" }, async () => {
  await using stopped = await TestNode.start();
  await stopped.stop();
  const registry = ["--registry", stopped.schemaRegistry];
  expect(await ottla(["export", ...registry])).toMatchObject({ code: 1, errors: naming("--no-schemas") });
  const setup = { topics: [{ name: "typed", value: { type: "AVRO", schema: '"string"' } }] };
  expect(await apply(setup, ["--check", ...registry])).toMatchObject({ code: 3, errors: naming("--no-schemas") });
});

test("revoking a permission that is in use names the client, and asks on a terminal", { tags: "slow" }, async () => {
  await using secured = await TestNode.start({ "authorizer.class.name": "acl", "allow.everyone.if.no.acl.found": true });
  await using shop = new Ottla({ bootstrap: [...secured.bootstrap], clientId: "shop" });
  await shop.admin().apply({ topics: ["orders", "idle"] });
  const connection = ["--bootstrap", secured.bootstrap.join()];
  const writing = (...write: string[]): object => ({ users: { ANONYMOUS: { write, describe: ["*"], describeConfigs: ["*"] } } });
  const refusing = { ask: async (): Promise<string> => "n" };
  await apply(writing("orders", "idle"), connection);
  await shop.producer().send("orders", { value: "tea" });

  // Nobody uses the first permission, and a prefix replaces the second.
  expect(await apply(writing("ord*"), connection, refusing)).toMatchObject({ code: 0, output: expect.not.stringContaining("shop") });
  const output = expect.stringMatching(/Remove the rule.*\n.*orders: writer shop at /);
  expect(await apply(writing(), ["--check", ...connection])).toMatchObject({ code: 1, output });
  expect(await apply(writing(), connection, refusing)).toMatchObject({ code: 1, output, errors: naming("Nothing was changed") });
  // A pipeline must be able to revoke a permission without a flag that also accepts deleted records.
  expect(await apply(writing(), connection)).toMatchObject({ code: 0, output, errors: naming("Made 1 change") });
});
