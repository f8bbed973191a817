import { silentLogger } from "@ottla/host";
import type { MetadataVersions } from "@ottla/metadata";
import { expect, test } from "vitest";
import { ClusterBroker } from "./cluster-broker.test.kit.ts";
import { addressOf, DIRECTORY, TestCluster } from "./cluster.test.kit.ts";
import { recoverController } from "./recover.ts";

const OLD: MetadataVersions = { min: 1, max: 16 };
const NEW: MetadataVersions = { min: 16, max: 17 };
const TOO_OLD: MetadataVersions = { min: 1, max: 9 };
const FULL_STOP = "stop all nodes and start them on this version";

async function level(broker: ClusterBroker): Promise<number | string> {
  const { reply, errorMessage } = await broker.run({
    case: "updateFeatures",
    value: { name: "metadata.version", level: 17, validateOnly: false },
  });
  return reply.case === "updateFeatures" ? (reply.value.feature?.level ?? "no feature") : errorMessage;
}

test("a rolling upgrade raises the level of the log once the last node reads it, and not before", { tags: "slow" }, async () => {
  const cluster = await TestCluster.of([]);
  for (const nodeId of [1, 2, 3]) await cluster.start(nodeId, { metadataVersions: OLD });
  await cluster.leader();
  let broker = await ClusterBroker.join(cluster, { metadataVersionMax: 16 });
  await broker.createTopic("before");
  expect(await level(broker)).toMatch(/from 16 to 17: no node supports it; controller \d supports 1 to 16/);

  for (const nodeId of [1, 2]) {
    await cluster.clock.run(cluster.node(nodeId).controller.close());
    cluster.crash(nodeId);
    await cluster.restart(nodeId, { metadataVersions: NEW });
    await cluster.settled();
  }
  // The old controller still reads the log, whether it leads or not.
  expect(await level(broker)).toMatch("controller 3 supports 1 to 16");

  await cluster.clock.run(cluster.node(3).controller.close());
  cluster.crash(3);
  await cluster.settled();
  expect(await level(broker)).toMatch("the levels that controller 3 supports are unknown because it is not connected");
  await cluster.restart(3, { metadataVersions: NEW });
  await cluster.settled();
  expect(await level(broker)).toMatch("broker 9 (version 0) supports 1 to 16");

  await broker.leave();
  broker = await ClusterBroker.join(cluster, { life: 2, metadataVersionMax: 17 });
  expect(await level(broker)).toBe(17);
  await cluster.settled();

  // From now on no controller or broker runs that does not support level 17.
  await broker.leave();
  await expect(ClusterBroker.join(cluster, { life: 3, metadataVersionMax: 16 })).rejects.toThrow("the cluster runs metadata.version 17");
  cluster.crash(2);
  const old = await cluster.restart(2, { metadataVersions: OLD }).catch((error: unknown) => error);
  const ended = (): unknown => (old instanceof Error ? old : cluster.node(2).fatal[0]);
  await cluster.clock.runUntil(() => ended() !== undefined, 10_000);
  expect(String(ended())).toContain("The cluster runs metadata.version 17, this version of Ottla supports 1 to 16");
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
  const broker = await ClusterBroker.join(cluster, { metadataVersionMax: 17 });
  expect(await level(broker)).toMatch("controller 3 supports 1 to 16; upgrade it first");
  cluster.crash(3);
  await cluster.restart(3, { metadataVersions: NEW });
  await cluster.settled();
  expect(await level(broker)).toBe(17);
  await cluster.close();
});

/** A cluster at level 9, whose broker 9 has committed an offset. */
async function oldCluster(nodeIds: readonly number[]): Promise<{ cluster: TestCluster; broker: ClusterBroker }> {
  const cluster = await TestCluster.of([], { listed: () => nodeIds });
  for (const nodeId of nodeIds) await cluster.start(nodeId, { metadataVersions: TOO_OLD });
  await cluster.leader();
  const broker = await ClusterBroker.join(cluster, { metadataVersionMax: 9 });
  await broker.createTopic("before");
  await broker.commit(5);
  await cluster.settled();
  return { cluster, broker };
}

