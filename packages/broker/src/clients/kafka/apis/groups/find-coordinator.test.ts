import { errors, kafka, type pb } from "@ottla/protocol";
import { testConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import type { BrokerComponents } from "../../../../operations/components.ts";
import type { RequestContext } from "../../../../operations/context.ts";
import { kafkaRig } from "../kafka-client.test.kit.ts";
import { coordinatorFinder } from "./find-coordinator.ts";

const { findCoordinator } = kafka.apis;

test.each([0, 1, 2, 3])("version %i names a live broker for a group, under the address of the client's listener", async (version) => {
  const rig = await kafkaRig();
  const found = await rig.kafkaClient.ask(findCoordinator, version, { key: "billing", keyType: 0 });
  expect(found).toMatchObject({ errorCode: 0, nodeId: 1, port: rig.kafka[0]?.port });
});

test.each([4, 5, 6])("version %i names one for each of many", async (version) => {
  const rig = await kafkaRig();
  const { coordinators } = await rig.kafkaClient.ask(findCoordinator, version, { keyType: 0, coordinatorKeys: ["a", "b"] });
  expect(coordinators).toMatchObject(["a", "b"].map((key) => ({ key, errorCode: 0, nodeId: 1 })));
});

test("FindCoordinator finds a coordinator for a transactional id, and rejects other key types", async () => {
  const rig = await kafkaRig();
  const find = (keyType: number) => rig.kafkaClient.ask(findCoordinator, 3, { key: "payments", keyType });
  expect(await find(1)).toMatchObject({ errorCode: 0, nodeId: 1 });
  expect(await find(2)).toMatchObject({ errorCode: errors.INVALID_REQUEST.code, nodeId: -1, host: "", port: -1 });
});

test("a request may name a hundred thousand groups, and no more", async () => {
  const rig = await kafkaRig();
  const coordinatorKeys = Array.from({ length: 100_001 }, (_, i) => `${i}`);
  await rig.kafkaClient.send(findCoordinator, 4, { keyType: 0, coordinatorKeys });
  await rig.kafkaClient.closed();
});

test("when a broker goes only its groups get another coordinator, and the others take equal shares of them", () => {
  const groups = Array.from({ length: 3_000 }, (_, at) => `group-${at}`);
  const chosenFrom = (...nodeIds: number[]): (number | undefined)[] => {
    const endpoints = [{ listener: "PLAINTEXT", host: "ottla", port: 9092 }];
    const brokers = new Map(nodeIds.map((nodeId) => [nodeId, { nodeId, endpoints } as unknown as pb.BrokerRecord]));
    const components = { nodeId: 1, config: testConfig({}), image: { brokers } } as unknown as BrokerComponents;
    const find = coordinatorFinder(components, { listener: "PLAINTEXT", dialled: null } as RequestContext);
    return groups.map((group) => find(group)?.nodeId);
  };
  const [before, after] = [chosenFrom(1, 2, 3), chosenFrom(3, 1)];
  expect(after.filter((node, at) => node !== before[at])).toHaveLength(before.filter((node) => node === 2).length);
  for (const nodeId of [1, 2, 3]) expect(before.filter((node) => node === nodeId).length).toBeGreaterThan(900);
});
