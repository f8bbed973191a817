import { memoryHost } from "@ottla/host";
import { errorName, kafka, type Uuid } from "@ottla/protocol";
import { METADATA_TOPIC } from "@ottla/settings";
import { expect, test } from "vitest";
import { machines, start, voterSettings } from "./cluster.test.kit.ts";
import { ask, KAFKA_PORT } from "./kafka.test.kit.ts";

const { addRaftVoter, describeQuorum, removeRaftVoter, unregisterBroker, unregisterController, updateFeatures } = kafka.apis;

test("Kafka's tools change the voters of the controllers, unregister brokers, and learn that features follow from the cluster's version", async () => {
  const hosts = machines();
  const client = memoryHost({ seed: 4, beside: hosts[0], hostName: "client" });
  const nodes = hosts.map((host, at) =>
    start(host, { ...voterSettings(at + 1, 3), listeners: `PLAINTEXT://node-${at + 1}:${KAFKA_PORT}` }),
  );
  await client.clock.run(Promise.all(nodes));
  const quorum = async () => {
    const topics = [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }];
    const { topics: answers } = await ask(client, 1, describeQuorum, 2, { topics });
    return answers[0]?.partitions[0];
  };
  const voters = async () => (await quorum())?.currentVoters.map(({ replicaId }) => replicaId).toSorted();
  const lost = (await quorum())?.leaderId === 3 ? 2 : 3;
  const directory = (await quorum())?.currentVoters.find(({ replicaId }) => replicaId === lost)?.replicaDirectoryId as Uuid;
  const voter = { clusterId: null, voterId: lost, voterDirectoryId: directory };

  const remove = async (changes: Partial<typeof voter>) =>
    errorName((await ask(client, 1, removeRaftVoter, 0, { ...voter, ...changes })).errorCode);
  expect(await remove({ clusterId: "another" as never })).toBe("INCONSISTENT_CLUSTER_ID");
  expect(await remove({ voterDirectoryId: "1".repeat(32) as Uuid })).toBe("INVALID_VOTER_KEY");
  expect(await voters()).toEqual([1, 2, 3]);
  const unregister = async () => errorName((await ask(client, 1, unregisterController, 0, { controllerId: lost })).errorCode);
  expect(await unregister()).toBe("INVALID_REQUEST");
  expect(await remove({})).toBe("NONE");
  expect(await unregister()).toBe("NONE");
  expect(await voters()).toEqual([1, 2, 3].filter((nodeId) => nodeId !== lost));
  await client.clock.advance(5_000);
  const added = await ask(client, 1, addRaftVoter, 1, { ...voter, timeoutMs: 30_000, listeners: [] });
  expect(added).toMatchObject({ errorCode: 0 });
  expect(await voters()).toEqual([1, 2, 3]);

  expect(errorName((await ask(client, 1, unregisterBroker, 0, { brokerId: 9 })).errorCode)).toBe("BROKER_ID_NOT_REGISTERED");
  expect(await ask(client, 1, unregisterBroker, 0, { brokerId: lost })).toMatchObject({
    errorMessage: expect.stringContaining("it is still running"),
  });

  const update = (feature: string, maxVersionLevel: number) =>
    ask(client, 1, updateFeatures, 2, { featureUpdates: [{ feature, maxVersionLevel }], validateOnly: false });
  expect(await update("group.version", 1)).toMatchObject({ errorCode: 0 });
  expect(await update("metadata.version", 34)).toMatchObject({ errorMessage: expect.stringContaining("from 33 to 34") });
  expect(await update("streams.version", 1)).toMatchObject({ errorMessage: expect.stringContaining("no such feature") });
});
