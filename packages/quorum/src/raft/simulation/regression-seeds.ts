/**
 * Seeds that once found a bug, in Raft or in the simulation. A leader "suspends" a node that lacks entries which it had acknowledged, for
 * example because it was restored from an old copy of its disk. A suspended node must stop voting.
 */
export const REGRESSION_SEEDS = [
  // A leader that had appended its own removal did not campaign, although the cluster needed it.
  { seed: 142, voters: 3, steps: 2000 },
  // After learners had connected and disconnected, a leader believed that it had just heard from a voter.
  { seed: 49, voters: 3, steps: 2000 },
  { seed: 95, voters: 3, steps: 2000 },
  // A smaller set of voters had a majority already, but the leader committed nothing until the next answer.
  { seed: 4044, voters: 3, steps: 2000 },
  // The term of the first entry after an installed snapshot was unknown if it equalled the term of the snapshot.
  { seed: 138, voters: 3, steps: 2000 },
  // The simulation lost disks that were needed while a cluster was being bootstrapped, or by a smaller set of voters that was not committed
  // yet.
  { seed: 1494, voters: 5, steps: 2000 },
  { seed: 502, voters: 3, steps: 3000 },
  // A single voter sent messages to learners in a term that was not on its disk yet.
  { seed: 102621, voters: 3, steps: 3000 },
  { seed: 127437, voters: 3, steps: 3000 },
  // A candidate learned from a snapshot that it was no longer a voter.
  { seed: 116069, voters: 3, steps: 3000 },
  // A learner with an old copy of its disk was suspended and never notified.
  { seed: 193, voters: 3, steps: 3000 },
  // An earlier check of a follower kept a leader from noticing that an old copy of the follower's disk was restored later.
  { seed: 1126, voters: 5, steps: 3000 },
  // A suspended node continued to vote, because a late snapshot had replaced the lost entries.
  { seed: 17889, voters: 3, steps: 3000 },
  // The simulation wiped a majority, because it counted on a suspended node that had got its entries back.
  { seed: 434089543, voters: 3, steps: 3000 },
  { seed: 38625190, voters: 5, steps: 3000 },
  // The simulation never proposed to add a voter, because it distrusted a restored node for the rest of the term.
  { seed: 568376443, voters: 3, steps: 3000 },
  // A leader answered every reply with a heartbeat, because it had trimmed the last entry that the follower had acknowledged.
  { seed: 373359839, voters: 3, steps: 3000 },
  // The founder lost its disk when only a learner had the first entry, so no node could lead or found the cluster.
  { seed: 610019912, voters: 5, steps: 3000 },
  // A check blamed a deposed leader for a change of voters that it had copied from its successor.
  { seed: 830023243, voters: 3, steps: 3000 },
  // A check counted a term that a sole voter had won only in memory, and lost in a crash before it sent anything.
  { seed: 180512255, voters: 3, steps: 3000 },
  // The refusal of a request from an earlier term echoed its round, so a leader suspended a voter that had lost nothing.
  { seed: 700006650, voters: 3, steps: 3000 },
];
