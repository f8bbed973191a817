import type { MetadataVersions } from "@ottla/metadata";
import { expect, test } from "vitest";
import { ClusterBroker } from "./cluster-broker.test.kit.ts";
import { TestCluster } from "./cluster.test.kit.ts";

const OLD: MetadataVersions = { min: 1, max: 1 };
const NEW: MetadataVersions = { min: 1, max: 2 };

async function level(broker: ClusterBroker): Promise<number | string> {
  const { reply, errorMessage } = await broker.run({
    case: "updateFeatures",
    value: { name: "metadata.version", level: 2, validateOnly: false },
  });
  return reply.case === "updateFeatures" ? (reply.value.feature?.level ?? "no feature") : errorMessage;
}

test("a rolling upgrade raises the level of the log once the last node reads it, and not before", { tags: "slow" }, async () => {
  const cluster = await TestCluster.of([]);
  for (const nodeId of [1, 2, 3]) await cluster.start(nodeId, { metadataVersions: OLD });
  await cluster.leader();
  let broker = await ClusterBroker.join(cluster, { metadataVersionMax: 1 });
  await broker.createTopic("before");
  expect(await level(broker)).toMatch(/from 1 to 2: no node supports it; controller \d supports 1 to 1/);

  for (const nodeId of [1, 2]) {
    await cluster.clock.run(cluster.node(nodeId).controller.close());
    cluster.crash(nodeId);
    await cluster.restart(nodeId, { metadataVersions: NEW });
    await cluster.settled();
  }
  // The old controller still reads the log, whether it leads or not.
  expect(await level(broker)).toMatch("controller 3 supports 1 to 1");

  await cluster.clock.run(cluster.node(3).controller.close());
  cluster.crash(3);
  await cluster.settled();
  expect(await level(broker)).toMatch("the levels that controller 3 supports are unknown because it is not connected");
  await cluster.restart(3, { metadataVersions: NEW });
  await cluster.settled();
  expect(await level(broker)).toMatch("broker 9 (version 0) supports 1 to 1");

  await broker.leave();
  broker = await ClusterBroker.join(cluster, { life: 2, metadataVersionMax: 2 });
  expect(await level(broker)).toBe(2);
  await cluster.settled();

  // From now on no controller or broker runs that does not support level 2.
  await broker.leave();
  await expect(ClusterBroker.join(cluster, { life: 3, metadataVersionMax: 1 })).rejects.toThrow("the cluster runs metadata.version 2");
  cluster.crash(2);
  const old = await cluster.restart(2, { metadataVersions: OLD }).catch((error: unknown) => error);
  const ended = (): unknown => (old instanceof Error ? old : cluster.node(2).fatal[0]);
  await cluster.clock.runUntil(() => ended() !== undefined, 10_000);
  expect(String(ended())).toContain("The cluster runs metadata.version 2, this version of Ottla supports 1 to 1");
  cluster.crash(2);
  await cluster.restart(2, { metadataVersions: NEW });
  await cluster.settled();
  await cluster.close();
});

test("voters of different versions found a cluster at the level that all of them know, and it can be raised once they are upgraded", async () => {
  const cluster = await TestCluster.of([]);
  for (const nodeId of [1, 2]) await cluster.start(nodeId, { metadataVersions: NEW });
  await cluster.start(3, { metadataVersions: OLD });
  await cluster.leader();
  await cluster.settled();
  const broker = await ClusterBroker.join(cluster, { metadataVersionMax: 2 });
  expect(await level(broker)).toMatch("controller 3 supports 1 to 1; upgrade it first");
  cluster.crash(3);
  await cluster.restart(3, { metadataVersions: NEW });
  await cluster.settled();
  expect(await level(broker)).toBe(2);
  await cluster.close();
});

test("voters without a common metadata.version do not found a cluster, and their status says why", async () => {
  const cluster = await TestCluster.of([]);
  await cluster.start(1, { metadataVersions: OLD });
  for (const nodeId of [2, 3]) await cluster.start(nodeId, { metadataVersions: { min: 2, max: 3 } });
  await cluster.clock.advance(5_000);
  expect(cluster.node(1).controller.status.waitingFor.join()).toContain(
    "the controllers support metadata.version 1 to 1, 2 to 3, 2 to 3, with no level in common: start all of them with the same version of Ottla",
  );
  await cluster.close();
});
