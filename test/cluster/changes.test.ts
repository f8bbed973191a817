import { join } from "node:path";
import { type ClusterChange, Ottla } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { Node } from "@ottla/node";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";
import { runCommand } from "../any-kafka/rig/command-scenarios.ts";
import { securings, startSecured } from "../console/login.test.kit.ts";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";
import { CertificateFiles } from "../security/secured-node.test.kit.ts";

const rowOf = ({ resourceType, resource, item, before, after }: ClusterChange) => [`${resourceType} ${resource}`, item, before, after];

test.each([9093, 9092])("changes through port %i have their old and new values, and survive a restart", { tags: "slow" }, async (port) => {
  await using nodes = new SimulatedNodes();
  await nodes.start([1, 2, 3]);
  const ottla = nodes.client(`node-1:${port}`, { clientId: "deploy" });
  const admin = ottla.admin();
  const orders = { topic: "orders", partition: 0 };
  const change = async (): Promise<void> => {
    await admin.createTopic({ name: "orders", partitions: 1, configs: { "retention.ms": "86400000" } });
    await admin.alterConfigs([{ resource: { topic: "orders" }, set: { "retention.ms": "1" } }], { validateOnly: true });
    for (let times = 0; times < 2; times++)
      await admin.alterConfigs([{ resource: { topic: "orders" }, set: { "retention.ms": "3600000" } }]);
    await ottla.producer().sendAll("orders", [{ value: "a" }, { value: "b" }]);
    {
      await using consumer = ottla.consumer({ group: "billing", topics: ["orders"], until: "end" });
      await Array.fromAsync(consumer);
    }
    await admin.commitGroupOffsets("billing", [{ ...orders, offset: 1 }]);
    await admin.deleteRecords([{ ...orders, before: 1 }]);
    await admin.createPartitions("orders", 2);
    await admin.alterQuotas([{ user: "ann", limits: { producer_byte_rate: 1000 } }]);
    for (const password of ["first secret", "second secret"]) await admin.setPasswords([{ name: "ann", password }]);
    await admin.deleteGroups(["billing"]);
    await admin.deleteTopics(["orders"]);
  };
  await nodes.clock.run(change());
  await nodes.stop(1, 2, 3);
  await nodes.start([1, 2, 3]);
  const changes = await nodes.clock.run(admin.describeChanges());
  expect(changes.map(rowOf).filter(([, item]) => !item?.includes("SHA-256"))).toEqual([
    ["topic orders", "topic", null, "partitions=1, replicas=3, retention.ms=86400000"],
    ["topic orders", "retention.ms", "86400000", "3600000"],
    ["group billing", "offsets", "0=2", "0=1"],
    ["topic orders", "start offsets", "0=0", "0=1"],
    ["topic orders", "partitions", "1", "2"],
    ["quota user=ann", "producer_byte_rate", null, "1000"],
    ["user ann", "password (SCRAM-SHA-512)", null, "set"],
    ["user ann", "password (SCRAM-SHA-512)", "set", "changed"],
    ["group billing", "group", "exists", null],
    ["group billing", "offsets", "0=1", null],
    ["topic orders", "topic", "partitions=2, retention.ms=3600000, replicas=3", null],
  ]);
  for (const each of changes) expect(each).toMatchObject({ user: "User:ANONYMOUS", clientId: "deploy", host: expect.stringMatching(/./) });
  expect(await nodes.clock.run(admin.describeChanges({ topic: "orders" }))).toHaveLength(7);
});

test(
  "a secured cluster records users and denials of every interface, and shows each reader only its own topics",
  { tags: "slow" },
  async () => {
    await using node = await startSecured(securings["a login and ACLs"], [
      { principal: "User:ann", operation: "describe", resourceType: "cluster", resource: "kafka-cluster" },
    ]);
    await using ann = new Ottla({ bootstrap: node.bootstrap, user: "ann", password: "pencil", clientId: "laptop" });
    const post = async (path: string, body: unknown): Promise<number> => {
      const headers = { authorization: `Basic ${btoa("ann:pencil")}`, "content-type": "application/json" };
      return (await fetch(`${node.url}/${path}`, { method: "POST", headers, body: JSON.stringify(body) })).status;
    };
    const denied = { error: expect.stringContaining("AUTHORIZATION_FAILED") };
    const salaries = [{ resource: { topic: "salaries" }, set: { "retention.ms": "1", "sasl.pasword": "hunter2", "\u001b[2J": "1" } }];
    await expect(ann.admin().createTopic({ name: "checked" }, { validateOnly: true })).rejects.toMatchObject(denied);
    for (let times = 0; times < 3; times++) await expect(ann.admin().alterConfigs(salaries)).rejects.toMatchObject(denied);
    await expect(ann.admin().setPasswords([{ name: "admin", password: "hunter2" }])).rejects.toMatchObject(denied);
    expect(await post("registry/subjects/salaries-value/versions", { schema: '"string"' })).toBe(403);
    expect(await post("registry/subjects/orders-value/versions", { schema: '"string"' })).toBe(200);
    expect(await post("api/admin/createTopic", [{ name: "orders-eu" }])).toBe(200);
    await expect(ann.admin().createTopics(Array.from({ length: 500 }, (_, at) => ({ name: `flood-${at}` })))).rejects.toMatchObject(denied);

    const ofAnn = async () => (await node.asAdmin.admin().describeChanges()).filter(({ user }) => user === "User:ann");
    await expect.poll(async () => (await ofAnn()).at(-1)?.item).toBe("not listed");
    const changes = await ofAnn();
    expect(changes.slice(0, 5)).toMatchObject([
      { denied: true, resource: "salaries", item: "alterConfigs", after: expect.stringContaining("retention.ms=1, sasl.pasword=") },
      { denied: true, item: "alterUsers", after: expect.stringContaining("admin") },
      { denied: true, topic: "salaries", item: "changeSchemas", clientId: "http" },
      {
        denied: false,
        resource: "orders-value",
        topic: "orders",
        item: "version 1",
        after: "schema 1",
        clientId: "http",
        host: "127.0.0.1",
      },
      { denied: false, resource: "orders-eu", clientId: "http", host: "127.0.0.1" },
    ]);
    expect(changes.filter((each) => each.denied)).toHaveLength(11);
    expect(JSON.stringify(changes)).not.toContain("hunter2");

    const seen = JSON.stringify(await ann.admin().describeChanges());
    expect(seen).toContain("allow ann read group:billing");
    expect(seen).not.toContain("salaries");
    await expect(ann.admin().describeChanges({ topic: "salaries" })).rejects.toMatchObject(denied);

    const env = { OTTLA_BOOTSTRAP: node.bootstrap, OTTLA_USER: "admin", OTTLA_PASSWORD: "secret" };
    const { output } = await runCommand(["cluster", "changes", "--topic", "salaries"], env);
    expect(output).toContain("User:ann (laptop at 127.0.0.1)  DENIED topic salaries: alterConfigs  retention.ms=1");
    expect(output).toContain("\\u001b[2J");
    expect(output).not.toContain("orders");
  },
);

