import { replaceFile, silentLogger } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ClusterBroker } from "./cluster-broker.test.kit.ts";
import { addressOf, DIRECTORY, TestCluster } from "./cluster.test.kit.ts";
import { recoverController } from "./recover.ts";

const joining = { config: { controllerQuorumVoters: [], controllerQuorumBootstrapServers: [addressOf(1)] } };

async function add(cluster: TestCluster, broker: ClusterBroker, nodeId: number): Promise<void> {
  await cluster.settled();
  const { errorMessage } = await broker.run({ case: "changeVoters", value: { change: pb.ChangeVotersCall_Change.ADD, nodeId } });
  expect(errorMessage).toBe("");
}

/** Makes a controller that does not run the only voter, and starts it. */
async function startRecovered(cluster: TestCluster, nodeId: number): Promise<void> {
  const host = cluster.node(nodeId).host.restart();
  const options = { host, nodeId, directory: DIRECTORY, address: addressOf(nodeId), acceptLoss: true, logger: silentLogger };
  await cluster.clock.run(recoverController(options));
  await cluster.start(nodeId, { host });
}

/** Stops all controllers and starts them together, one of them with an empty disk. */
async function restartAll(cluster: TestCluster, order: readonly number[], emptied: number): Promise<void> {
  for (const nodeId of order) cluster.crash(nodeId);
  const starts = order.map((nodeId) =>
    nodeId === emptied ? cluster.begin(nodeId) : cluster.begin(nodeId, { host: cluster.node(nodeId).host.restart() }),
  );
  await cluster.clock.run(Promise.all(starts), 60_000);
}

async function allVote(cluster: TestCluster): Promise<void> {
  await cluster.clock.runUntil(() => {
    const voters = cluster.leading()?.controller.status.voters ?? [];
    const votes = (nodeId: number): boolean =>
      voters.some((voter) => voter.nodeId === nodeId && voter.directoryId === cluster.node(nodeId).controller.inspect()?.directoryId);
    return [1, 2, 3].every(votes);
  }, 60_000);
  await cluster.settled();
  expect(cluster.alive.flatMap(({ fatal }) => fatal)).toEqual([]);
}

test.each([[[1, 2, 3]], [[3, 2, 1]], [[2, 3, 1]]])(
  "a controller that was the only voter after a recovery comes back with an empty disk and votes again, started in the order %j",
  async (order) => {
    const cluster = await TestCluster.of([1, 2, 3]);
    const broker = await ClusterBroker.join(cluster);
    await broker.createTopic("orders");
    for (const nodeId of [1, 2, 3]) cluster.crash(nodeId);
    await startRecovered(cluster, 3);
    for (const nodeId of [1, 2]) await cluster.start(nodeId);
    for (const nodeId of [1, 2]) await add(cluster, broker, nodeId);
    await restartAll(cluster, order, 3);
    await allVote(cluster);
    await cluster.close();
  },
);

test("a cluster that grew from one controller starts again after all were stopped, without the first one too", async () => {
  const cluster = new TestCluster();
  // The default list of a node that founds a cluster alone.
  const alone = { config: { controllerQuorumVoters: [{ nodeId: 1, address: { host: "localhost", port: 9095 } }] } };
  await cluster.start(1, alone);
  await cluster.settled();
  cluster.crash(1);
  await cluster.restart(1);
  const broker = await ClusterBroker.join(cluster);
  for (const nodeId of [2, 3]) {
    await cluster.start(nodeId, joining);
    await add(cluster, broker, nodeId);
  }
  await cluster.settled();
  for (const nodeId of [1, 2, 3]) cluster.crash(nodeId);
  for (const nodeId of [2, 3]) await cluster.restart(nodeId, joining);
  await cluster.leader();
  const { reply } = await broker.run({ case: "describeQuorum", value: {} });
  expect(reply.case === "describeQuorum" ? reply.value.members.map(({ host }) => host) : []).toEqual(["node1", "node2", "node3"]);
  await cluster.restart(1);
  await allVote(cluster);
  await cluster.close();
});

