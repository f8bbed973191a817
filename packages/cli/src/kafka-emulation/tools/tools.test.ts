import { readFileSync } from "node:fs";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../../program.ts";

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start();
});

afterAll(() => node[Symbol.asyncDispose]());

/** Runs a command of Kafka's as the image does. */
function kafka(tool: string, ...args: string[]): ReturnType<typeof kafkaAt> {
  return kafkaAt(node, tool, ...args);
}

async function kafkaAt(
  { bootstrap }: TestNode,
  tool: string,
  ...args: string[]
): Promise<{ code: number; output: string; errors: string }> {
  const printed = { output: "", errors: "" };
  const terminal = {
    interactive: false,
    write: async (text: string | Uint8Array) => void (printed.output += Buffer.from(text).toString()),
    error: (text: string) => void (printed.errors += text),
  };
  const env = { OTTLA_BOOTSTRAP: bootstrap.join(",") };
  const code = await run(["kafka", tool, ...args], { terminal, env, signal: new AbortController().signal });
  return { code, ...printed };
}

const server = (): string[] => ["--bootstrap-server", node.kafkaBootstrap.join(",")];

test("every Kafka tool name that the image installs is known to the emulation", { tags: "slow" }, async () => {
  const install = readFileSync(new URL("../../../../../deploy/kafka-names/install.sh", import.meta.url), "utf8");
  const loops = install
    .split(/^for name in /m)
    .slice(1)
    .map((loop) => loop.slice(0, loop.indexOf("done")));
  const names = loops.filter((loop) => loop.includes("command.sh")).flatMap((loop) => loop.slice(0, loop.indexOf(";")).split(/[\s\\]+/));
  expect(names).toContain("kafka-topics");
  for (const name of names) {
    const { errors } = await kafka(name, "--unheard-of");
    expect(errors, name).not.toContain("the included tools are kafka-topics");
  }
});

test("a script that creates topics finds the output that it looks for", { tags: "slow" }, async () => {
  const create = ["--create", "--topic", "teas", "--partitions", "3", "--replication-factor", "1", "--config", "cleanup.policy=compact"];
  expect(await kafka("kafka-topics.sh", ...server(), ...create)).toMatchObject({ code: 0, output: "Created topic teas.\n" });
  expect(await kafka("kafka-topics", ...server(), ...create)).toMatchObject({
    code: 1,
    output: "Error while executing topic command : Topic 'teas' already exists.\n",
  });
  expect(await kafka("kafka-topics", ...server(), ...create, "--if-not-exists")).toMatchObject({ code: 0, output: "" });
  expect((await kafka("kafka-topics", ...server(), "--list")).output).toBe("teas\n");
  const { output } = await kafka("kafka-topics", ...server(), "--describe", "--topic", "teas");
  expect(output).toMatch(/^Topic: teas\tTopicId: \S+\tPartitionCount: 3\tReplicationFactor: 1\tConfigs: cleanup.policy=compact\n/);
  expect(output).toContain("\n\tTopic: teas\tPartition: 2\tLeader: 1\tReplicas: 1\tIsr: 1");
});

test("topics get more partitions and are deleted, by name or by pattern", { tags: "slow" }, async () => {
  for (const name of ["cup-a", "cup-b", "saucer"]) await kafka("kafka-topics", ...server(), "--create", `--topic=${name}`);
  expect((await kafka("kafka-topics", ...server(), "--alter", "--topic", "saucer", "--partitions", "4")).code).toBe(0);
  expect((await kafka("kafka-topics", ...server(), "--describe", "--topic", "saucer")).output).toContain("PartitionCount: 4");
  expect((await kafka("kafka-topics", ...server(), "--delete", "--topic", "cup-.*")).code).toBe(0);
  expect((await kafka("kafka-topics", ...server(), "--list")).output).toContain("saucer");
  expect((await kafka("kafka-topics", ...server(), "--list")).output).not.toContain("cup-");
  expect(await kafka("kafka-topics", ...server(), "--delete", "--topic", "gone")).toMatchObject({
    code: 1,
    output: expect.stringContaining("Topic 'gone' does not exist"),
  });
  expect((await kafka("kafka-topics", ...server(), "--delete", "--topic", "gone", "--if-exists")).code).toBe(0);
});

