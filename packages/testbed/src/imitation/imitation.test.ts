import { once } from "node:events";
import { connect } from "node:net";
import { errorName, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { TestNode } from "../test-node.ts";

const { apiVersions, consumerGroupHeartbeat, createTopics, incrementalAlterConfigs, metadata } = kafka.apis;

/** Sends one request on a new connection.
 * @returns the body of the response; null if the broker closes the connection instead */
async function ask<Request, Response>(
  node: TestNode,
  api: kafka.Api<unknown, never, Request, Response>,
  version: number,
  request: Request,
  responseVersion = version,
): Promise<Response | null> {
  const socket = connect(Number(node.bootstrap[0]?.split(":")[1]), "127.0.0.1");
  const frame = Buffer.concat([Buffer.alloc(4), ...kafka.encodeRequest(api, version, { correlationId: 1, clientId: "test" }, request)]);
  frame.writeInt32BE(frame.length - 4);
  await once(socket, "connect");
  socket.write(frame);
  let received = Buffer.alloc(0);
  try {
    for await (const chunk of socket) {
      received = Buffer.concat([received, chunk as Buffer]);
      if (received.length >= 4 && received.length === 4 + received.readInt32BE())
        return kafka.decodeResponse(api, responseVersion, received.subarray(4)).body;
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ECONNRESET") throw error;
  }
  return null;
}

const software = { clientSoftwareName: "test", clientSoftwareVersion: "1" };

test("Kafka 3.6 offers neither KIP-848 nor transactions v2, and closes the connection for a newer request", async () => {
  await using node = await TestNode.start({}, "kafka-3.6");
  expect(await ask(node, apiVersions, 4, software, 0)).toMatchObject({ errorCode: 35, apiKeys: [{ apiKey: 18, maxVersion: 3 }] });
  const offered = await ask(node, apiVersions, 3, software);
  const maxVersions = Object.fromEntries(
    offered?.apiKeys.map(({ apiKey, maxVersion }) => [kafka.apiByKey(apiKey)?.name, maxVersion]) ?? [],
  );
  expect(maxVersions).toMatchObject({ Produce: 9, EndTxn: 3, JoinGroup: 9 });
  expect(maxVersions).not.toHaveProperty("ConsumerGroupHeartbeat");
  expect(offered?.finalizedFeatures.map(({ name }) => name)).toEqual(["metadata.version"]);
  expect(await ask(node, metadata, 13, { topics: [] })).toBeNull();
});

test("Kafka 3.9 lists the APIs of KIP-848, and rejects them", async () => {
  await using node = await TestNode.start({}, "kafka-3.9");
  expect((await ask(node, apiVersions, 4, software))?.apiKeys).toContainEqual({ apiKey: 68, minVersion: 0, maxVersion: 0 });
  expect(await ask(node, consumerGroupHeartbeat, 0, { groupId: "g", memberId: "", memberEpoch: 0 })).toMatchObject({ errorCode: 35 });
  expect(await ask(node, kafka.apis.consumerGroupDescribe, 0, { groupIds: ["g"], includeAuthorizedOperations: false })).toMatchObject({
    groups: [{ groupId: "g", errorCode: 35 }],
  });
});

test.each([
  ["confluent-cloud", { single: "POLICY_VIOLATION", small: "POLICY_VIOLATION", tombstones: "NONE", compacted: "NONE" }, "NONE"],
  ["msk-serverless", { single: "NONE", small: "INVALID_CONFIG", tombstones: "INVALID_CONFIG", compacted: "NONE" }, "INVALID_CONFIG"],
] as const)("%s creates only the topics that its rules allow", async (imitate, expected, changeOfCleanup) => {
  await using node = await TestNode.start({}, imitate);
  const topic = { numPartitions: 1, replicationFactor: 3 };
  const created = await ask(node, createTopics, 7, {
    topics: [
      { ...topic, name: "single", replicationFactor: 1 },
      { ...topic, name: "small", configs: [{ name: "segment.bytes", value: "1048576" }] },
      { ...topic, name: "tombstones", configs: [{ name: "delete.retention.ms", value: "604800000" }] },
      { ...topic, name: "compacted", configs: [{ name: "cleanup.policy", value: "compact" }] },
    ],
  });
  expect(Object.fromEntries(created?.topics.map(({ name, errorCode }) => [name, errorName(errorCode)]) ?? [])).toEqual(expected);
  const allowed = Object.entries(expected).flatMap(([name, error]) => (error === "NONE" ? [name] : []));
  expect(await node.ottla.admin().listTopics()).toEqual(allowed.sort());
  const configs = [{ name: "cleanup.policy", configOperation: 0, value: "delete" }];
  const resources = [{ resourceType: 2, resourceName: "compacted", configs }];
  const altered = await ask(node, incrementalAlterConfigs, 1, { resources, validateOnly: false });
  expect(altered?.responses.map(({ errorCode }) => errorName(errorCode))).toEqual([changeOfCleanup]);
});
