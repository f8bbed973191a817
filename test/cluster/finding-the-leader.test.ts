import type { Admin } from "@ottla/client";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const FOUNDERS = [1, 2, 3];

/** Founds a cluster, and takes the vote from some of the founders. */
async function found(nodes: SimulatedNodes, learners: number[]) {
  await nodes.start(FOUNDERS);
  const admin = nodes.client("node-2:9093,node-3:9093").admin();
  for (const nodeId of learners) {
    await nodes.clock.run(admin.removeVoter(nodeId));
    await nodes.clock.advance(5_000);
  }
  return admin;
}

const joinAt = (nodeId: number) => ({ "process.roles": "controller,broker", "controller.quorum.bootstrap.servers": `node-${nodeId}:9095` });

async function addNode4(nodes: SimulatedNodes, admin: Admin, knownNodeId: number) {
  await nodes.start([4], [], joinAt(knownNodeId));
  await nodes.clock.advance(5_000);
  await nodes.clock.run(admin.addVoter(4));
}

function separate(nodes: SimulatedNodes, one: number, other: number) {
  nodes.host(one).network.setFault({ refused: true }, `node-${other}`);
  nodes.host(other).network.setFault({ refused: true }, `node-${one}`);
  nodes.host(one).network.reset(`node-${other}`);
}

test.each([
  ["its settings list", 3],
  ["it has never heard of", 4],
])("a controller without a vote that was away finds a new leader that %s", async (_, leaderId) => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  const admin = await found(nodes, [1, 3]);
  await nodes.stop(1);
  // The others keep dialling a lost peer for a while.
  await clock.advance(30_000);
  if (leaderId === 4) await nodes.start([4], [], joinAt(2));
  await clock.advance(5_000);
  await clock.run(admin.addVoter(leaderId));
  // A leader that stops hands over to the other voter.
  await nodes.stop(2);
  await nodes.start([2], FOUNDERS);
  await clock.advance(5_000);
  expect(await clock.run(admin.describeQuorum())).toMatchObject({ leaderId });

  await nodes.start([1], FOUNDERS);
  await clock.advance(1_000);
  expect(await clock.run(admin.addVoter(1))).toContainEqual(expect.objectContaining({ nodeId: 1, voter: true }));
});

test("a controller without a vote hears of a new leader from a peer that it was connected to all along", async () => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  const admin = await found(nodes, [1, 2]);
  separate(nodes, 1, 3);
  await clock.advance(30_000);
  await addNode4(nodes, admin, 3);
  await clock.run(admin.removeVoter(3));
  await clock.advance(10_000);

  expect(await clock.run(admin.addVoter(1))).toContainEqual(expect.objectContaining({ nodeId: 1, voter: true }));
});

test("a voter that has moved finds a new leader, although that leader dials the voter's old address", async () => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  const admin = await found(nodes, []);
  await nodes.stop(1);
  await clock.advance(30_000);
  const { leaderId } = await clock.run(admin.describeQuorum());
  separate(nodes, 1, leaderId);
  const starting = nodes.starting([1], FOUNDERS, {
    "node.listeners": "node-1:9096",
    "controller.quorum.voters": "1@node-1:9096,2@node-2:9095,3@node-3:9095",
  });
  await clock.advance(30_000);
  await addNode4(nodes, admin, leaderId);
  await clock.run(admin.removeVoter(leaderId === 2 ? 3 : 2));
  await nodes.stop(leaderId);
  await nodes.start([leaderId], FOUNDERS);

  await clock.run(starting, 30_000);
  expect(await clock.run(admin.describeQuorum())).toMatchObject({ leaderId: 4 });
});

test("controllers without a vote that reach only each other keep trying their bootstrap address", async () => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  const admin = await found(nodes, [1, 2]);
  await nodes.stop(1, 2);
  await clock.advance(30_000);
  await addNode4(nodes, admin, 3);
  await clock.run(admin.removeVoter(3));
  await nodes.stop(3, 4);
  const starting = nodes.starting([1, 2], FOUNDERS, joinAt(4));
  await clock.advance(10_000);

  await clock.run(Promise.all([starting, nodes.starting([4], [], joinAt(3))]), 40_000);
  expect(await clock.run(admin.addVoter(1))).toContainEqual(expect.objectContaining({ nodeId: 1, voter: true }));
});

test("an empty node with a former voter's id and address is not pulled into the old cluster, and can found a new one", async () => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  const admin = await found(nodes, [1]);
  await nodes.stop(1);
  await clock.advance(30_000);
  nodes.lose(1);
  const founders = [1, 7, 8];
  const starting = nodes.starting([1], founders);
  await nodes.stop(2);
  await clock.advance(10_000);
  await nodes.start([2], FOUNDERS);
  await clock.advance(5_000);

  expect((await clock.run(admin.describeQuorum())).members.map(({ nodeId }) => nodeId)).toEqual([2, 3]);
  await clock.run(Promise.all([starting, nodes.starting([7, 8], founders)]));
  const { members } = await clock.run(nodes.client().admin().describeQuorum());
  expect(members.map(({ nodeId }) => nodeId)).toEqual(founders);
});