test("the console consumer prints what Kafka's prints, from the beginning or for a group", { tags: "slow" }, async () => {
  await using producer = node.ottla.producer();
  await producer.send("leaves", { key: "ann", value: "oolong", headers: { shop: "north" } });
  await producer.send("leaves", { value: "assam" });
  const read = ["--topic", "leaves", "--from-beginning", "--max-messages", "2"];
  expect(await kafka("kafka-console-consumer", ...server(), ...read)).toMatchObject({
    code: 0,
    output: "oolong\nassam\n",
    errors: expect.stringContaining("Processed a total of 2 messages"),
  });
  const shown = ["--property", "print.key=true", "--property", "key.separator=: ", "--property", "print.headers=true"];
  expect((await kafka("kafka-console-consumer", ...server(), ...read, ...shown)).output).toBe(
    "shop:north: ann: oolong\nNO_HEADERS: null: assam\n",
  );
  const group = ["--group", "tasters", "--topic", "leaves", "--from-beginning", "--timeout-ms", "3000"];
  expect((await kafka("kafka-console-consumer", ...server(), ...group, "--max-messages", "1")).output).toBe("oolong\n");
  expect(await kafka("kafka-console-consumer", ...server(), ...group)).toMatchObject({ code: 0, output: "assam\n" });
  const { output } = await kafka("kafka-consumer-groups", ...server(), "--describe", "--group", "tasters");
  expect(output).toMatch(/GROUP +TOPIC +PARTITION +CURRENT-OFFSET +LOG-END-OFFSET +LAG/);
  expect(output).toMatch(/tasters +leaves +0 +2 +2 +0/);
  const reset = ["--group", "tasters", "--topic", "leaves", "--reset-offsets", "--to-earliest"];
  expect((await kafka("kafka-consumer-groups", ...server(), ...reset)).output).toMatch(/tasters +leaves +0 +0\n/);
  expect((await kafka("kafka-consumer-groups", ...server(), "--describe", "--group", "tasters")).output).toMatch(/leaves +0 +2 +2 +0/);
  await kafka("kafka-consumer-groups", ...server(), ...reset, "--execute");
  expect((await kafka("kafka-consumer-groups", ...server(), "--describe", "--group", "tasters")).output).toMatch(/leaves +0 +0 +2 +2/);
});

test("settings of a topic are changed and shown", async () => {
  await kafka("kafka-topics", ...server(), "--create", "--topic", "pots");
  const pots = ["--entity-type", "topics", "--entity-name", "pots"];
  const change = ["--alter", "--add-config", "retention.ms=60000,cleanup.policy=[compact,delete]"];
  expect((await kafka("kafka-configs", ...server(), ...pots, ...change)).output).toBe("Completed updating config for topic pots.\n");
  const { output } = await kafka("kafka-configs", ...server(), ...pots, "--describe");
  expect(output).toContain("  retention.ms=60000 ");
  expect(output).toContain("  cleanup.policy=compact,delete ");
});

test("a user gets a password", async () => {
  const user = [
    "--alter",
    "--entity-type",
    "users",
    "--entity-name",
    "ann",
    "--add-config",
    "SCRAM-SHA-256=[iterations=4096,password=a-secret]",
  ];
  expect((await kafka("kafka-configs", ...server(), ...user)).output).toBe("Completed updating config for user ann.\n");
  expect((await kafka("kafka-configs", ...server(), "--describe", "--entity-type", "users")).output).toContain(
    "'ann' are SCRAM-SHA-256=iterations=4096",
  );
});

