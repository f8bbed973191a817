import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const ALL = [1, 2, 3];
const joining = { "controller.quorum.bootstrap.servers": "node-1:9095" };

/** Starts node 1 without a voter list, and writes a record. */
async function startAlone(nodes: SimulatedNodes): Promise<void> {
  await nodes.start([1], []);
  await nodes.clock.run(nodes.client().producer().send("orders", { value: "before" }));
}

/** Grows that node to three voters, as the page on scaling says. */
async function grow(nodes: SimulatedNodes): Promise<void> {
  await nodes.stop(1);
  await nodes.start([1], ALL);
  await nodes.start([2, 3], ALL);
  const admin = nodes.client().admin();
  for (const nodeId of [2, 3]) await nodes.clock.run(admin.addVoter(nodeId));
}

test("a cluster gets no second voter while the settings of its first node would found a new cluster", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  await startAlone(nodes);
  await nodes.start([2], [], { ...joining, "process.roles": "controller,broker" });
  await expect(nodes.clock.run(nodes.client().admin().addVoter(2))).rejects.toThrow(
    "restart node 1 with controller.quorum.voters=1@node-1:9095,2@node-2:9095",
  );
});

test("the first node of a grown cluster waits with an empty disk while the others are down, then rejoins", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  await startAlone(nodes);
  await grow(nodes);
  const clusterId = nodes.running.get(1)?.clusterId;
  await nodes.stop(2, 3);
  nodes.lose(1);
  const starting = nodes.starting([1], ALL);
  await nodes.clock.advance(10_000);
  expect(nodes.running.size).toBe(0);
  await nodes.clock.run(Promise.all([starting, nodes.starting([2, 3], ALL)]));
  expect(nodes.running.get(1)?.clusterId).toBe(clusterId);
});

test("a node without a voter list does not start as one of several voters, and rejoins with an empty disk", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  await startAlone(nodes);
  await grow(nodes);
  await nodes.stop(1);
  await expect(nodes.start([1], [])).rejects.toThrow(/would found a second cluster.*controller.quorum.voters=1@.*,2@.*,3@/);
  nodes.lose(1);
  await nodes.start([1], []);
  expect(nodes.running.get(1)?.clusterId).toBe(nodes.running.get(2)?.clusterId);
});

test.each([[[]], [[1]]])(
  "the only controller founds no second cluster on an empty disk while a broker calls it (voter list %j)",
  { tags: "slow" },
  async (voters) => {
    await using nodes = new SimulatedNodes();
    await nodes.start([1], voters);
    await nodes.start([2], [], joining);
    nodes.lose(1);
    await nodes.clock.advance(5_000);
    void nodes.starting([1], voters);
    await nodes.clock.advance(12_000);
    expect(nodes.running.has(1)).toBe(false);
    expect(nodes.warnings).toContainEqual(expect.stringMatching(/^Node 1 is not ready yet: .*node 2 of cluster \S+ has called/));
  },
);

test("in a cluster of three brokers, a topic with one replica is named, and the verdict stays Healthy", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  await startAlone(nodes);
  const admin = nodes.client().admin();
  expect(await nodes.clock.run(admin.describeHealth())).toMatchObject({ headline: "Healthy" });
  await nodes.start([2, 3], [], joining);
  const health = await nodes.clock.run(admin.describeHealth());
  expect(health).toMatchObject({ headline: "Healthy", healthy: true, unreplicatedTopics: ["orders"] });
  await nodes.clock.run(admin.alterReplicationFactor("orders", 3));
  expect(await nodes.clock.run(admin.describeHealth())).not.toHaveProperty("unreplicatedTopics");
});
