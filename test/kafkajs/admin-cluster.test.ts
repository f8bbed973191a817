// These tests need users, or stop a broker, so they have clusters of their own.
import { startCluster } from "@ottla/test";
import type { Admin } from "kafkajs";
import { expect, test } from "vitest";
import { adminOf, detailsOf, times } from "./admin-kit.ts";
import { libraries, Scene } from "./both.ts";

const SUPER_USER = "ottla-test";

test("a user with the permission can create, describe and delete ACLs", async () => {
  await using cluster = await startCluster({ users: { guest: { read: ["news"] } } });
  const resource = { resourceType: 2, resourceName: "orders", resourcePatternType: 4 };
  const entry = { principal: "User:ann", host: "*", operation: 3, permissionType: 3 };
  const acl = { ...resource, ...entry };
  const filter = { resourceType: 1, resourcePatternType: 1, operation: 1, permissionType: 1, principal: "User:ann" };
  const results = [];
  for (const library of [libraries.ottla, libraries.kafkajs]) {
    await using scene = new Scene(library, cluster.kafkaBootstrap);
    const login = (username: string): Promise<Admin> => {
      const { ca, password } = cluster.login(username);
      return scene.connect(
        scene.kafka({ ssl: { ca }, sasl: { mechanism: "plain", username, password }, connectionTimeout: 30_000 }).admin(),
      );
    };
    const [admin, guest] = await Promise.all([login(SUPER_USER), login("guest")]);
    results.push({
      created: await admin.createAcls({ acl: [acl] }),
      described: [
        await admin.describeAcls(filter),
        await admin.describeAcls({ ...acl, resourceName: "orders-eu", resourcePatternType: 2 }),
      ],
      denied: [
        await detailsOf(() => guest.createAcls({ acl: [acl] })),
        await detailsOf(() => guest.describeAcls(filter)),
        await detailsOf(() => guest.deleteAcls({ filters: [filter] })),
        await detailsOf(() => guest.listPartitionReassignments({})),
        await detailsOf(() => guest.fetchTopicOffsets("orders")),
        await detailsOf(() => guest.deleteTopics({ topics: ["orders"] })),
      ],
      deleted: await admin.deleteAcls({ filters: [{ ...acl, host: "127.0.0.2" }, filter] }),
      left: await admin.describeAcls(filter),
    });
  }
  expect(results[0]).toEqual(results[1]);
  expect(results[0]).toMatchObject({
    created: true,
    described: times(2, { resources: [{ ...resource, acls: [entry] }] }),
    denied: [...times(4, { type: "CLUSTER_AUTHORIZATION_FAILED" }), ...times(2, { type: "TOPIC_AUTHORIZATION_FAILED" })],
    deleted: { filterResponses: [{ matchingAcls: [] }, { matchingAcls: [acl] }] },
    left: { resources: [] },
  });
});

test("each broker describes its own settings, and a move to a stopped broker stays listed", async () => {
  await using cluster = await startCluster({ brokers: 3 });
  await cluster.broker(3).stop();
  for (const library of [libraries.kafkajs, libraries.ottla]) {
    await using scene = new Scene(library, cluster.kafkaBootstrap.slice(0, 2));
    const admin = await adminOf(scene, { retry: { retries: 10 } });
    const describe = (...names: string[]) =>
      admin.describeConfigs({ resources: names.map((name) => ({ type: 4, name, configNames: ["node.id"] })), includeSynonyms: false });
    expect((await describe("1", "2")).resources).toMatchObject(["1", "2"].map((configValue) => ({ configEntries: [{ configValue }] })));
    expect(await detailsOf(() => describe("9"))).toEqual({ name: "KafkaJSBrokerNotFound", retriable: true });
    const topic = `${scene.prefix}orders`;
    expect(await admin.createTopics({ topics: [{ topic, replicaAssignment: [{ partition: 0, replicas: [1] }] }], timeout: 20_000 })).toBe(
      true,
    );
    await admin.alterPartitionReassignments({
      topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [3] }] }],
      timeout: 20_000,
    });
    const { topics } = await admin.listPartitionReassignments({ topics: [{ topic, partitions: [0] }] });
    expect(topics).toMatchObject([
      { name: topic, partitions: [{ partition: 0, replicas: [3, 1], addingReplicas: [3], removingReplicas: [1] }] },
    ]);
    expect((await admin.listPartitionReassignments({})).topics).toContainEqual(topics[0]);
  }
});