/** Runs kafka-acls with the words of a line, and expects it to succeed. */
async function acls(line: string): Promise<string> {
  const { code, output, errors } = await kafka("kafka-acls.sh", ...server(), ...line.split(" "));
  expect(code, errors).toBe(0);
  return output;
}

async function rulesOf(principal: string): Promise<string[]> {
  const { acls: rules } = await node.ottla.admin().describeAcls({ principal });
  return rules
    .map((rule) => `${rule.deny ? "deny" : "allow"} ${rule.operation} ${rule.resourceType}:${rule.resource}${rule.prefixed ? "*" : ""}`)
    .sort();
}

test("--producer and --consumer give the rights that Kafka's tool gives, and take them away", async () => {
  const roles = "--allow-principal User:shop --producer --consumer --topic tea --group tills --transactional-id till --idempotent";
  await acls(`--add ${roles}`);
  expect(await rulesOf("User:shop")).toEqual([
    "allow create topic:tea",
    "allow describe topic:tea",
    "allow describe transactionalId:till",
    "allow idempotentWrite cluster:kafka-cluster",
    "allow read group:tills",
    "allow read topic:tea",
    "allow write topic:tea",
    "allow write transactionalId:till",
  ]);
  await acls(`--remove --force ${roles}`);
  expect(await rulesOf("User:shop")).toEqual([]);
});

test("rules are added, listed and removed by operation, resource and pattern", { tags: "slow" }, async () => {
  await acls(
    "--add --allow-principal User:bob --operation Read --operation DESCRIBE_CONFIGS --topic jam- --resource-pattern-type PREFIXED",
  );
  await acls("--add --deny-principal User:bob --deny-host 10.0.0.1 --topic jam-secret");
  await acls("--add --allow-principal User:bob --operation Create --cluster kafka-cluster");
  expect(await acls("--list --topic jam-secret")).toBe(
    "Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=jam-secret, patternType=LITERAL)`:\n" +
      "\t(principal=User:bob, host=10.0.0.1, operation=ALL, permissionType=DENY)\n\n",
  );
  expect((await acls("--list --topic jam-secret --resource-pattern-type match")).match(/principal=/g)).toHaveLength(3);
  expect((await acls("--list --principal User:bob")).match(/principal=/g)).toHaveLength(4);

  await acls("--remove --force --allow-principal User:bob --operation Read --topic jam- --resource-pattern-type prefixed");
  await acls("--remove --force --topic jam-secret");
  expect(await rulesOf("User:bob")).toEqual(["allow create cluster:kafka-cluster", "allow describeConfigs topic:jam-*"]);
});

