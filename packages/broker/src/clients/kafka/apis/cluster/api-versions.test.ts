import { errorName, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkaRig } from "../kafka-client.test.kit.ts";

const who = { clientSoftwareName: "test", clientSoftwareVersion: "1" };

test.each([3, 4, 5])("version %i says by Kafka's features which release of Kafka the cluster resembles", async (version) => {
  const { kafkaClient } = await kafkaRig();
  const { finalizedFeatures, finalizedFeaturesEpoch, supportedFeatures } = await kafkaClient.ask(kafka.apis.apiVersions, version, who);
  const levels = Object.fromEntries(finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]));
  expect(levels).toEqual({
    "metadata.version": 33,
    "kraft.version": 1,
    "eligible.leader.replicas.version": 1,
    "group.version": 1,
    "transaction.version": 2,
    "share.version": 2,
  });
  expect(finalizedFeaturesEpoch).toBeGreaterThan(0);
  // Java's clients fail on a range that begins at 0.
  expect(supportedFeatures.filter(({ minVersion }) => minVersion < 1)).toEqual([]);
  expect(supportedFeatures.map(({ name }) => name)).toEqual(Object.keys(levels));
});

test("version 5 sends a client back to its bootstrap servers if it expects another cluster or node at this address", async () => {
  const { kafkaClient } = await kafkaRig();
  const { clusterId } = await kafkaClient.ask(kafka.apis.metadata, 9, { topics: [], allowAutoTopicCreation: false });
  const resultFor = async (expected: { clusterId?: string | null; nodeId?: number }): Promise<string> =>
    errorName((await kafkaClient.ask(kafka.apis.apiVersions, 5, { ...who, ...expected })).errorCode);
  expect(await resultFor({})).toBe("NONE");
  expect(await resultFor({ clusterId, nodeId: 1 })).toBe("NONE");
  expect(await resultFor({ clusterId, nodeId: 2 })).toBe("REBOOTSTRAP_REQUIRED");
  expect(await resultFor({ clusterId: "another", nodeId: 1 })).toBe("REBOOTSTRAP_REQUIRED");
  expect(await resultFor({ clusterId })).toBe("INVALID_REQUEST");
  expect(await resultFor({ nodeId: 1 })).toBe("INVALID_REQUEST");
});