test("controllers that join find the cluster although they found each other before it ran", async () => {
  const cluster = new TestCluster();
  const config = { controllerQuorumVoters: [], controllerQuorumBootstrapServers: [1, 2, 3].map(addressOf) };
  for (const nodeId of [2, 3]) await cluster.start(nodeId, { config });
  await cluster.clock.advance(5000);
  await cluster.start(1, { config: { controllerQuorumVoters: [{ nodeId: 1, address: addressOf(1) }] } });
  await cluster.settled();
  expect(new Set(cluster.alive.map(({ controller }) => controller.status.clusterId)).size).toBe(1);
  await cluster.close();
});

test("when two of three lost their disks all say that no leader can be elected, and the advice works", { tags: "slow" }, async () => {
  const cluster = await TestCluster.of([1, 2, 3]);
  const broker = await ClusterBroker.join(cluster);
  for (const nodeId of [1, 2, 3]) cluster.crash(nodeId);
  await cluster.restart(1);
  for (const nodeId of [2, 3]) await cluster.start(nodeId);
  await cluster.clock.advance(6000);
  expect(cluster.node(1).controller.status.concerns).toEqual([
    "controllers 2, 3 have restarted with new controller directories, so the voters 1, 2, 3 have no majority and can elect no leader; " +
      "a controller can vote only with its previous directory, so put that back if it still exists; otherwise stop all controllers, and run ottla controller recover on a node that has kept its controller directory, such as this node",
  ]);
  for (const nodeId of [2, 3])
    expect(cluster.node(nodeId).controller.status.waitingFor.join("\n")).toContain(
      "controllers 2, 3 have empty controller directories, so controller 1 may have no majority to elect a leader",
    );
  for (const nodeId of [1, 2, 3]) cluster.crash(nodeId);
  await startRecovered(cluster, 1);
  for (const nodeId of [2, 3]) await cluster.restart(nodeId);
  for (const nodeId of [2, 3]) await add(cluster, broker, nodeId);
  await allVote(cluster);
  for (const nodeId of [1, 2, 3]) expect(cluster.node(nodeId).controller.status.concerns).toEqual([]);
  await cluster.close();
});

test("controllers with newer entries than a recovered controller stop instead of following it, and name the directory to remove", async () => {
  const cluster = await TestCluster.of([1, 2, 3]);
  const broker = await ClusterBroker.join(cluster);
  await broker.createTopic("orders");
  await cluster.settled();
  for (const nodeId of [1, 2, 3]) cluster.crash(nodeId);
  for (const nodeId of [1, 2]) await cluster.restart(nodeId);
  for (let offset = 1; offset <= 10; offset++) await broker.commit(offset);
  await startRecovered(cluster, 3);
  await cluster.clock.runUntil(() => cluster.alive.some(({ fatal }) => fatal.length > 0), 30_000);
  const [ended] = cluster.alive.flatMap(({ nodeId, fatal }) => fatal.map(({ message }) => ({ nodeId, message })));
  expect(ended?.message).toContain(
    `to follow controller 3, remove the controller directory of node ${ended?.nodeId} (<data.dir>/controller), and nothing else`,
  );
});

test("the only voter does not start under another directory id, and says which id to put back", async () => {
  const cluster = await TestCluster.of([1], { listed: () => [1] });
  await cluster.leader();
  const { clusterId } = cluster.node(1).controller.status;
  cluster.crash(1);
  const host = cluster.node(1).host.restart();
  await cluster.clock.run(host.disk.remove(`${DIRECTORY}/directory-id`));
  const refusal = await cluster.start(1, { host }).then(
    () => "",
    (error: unknown) => String(error),
  );
  const id =
    /with directory id (\S+), but .*directory-id says \S+; write the voter's directory id into that file$/.exec(refusal)?.[1] ?? "";
  await cluster.clock.run(replaceFile(host.disk, DIRECTORY, "directory-id", new TextEncoder().encode(`${id}\n`)));
  await cluster.start(1, { host });
  await cluster.leader();
  expect(cluster.node(1).controller.status.clusterId).toBe(clusterId);
  await cluster.close();
});