test("health checks succeed, and fail where no broker listens", async () => {
  expect(await kafka("kafka-broker-api-versions.sh", ...server())).toMatchObject({
    code: 0,
    output: expect.stringMatching(/id: 1 .*-> \(\n\tProduce\(0\): /),
  });
  const firstIsDown = ["127.0.0.1:1", ...node.kafkaBootstrap].join(",");
  expect((await kafka("kafka-broker-api-versions.sh", "--bootstrap-server", firstIsDown)).code).toBe(0);
  expect((await kafka("cub", "kafka-ready", "-b", node.kafkaBootstrap.join(","), "1", "20")).code).toBe(0);
  expect((await kafka("rpk", "cluster", "health", "--brokers", node.kafkaBootstrap.join(","))).output).toMatch(/Healthy: +true/);
  const [host = "", port = ""] = node.kafkaBootstrap[0]?.split(":") ?? [];
  expect((await kafka("nc", "-z", "-w", "2", host, port)).code).toBe(0);
  expect((await kafka("nc", "-z", host, "1")).code).toBe(1);
});

test("rpk cluster health gives the cluster's verdict, with the reason", { tags: "slow" }, async () => {
  await using full = await TestNode.start({ "log.min.free.bytes": String(2 ** 53) });
  const { output } = await kafkaAt(full, "rpk", "cluster", "health", "--brokers", full.kafkaBootstrap.join(","));
  expect(output).toMatch(/Healthy: +false\nUnhealthy reasons: +\[broker 1 is low on disk space/);
});

test("rpk cluster health passes on a cluster whose ACLs hide most facts from it, and says so", { tags: "slow" }, async () => {
  await using secured = await TestNode.start({ "authorizer.class.name": "acl", "super.users": "User:admin" });
  const { output } = await kafkaAt(secured, "rpk", "cluster", "health", "--brokers", secured.kafkaBootstrap.join(","));
  expect(output).toMatch(/Healthy: +true\nUnhealthy reasons: +\[\]\nNot checked: +\[this user may not see the whole cluster\]/);
});

test("rpk creates and lists topics", async () => {
  const brokers = ["--brokers", node.kafkaBootstrap.join(",")];
  expect((await kafka("rpk", "topic", "create", "mugs", "spoons", "-p", "2", "-r", "1", ...brokers)).output).toBe(
    "Created topic mugs.\nCreated topic spoons.\n",
  );
  expect((await kafka("rpk", "topic", "describe", "spoons", ...brokers)).output).toContain("PartitionCount: 2");
});

test.each([
  [["kafka-topics", "--zookeeper", "zoo:2181", "--list"], /use --bootstrap-server HOST:PORT/],
  [["kafka-topics", "--bootstrap-server", "x:1", "--create", "--list"], /exactly one action/],
  [["rpk", "topic", "produce", "mugs", "-k", "blue"], /--key is not supported .*ottla produce/],
  [["rpk", "topic", "produce", "mugs", "-f", "%k %v\\n"], /--format is not supported .*ottla produce/],
  [["rpk", "topic", "consume", "mugs", "-o", "-5"], /--offset -5 is not supported.*start or end/],
  [["kafka-configs", "--bootstrap-server", "x:1", "--alter", "--entity-type", "brokers", "--add-config", "a=1"], /--entity-default/],
  [["kafka-configs", "--bootstrap-server", "x:1", "--describe", "--entity-type", "broker-loggers"], /use Apache Kafka's own kafka-configs/],
  [["kafka-share-groups.sh", "--list"], /use ottla group/],
  [["kafka-console-share-consumer", "--topic", "jobs"], /use ottla consume/],
  [["kafka-acls", "--authorizer-properties", "zookeeper.connect=zoo:2181", "--list"], /use --bootstrap-server HOST:PORT/],
  [["kafka-acls", "--add", "--topic", "tea"], /--allow-principal, --deny-principal/],
  [["kafka-acls", "--add", "--allow-principal", "User:ann"], /at least one resource/],
  [["kafka-acls", "--add", "--allow-principal", "User:ann", "--topic", "tea", "--operation", "Reed"], /--operation Reed .*READ/],
  [["kafka-acls", "--add", "--allow-principal", "User:ann", "--group", "g", "--operation", "Write"], /GROUP only supports/],
  [["kafka-acls", "--add", "--allow-principal", "User:ann", "--topic", "tea", "--consumer"], /--topic and a --group/],
  [["kafka-acls", "--add", "--deny-principal", "User:ann", "--topic", "tea", "--producer"], /--producer .*--deny-principal/],
  [["kafka-acls", "--add", "--allow-principal", "User:ann", "--topic", "tea", "--resource-pattern-type", "any"], /literal or prefixed/],
  [["kafka-acls", "--remove", "--topic", "tea"], /add --force/],
  [["kafka-topics", "--bootstrap-server", "x:1", "--lizt"], /--lizt is not supported.*--list/],
])("%j is refused with what to write", async ([tool = "", ...args], message) => {
  expect(await kafka(tool, ...args)).toMatchObject({ code: 2, errors: expect.stringMatching(message) });
});