test("over Kafka's protocol, resets and denials reach the history and the log, and secrets reach neither", { tags: "slow" }, async () => {
  await using files = await CertificateFiles.create();
  const logged: string[] = [];
  const log = (fields: object, text: string): void => void logged.push(`${text} ${JSON.stringify(fields)}`);
  const logger: typeof silentLogger = { debug: log, info: log, warn: log, error: log, child: () => logger };
  const config = {
    "data.dir": join(files.directory, "data"),
    listeners: "127.0.0.1:0",
    "grpc.listeners": "127.0.0.1:0",
    "http.listeners": "",
    "authorizer.class.name": "acl",
    "super.users": "User:admin",
    "allow.everyone.if.no.acl.found": "true",
    "group.initial.rebalance.delay.ms": "0",
  };
  await using node = await Node.start({ config, logger });
  const brokers = node.kafkaBootstrap;
  await using ottla = new Ottla({ bootstrap: brokers, protocol: "kafka", clientId: "deploy", logger: silentLogger });
  const admin = ottla.admin();
  await admin.createTopic({ name: "orders", partitions: 1 });
  await ottla.producer().sendAll("orders", [{ value: "a" }, { value: "b" }, { value: "c" }]);

  const foreign = new kafkajs.Kafka({ brokers, clientId: "script", logLevel: kafkajs.logLevel.NOTHING });
  const [consumer, tool] = [foreign.consumer({ groupId: "billing", maxWaitTimeInMs: 10 }), foreign.admin()];
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await new Promise((resolve) => void consumer.run({ autoCommit: false, eachBatch: async (batch) => resolve(batch) }));
  // Handlers that finish out of order commit backwards, which is the consumer's own work.
  for (const offset of ["3", "2", "3"]) await consumer.commitOffsets([{ topic: "orders", partition: 0, offset }]);
  await consumer.disconnect();
  await tool.setOffsets({ groupId: "billing", topic: "orders", partitions: [{ partition: 0, offset: "1" }] });
  await tool.disconnect();

  await admin.setPasswords([{ name: "ann", password: "hunter2" }]);
  const rule = { principal: "User:*", resourceType: "group", resource: "billing" } as const;
  await admin.createAcls([
    { ...rule, operation: "describe" },
    { ...rule, operation: "describe", resourceType: "cluster", resource: "kafka-cluster" },
    { ...rule, operation: "describeConfigs", resourceType: "cluster", resource: "kafka-cluster" },
  ]);
  const denied = { error: expect.stringContaining("AUTHORIZATION_FAILED") };
  await expect(admin.commitGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 0 }])).rejects.toMatchObject(denied);
  await expect(admin.setPasswords([{ name: "ann", password: "hunter2" }])).rejects.toMatchObject(denied);
  const set = {
    "ssl.key.password": "hunter2",
    "my.plugin.auth": "hunter2",
    "sasl.oauthbearer.jwks.endpoint.url": "https://ann:hunter2@login.example/keys",
  };
  await expect(admin.alterConfigs([{ resource: { broker: 1 }, set }])).rejects.toMatchObject(denied);

  await expect.poll(() => logged.join("\n")).toContain("was denied alterConfigs of cluster: ssl.key.password=");
  const changes = await admin.describeChanges();
  expect(changes.filter(({ resource }) => resource === "billing")).toMatchObject([
    { clientId: "script", item: "offsets", before: "0=3", after: "0=1" },
    { clientId: "deploy", item: "commitOffsets", denied: true },
  ]);
  expect(logged).toContainEqual(expect.stringMatching(/"script" at 127.0.0.1\) changed offsets of group billing: 0=3 -> 0=1 \{"audit":/));
  expect([...logged, JSON.stringify(changes)].filter((line) => line.includes("hunter2"))).toEqual([]);
});
