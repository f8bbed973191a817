import { reportLearners, proposeVoters, withVoter, without } from "./operations.ts";
import { restartSuspended } from "./restored-copies.ts";
import type { SimulatedVoter } from "./voter.ts";
import type { World } from "./world.ts";

/** Ends all faults and runs until there is a leader, lost voters are replaced and all nodes have all entries.
 * @throws Error "Liveness" when that does not happen in time */
export function recover(world: World): void {
  world.network.heal();
  const { electionTicks } = world.limits;
  for (let round = 0; round < 80 * electionTicks; round++) {
    for (const voter of world.all) world.step(voter, { kind: "tick" });
    settle(world);
    // A node is suspended when it lacks entries that it had acknowledged. It restarts with an empty directory.
    restartSuspended(world);
    // By now a leader has suspended every node whose loss it had noticed.
    if (round === 10 * electionTicks) world.forgetRestores();
    if (round % electionTicks === 0) {
      startBootstrap(world);
      // Tells each node which other nodes are learners. `true`: all of them, none is left out at random.
      for (const voter of world.all) reportLearners(world, voter, true);
      settle(world);
    }
    const leader = world.leader();
    if (leader === null) continue;
    if (round % (4 * electionTicks) === 0) world.propose(leader);
    if (round % electionTicks === 0) replaceLost(world, leader);
    if (hasConverged(world, leader)) return;
  }
  const state = world.all.map(
    ({ self, raft }) =>
      `${self.nodeId}:${self.directoryId} ${raft.role} in term ${raft.term}, committed ${raft.commitIndex} of ${raft.firstIndex}..${raft.lastIndex}, voters ${raft.voters?.voters.map(({ directoryId }) => directoryId).join(" ")}`,
  );
  throw new Error(`Liveness: no agreement after the faults ended: ${state.join("; ")}`);
}

/** Removes a voter that has lost its directory, or adds it again with its new one. */
function replaceLost(world: World, leader: SimulatedVoter): void {
  const voters = leader.raft.voters?.voters ?? [];
  const gone = voters.find((voter) => !world.directoryExists(voter));
  if (gone !== undefined) return proposeVoters(world, leader, without(voters, gone));
  const missing = world.initialVoterIds
    .map((nodeId) => world.node(nodeId).self)
    .find(({ nodeId }) => !voters.some((voter) => voter.nodeId === nodeId));
  if (missing !== undefined) proposeVoters(world, leader, withVoter(voters, missing));
}

/** Whether all initial voters are voters again, and every node has stored, committed and applied the whole log of the leader. */
function hasConverged(world: World, leader: SimulatedVoter): boolean {
  const { lastIndex, voters } = leader.raft;
  return (
    world.initialVoterIds.every((nodeId) => voters?.voters.some((voter) => voter.nodeId === nodeId && world.directoryExists(voter))) &&
    world.all.every(({ raft, applied }) => raft.commitIndex === lastIndex && raft.durableIndex === lastIndex && applied.index === lastIndex)
  );
}

/** Delivers messages and snapshots, and finishes disk writes (`sync`) and disk reads, until there are none left. */
function settle(world: World): void {
  for (let count = 0; count < 10_000; count++) {
    const messages = world.network.takeAll();
    for (const message of messages) world.deliver(message);
    let busy = messages.length > 0;
    for (const voter of world.all) {
      busy ||= voter.hasPendingWrites || voter.loads.length > 0 || voter.snapshotRecipients.length > 0;
      world.sync(voter);
      world.finishLoad(voter);
      // A snapshot can only be sent once there is a checkpoint.
      if (voter.snapshotRecipients.length > 0) voter.checkpoint();
      world.sendSnapshot(voter);
    }
    for (const sent of world.sentSnapshots.splice(0)) world.receiveSnapshot(sent);
    if (!busy) return;
  }
  throw new Error("Liveness: the nodes send messages without end");
}

/** Lets the first of the initial voters bootstrap the cluster, if all of them are empty. */
export function startBootstrap(world: World): void {
  const listed = world.initialVoterIds.map((nodeId) => world.node(nodeId));
  if (!listed.every(({ raft }) => raft.lastIndex === 0 && raft.voters === null)) return;
  const founder = listed[0];
  if (founder === undefined) return;
  const voters = listed.map(({ self }) => self);
  const term = Math.max(...listed.map(({ raft }) => raft.term));
  world.noteProposedVoters(voters);
  world.step(founder, { kind: "bootstrap", voters, data: new TextEncoder().encode("founded"), term });
}
