import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const FOUNDERS = [1, 2, 3];

test.each([
  ["its settings list", 3],
  ["it has never heard of", 4],
])("a controller without a vote that was away finds a new leader that %s", async (_, leaderId) => {
  await using nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start(FOUNDERS);
  const admin = nodes.client("node-2:9093").admin();
  for (const nodeId of [1, 3]) {
    await clock.run(admin.removeVoter(nodeId));
    await clock.advance(5_000);
  }
  await nodes.stop(1);
  // The others keep dialling a lost peer for a while.
  await clock.advance(30_000);
  if (leaderId === 4)
    await nodes.start([4], [], { "process.roles": "controller,broker", "controller.quorum.bootstrap.servers": "node-2:9095" });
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
  await nodes.start(FOUNDERS);
  const admin = nodes.client("node-2:9093").admin();
  for (const nodeId of [1, 2]) {
    await clock.run(admin.removeVoter(nodeId));
    await clock.advance(5_000);
  }
  // From now on node 1 reaches only node 2, which has no vote either.
  nodes.host(1).network.setFault({ refused: true }, "node-3");
  nodes.host(3).network.setFault({ refused: true }, "node-1");
  nodes.host(1).network.reset("node-3");
  await clock.advance(30_000);
  await nodes.start([4], [], { "process.roles": "controller,broker", "controller.quorum.bootstrap.servers": "node-3:9095" });
  await clock.advance(5_000);
  await clock.run(admin.addVoter(4));
  await clock.run(admin.removeVoter(3));
  await clock.advance(10_000);

  expect(await clock.run(admin.addVoter(1))).toContainEqual(expect.objectContaining({ nodeId: 1, voter: true }));
});