async function raises(broker: ClusterBroker): Promise<string[]> {
  const { reply } = await broker.run({ case: "describeEvents", value: { afterNumber: 0, limit: 0 } });
  return reply.case === "describeEvents" ? reply.value.events.filter(({ kind }) => kind === "feature").map(({ text }) => text) : [];
}

test("an old level moves up after a full stop, although an old controller and an old broker stay down", async () => {
  const { cluster, broker: old } = await oldCluster([1, 2, 3]);
  await old.leave();
  for (const nodeId of [1, 2, 3]) cluster.crash(nodeId);
  const written: string[] = [];
  for (const nodeId of [1, 2]) await cluster.restart(nodeId, { metadataVersions: NEW });
  cluster.node(1).controller.onCommitted = (_index, _term, records) => {
    for (const { record } of records) if (record.case === "feature") written.push(`level ${record.value.level}`);
  };
  await cluster.settled();
  await cluster.clock.runUntil(() => written.includes("level 16"), 10_000);
  await expect(ClusterBroker.join(cluster, { life: 2, metadataVersionMax: 9 })).rejects.toThrow(FULL_STOP);
  // The last release can still join.
  await cluster.restart(3, { metadataVersions: OLD });
  const broker = await ClusterBroker.join(cluster, { life: 3, metadataVersionMax: 16 });
  await cluster.settled();
  expect(await raises(broker)).toEqual(["metadata.version was raised from 9 to 16"]);
  expect(cluster.node(3).fatal).toEqual([]);
  await cluster.close();
});

test("a controller that is recovered from data of an old level moves up", async () => {
  const { cluster, broker: old } = await oldCluster([1]);
  await old.leave();
  cluster.crash(1);
  const host = cluster.node(1).host.restart();
  await cluster.clock.run(
    recoverController({ host, nodeId: 1, directory: DIRECTORY, address: addressOf(1), acceptLoss: false, logger: silentLogger }),
  );
  await cluster.start(1, { host, metadataVersions: NEW });
  await cluster.leader();
  expect(await raises(await ClusterBroker.join(cluster, { life: 2 }))).toEqual(["metadata.version was raised from 9 to 16"]);
  await cluster.close();
});

test("an old broker that keeps running while the controllers are upgraded is told to stop", async () => {
  const { cluster, broker } = await oldCluster([1]);
  cluster.crash(1);
  await cluster.restart(1, { metadataVersions: NEW });
  await cluster.leader();
  await expect(broker.commit(6)).rejects.toThrow(`only up to 9, and the version of the active controller needs 16; ${FULL_STOP}`);
  await cluster.close();
});

test("a new controller stays out of a quorum of controllers that are too old, which goes on at its level", async () => {
  const { cluster, broker } = await oldCluster([1, 2, 3]);
  cluster.crash(3);
  const { controller } = await cluster.restart(3, { metadataVersions: NEW });
  const { lastIndex } = controller.status;
  await cluster.clock.advance(5_000);
  await broker.commit(6);
  expect(await raises(broker)).toEqual([]);
  expect(controller.status).toMatchObject({ leader: -1, lastIndex });
  await cluster.close();
});

test("voters without a common metadata.version do not found a cluster, and their status says why", async () => {
  const cluster = await TestCluster.of([]);
  await cluster.start(1, { metadataVersions: TOO_OLD });
  for (const nodeId of [2, 3]) await cluster.start(nodeId, { metadataVersions: NEW });
  await cluster.clock.advance(5_000);
  expect(cluster.node(1).controller.status.waitingFor.join()).toContain(
    `Controller 1 supports metadata.version only up to 9, and the version of controller 2 needs 16; ${FULL_STOP}`,
  );
  await cluster.close();
});
