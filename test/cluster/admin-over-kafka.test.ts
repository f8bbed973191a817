// The admin client over the Kafka protocol, beside one that speaks gRPC to the same nodes. test/any-kafka/admin.test.ts has Kafka itself.
import { type Admin, Ottla } from "@ottla/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { cluster as startCluster } from "./three-nodes.test.kit.ts";

let cluster: Awaited<ReturnType<typeof startCluster>>;
let client: Ottla;
let admin: Admin;

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);

beforeAll(async () => {
  cluster = await startCluster({
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
  });
  client = new Ottla({ bootstrap: "node-1:9092", protocol: "kafka", host: cluster.program });
  admin = client.admin();
  await run(admin.createTopic({ name: "orders", partitions: 3 }));
});

afterAll(async () => {
  await run(client.close());
  await cluster[Symbol.asyncDispose]();
});

test("ACLs are created, found by what they concern, and deleted", async () => {
  const reads = { principal: "User:ann", operation: "read", resourceType: "topic", resource: "ord", prefixed: true } as const;
  const denied = { principal: "User:bob", operation: "all", resourceType: "group", resource: "g", host: "10.0.0.1", deny: true } as const;
  await run(admin.createAcls([reads, denied]));
  const { acls } = await run(cluster.ottla.admin().describeAcls());
  expect(acls).toMatchObject([reads, denied]);
  expect(await run(admin.describeAcls())).toEqual({ enabled: true, superUsers: [], acls });
  const concerning = { resourceType: "topic", resource: "orders", concerning: true } as const;
  expect(await run(admin.deleteAcls([concerning], { validateOnly: true }))).toMatchObject([reads]);
  expect(await run(admin.deleteAcls([{ deny: false }, { deny: true }]))).toEqual(acls);
  expect((await run(admin.describeAcls())).acls).toEqual([]);
});

test("a consumer group is described and listed as over gRPC", async () => {
  await using _ = { [Symbol.asyncDispose]: () => run(consumer.close()) };
  const consumer = cluster.ottla.consumer({ group: "billing", topics: ["orders"] });
  void consumer.run({ eachRecord() {} });
  await cluster.clock.advance(1_000);
  const described = await run(admin.describeGroups(["billing"]));
  expect(described).toMatchObject([{ type: "consumer", state: "Stable", members: [{ assigned: { length: 3 } }] }]);
  expect(described).toEqual(await run(cluster.ottla.admin().describeGroups(["billing"])));
  expect(await run(admin.listGroups())).toMatchObject([{ group: "billing", type: "consumer", members: 1, partitions: -1 }]);
});

test("a move that waits for a stopped broker is listed, and cancelled", async () => {
  await run(admin.createTopic({ name: "moved", assignments: [[1]] }));
  await run(client.producer().send("moved", { value: "x".repeat(500_000) }));
  await run(cluster.ottla.admin().reassignPartitions([{ topic: "moved", partition: 0, replicas: [3] }], { rate: 1 }));
  await run(cluster.stop(3));
  await cluster.clock.advance(1_000);
  expect(await run(admin.listReassignments())).toMatchObject([{ topic: "moved", adding: [3], removing: [1], waitingFor: [3] }]);
  expect((await run(admin.describeCluster())).nodes.map(({ fenced }) => fenced)).toEqual([false, false, true]);
  await expect(run(admin.removeBroker(3))).rejects.toThrow(/holds replicas.*reassignPartitions/);
  expect(await run(admin.cancelReassignments())).toEqual([{ topic: "moved", partition: 0 }]);
  expect(await run(admin.listReassignments())).toEqual([]);
});

test.each<[string, () => Promise<unknown>]>([
  ["alterReplicationFactor", () => admin.alterReplicationFactor("orders", 2)],
  ["rate", () => admin.reassignPartitions([{ topic: "orders", partition: 0, replicas: [1] }], { rate: 1_000 })],
  ["describeBackup", () => admin.describeBackup()],
  ["repairBackup", () => admin.repairBackup()],
  ["resolveTransaction", () => admin.resolveTransaction({ topic: "orders", partition: 0, firstOffset: 0, outcome: "abort" })],
  ["takeOverBackup", () => admin.takeOverBackup()],
  ["acceptBackupLoss", () => admin.acceptBackupLoss({ topic: "t" })],
  ["drainBroker", () => admin.drainBroker(1)],
  ["drainingBroker", () => admin.drainingBroker(1).next()],
  ["cancelDrain", () => admin.cancelDrain(1)],
  ["planBalance", () => admin.planBalance()],
  ["startBalance", () => admin.startBalance()],
  ["describeBalance", () => admin.describeBalance()],
  ["cancelBalance", () => admin.cancelBalance()],
  ["describeEvents", () => admin.describeEvents()],
  ["groupHistory", () => admin.groupHistory("billing")],
  ["groupLagHistory", () => admin.groupLagHistory("billing")],
  ["explainAccess", () => admin.explainAccess({ principal: "User:ann", operation: "read", resourceType: "topic", resource: "orders" })],
  ["addVoter", () => admin.addVoter(4)],
  ["replaceVoter", () => admin.replaceVoter(1)],
  ["shareProgress", () => admin.shareProgress("workers")],
  ["resetShareGroup", () => admin.resetShareGroup("workers", [])],
  ["shareGroup", () => client.consumer({ shareGroup: "workers", topics: ["orders"] }).run({ eachRecord() {} })],
])("%s is rejected by name", async (name, use) => {
  const message = expect.stringMatching(new RegExp(`\\b${name}\\b.* over the Kafka protocol`));
  await expect(run(use())).rejects.toMatchObject({ error: "UNSUPPORTED_VERSION", message });
});
