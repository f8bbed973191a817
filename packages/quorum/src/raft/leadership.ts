import { assert } from "./assert.ts";
import { advanceCommit, reachedByMajority } from "./commit.ts";
import { isVoter, leadershipOf, linkTo, votersOf, type Core } from "./core.ts";
import { newProgress, type Progress } from "./progress.ts";
import { answerConfirmedReads } from "./read-index.ts";
import { replicate } from "./sending.ts";
import type { NodeId, Proposal, Voter } from "./types.ts";
import { isSameVoter } from "./voter-sets.ts";
import { voterChangeProblem } from "./voter-change.ts";

const NO_DATA = new Uint8Array(0);

/**
 * Makes this node the leader. It appends an entry of its own term, which commits everything before it (Raft §5.4.2). The first leader of a
 * cluster appends the entry that bootstraps the cluster (`core.founding`) instead.
 */
export function becomeLeader(core: Core): void {
  const { entries } = core;
  assert(
    isSameVoter(core.votedFor, core.self),
    () => `node ${core.self.nodeId} leads term ${core.term}, but voted for ${core.votedFor?.nodeId}`,
  );
  core.role = "leader";
  core.leader = core.self.nodeId;
  core.leaderSilentTicks = null;
  core.preVoteAttempts = 0;
  core.graceTicks = 0;
  core.votes = null;
  core.leadership = {
    followers: new Map(),
    firstIndex: entries.lastIndex + 1,
    announced: false,
    ticksToHeartbeat: core.limits.heartbeatTicks,
    round: 0,
    reads: [],
    transfer: null,
    suspended: new Map(),
  };
  // A log without any set of voters means that the cluster is new.
  const first = entries.voterSets.newest === null ? core.founding : null;
  append(core, [first ?? { data: NO_DATA, voters: null }]);
  core.founding = null;
}

/** Appends entries at the leader and sends them to the followers without waiting for the leader's own disk. */
export function proposeEntries(core: Core, proposals: readonly Proposal[]): void {
  const { transfer } = leadershipOf(core);
  assert(transfer === null, () => `node ${core.self.nodeId} proposes in term ${core.term} during a leadership transfer to ${transfer?.to}`);
  const changes = proposals.filter(({ voters }) => voters !== null);
  assert(changes.length <= 1, () => `${changes.length} changes of the voters proposed at once`);
  for (const { voters } of changes) {
    const refusal = voters === null ? null : voterChangeProblem(core, voters);
    assert(refusal === null, () => `node ${core.self.nodeId} may not change the voters: ${refusal}`);
  }
  append(core, proposals);
}

function append(core: Core, proposals: readonly Proposal[]): void {
  const { entries } = core;
  const next = entries.lastIndex + 1;
  const added = proposals.map(({ data, voters }, i) => ({ index: next + i, term: core.term, data, voters }));
  entries.append(added);
  core.outbox.append(added);
  // The followers have to be set up at the leader's first entry, and again when an entry changes the voters.
  if (added.some(({ index, voters }) => voters !== null || index === leadershipOf(core).firstIndex)) {
    updateFollowers(core, 0);
    // With fewer voters, entries that are in the log already may have reached a majority.
    advanceCommit(core);
    answerConfirmedReads(core);
  }
  for (const progress of leadershipOf(core).followers.values()) replicate(core, progress);
}

/**
 * Updates the followers that get entries, after the voters or learners have changed. A voter that has lost its data directory returns as a
 * learner with the same node id; that learner replaces the voter here. A voter that lacks entries which it had acknowledged is suspended,
 * and gets no entries.
 * @param silentTicks a new follower starts as if its last answer was this many ticks ago. With 0, {@link hasQuorum} counts a new voter as
 * alive for one election timeout
 */
export function updateFollowers(core: Core, silentTicks: number): void {
  const { followers, suspended } = leadershipOf(core);
  const wanted = new Map<NodeId, Voter>();
  for (const peer of [...votersOf(core), ...core.learners])
    if (peer.nodeId !== core.self.nodeId && !suspended.has(peer.directoryId)) wanted.set(peer.nodeId, peer);
  for (const [nodeId, { peer }] of followers) if (!isSameVoter(wanted.get(nodeId) ?? null, peer)) followers.delete(nodeId);
  for (const [nodeId, peer] of wanted)
    if (!followers.has(nodeId)) followers.set(nodeId, newProgress(peer, leadershipOf(core).firstIndex, silentTicks, core.newWindow()));
}

/** Ends the leadership of this node. The caller must set its next role. */
export function stepDown(core: Core): void {
  const { announced, reads } = leadershipOf(core);
  // `index: null` refuses a pending read.
  for (const read of reads) core.outbox.answerRead({ id: read.id, index: null });
  // Report the loss of the leadership only if its beginning was reported.
  if (announced) core.outbox.reportLeadershipLost(core.term);
  core.leadership = null;
  core.elapsedTicks = 0;
}

/**
 * Whether a majority has answered this leader within the election timeout and a round trip. If not, the leader can commit nothing, and there may be another
 * leader.
 */
export function hasQuorum(core: Core): boolean {
  // `reachedByMajority` returns the highest value that a majority has reached. Given `-lateTicks` (0 for the leader itself), it returns
  // -n, where n is the fewest ticks within which a majority has answered.
  const lateTicks = ({ peer, silentTicks }: Progress): number => silentTicks - (linkTo(core, peer.nodeId)?.roundTripTicks ?? 0);
  return -reachedByMajority(core, 0, (progress) => -lateTicks(progress)) < core.limits.electionTicks;
}

/** Whether the removal of this leader from the voters is committed. It must then stop leading. */
export function isRemoved(core: Core): boolean {
  const { newest } = core.entries.voterSets;
  return newest !== null && newest.index <= core.commitIndex && !isVoter(core, core.self);
}
