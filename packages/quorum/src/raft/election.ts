import { assert } from "./assert.ts";
import { isVoter, linkTo, majority, mayCampaign, roundTripTicks, sendWithTerm, votersOf, type Core } from "./core.ts";
import { becomeLeader, stepDown } from "./leadership.ts";
import type { LogPosition, NodeId, VoteReply, VoteRequest, Voter } from "./types.ts";
import { isSameVoter } from "./voter-sets.ts";

/**
 * After the connection to the leader is lost, a voter starts its pre-vote after LOST_LEADER_TICKS + rank * LOST_LEADER_TICKS_PER_RANK
 * ticks. Its rank is its position after the leader in the ring of node ids, starting at 1.
 */
const LOST_LEADER_TICKS = 5;
const LOST_LEADER_TICKS_PER_RANK = 10;
/** After {@link onPeerConnected}, a pre-vote waits at least this long, so that the peer has time to open its own connections. */
const REACHED_TICKS = 2;
/** Added to that wait for each voter with a lower node id, so that those voters go first. */
const REACHED_TICKS_PER_LOWER_ID = 5;
/** The most that is added to that wait at random. */
const REACHED_JITTER_TICKS = 2;
/** The range of the first backoff after a failed pre-vote. */
const RETRY_TICKS_MIN = 5;
const RETRY_TICKS_MAX = 30;
/** The grace for each tick that a vote took to store: the others may have to finish a write of their own, and then store theirs. */
const GRACE_PER_TICK = 2;
/** In election timeouts, so that a disk that hung once does not delay the next election for as long. */
const MAX_GRACE = 10;

export function electionTick(core: Core): void {
  if (core.leaderSilentTicks !== null) {
    // The leader's heartbeats wait behind a large entry, so the bytes of that entry take their place.
    const sinceArrivalTicks = linkTo(core, core.leader)?.sinceArrivalTicks ?? Infinity;
    core.leaderSilentTicks = Math.min(core.leaderSilentTicks + 1, sinceArrivalTicks);
    core.elapsedTicks = Math.min(core.elapsedTicks, sinceArrivalTicks);
  }
  if (core.outbox.votePending) core.graceTicks = Math.min(core.graceTicks + GRACE_PER_TICK, MAX_GRACE * core.limits.electionTicks);
  else if (core.graceTicks > 0) core.graceTicks--;
  else if (++core.elapsedTicks >= core.timeoutTicks && mayCampaign(core)) startPreVote(core);
}

/** Becomes a follower in `term`, which is the current term or a later one.
 * @param leader null when the leader of the term is unknown */
export function becomeFollower(core: Core, term: number, leader: NodeId | null): void {
  if (core.role === "leader") stepDown(core);
  const changed = core.role !== "follower" || core.leader !== leader || term > core.term;
  if (term > core.term) {
    core.term = term;
    core.votedFor = null;
    core.outbox.vote(term, null);
  }
  core.role = "follower";
  core.leader = leader;
  core.votes = null;
  core.leaderSilentTicks = leader === null ? null : 0;
  if (leader !== null) {
    core.preVoteAttempts = 0;
    core.graceTicks = 0;
    core.elapsedTicks = 0;
  }
  if (changed) core.timeoutTicks = electionTimeout(core);
}

/**
 * Called when the connection to `peer` is lost, or when its messages show that it no longer leads. If it was the leader, the other voters
 * campaign one after the other, in the order of node ids after the leader's, which rarely splits the vote.
 */
export function onPeerUnreachable(core: Core, peer: NodeId): void {
  if (core.leader !== peer) return;
  core.leader = null;
  core.leaderSilentTicks = null;
  core.elapsedTicks = 0;
  core.timeoutTicks = LOST_LEADER_TICKS + LOST_LEADER_TICKS_PER_RANK * rankAfter(core, peer);
}

/**
 * Called when a connection to `peer` is made. The cluster may have no leader then, because it has just started or has lacked a majority. So
 * a voter that knows no leader starts a pre-vote soon, instead of waiting for its election timeout. If a leader does exist, its heartbeat
 * arrives first or the pre-vote is refused. Voters take turns by node id, which rarely splits the vote.
 */
export function onPeerConnected(core: Core, peer: NodeId): void {
  const ids = votersOf(core).map((voter) => voter.nodeId);
  if (!ids.includes(peer)) return;
  const lowerIdCount = Math.max(0, ids.indexOf(core.self.nodeId));
  preVoteWithin(core, REACHED_TICKS + REACHED_TICKS_PER_LOWER_ID * lowerIdCount + core.random.below(REACHED_JITTER_TICKS + 1));
}

/** Schedules the next pre-vote within `ticks`, if no leader is known and this node is not a candidate. */
function preVoteWithin(core: Core, ticks: number): void {
  if (core.leader === null && core.role !== "candidate") core.timeoutTicks = Math.min(core.timeoutTicks, core.elapsedTicks + ticks);
}

/**
 * Answers a request for a vote or a pre-vote. The caller has rejected requests of older terms, and has adopted the term of a real vote
 * request.
 */
export function onVoteRequest(core: Core, from: Voter, request: VoteRequest): void {
  const upToDate = !isBefore(request.last, core.entries.last);
  if (request.preVote) {
    // If the sender is this node's leader, its pre-vote for a later term shows that it no longer leads: it may have restarted before the
    // others noticed. `onPeerUnreachable` then forgets that leader, and does nothing for any other sender.
    if (request.term > core.term && isVoter(core, from)) onPeerUnreachable(core, from.nodeId);
    // This voter refuses a sender whose log is behind its own. If it knows no leader either, it starts its own pre-vote at the next tick.
    if (!upToDate) preVoteWithin(core, 1);
    // While a vote is being stored, a grant would leave together with it, and depose the leader that the vote elects.
    const granted = request.term > core.term && upToDate && !hasLiveLeader(core) && !core.outbox.votePending;
    // Two voters whose pre-votes cross would both campaign and split the vote. That is likely on a long link, so the higher node id yields.
    if (granted && from.nodeId < core.self.nodeId) core.preVotes = null;
    return sendWithTerm(core, from, { kind: "vote-reply", term: granted ? request.term : core.term, preVote: true, granted });
  }
  // A node that knows the leader of this term gives no new vote in it, even if it has not voted.
  const free = core.votedFor === null && core.leader === null;
  const granted = request.term === core.term && upToDate && (free || isSameVoter(core.votedFor, from));
  // Only a new vote has to be persisted. A repeated request of the same candidate is just granted again.
  if (granted && core.votedFor === null) {
    becomeFollower(core, core.term, null);
    core.votedFor = from;
    core.elapsedTicks = 0;
    core.outbox.vote(core.term, from);
  }
  const message: VoteReply = { kind: "vote-reply", term: core.term, preVote: false, granted };
  if (granted) core.outbox.sendAfterPersist(from, message);
  else sendWithTerm(core, from, message);
}

export function onVoteReply(core: Core, from: Voter, answer: VoteReply): void {
  // A granted pre-vote carries the term in which this node would campaign. A grant for any other term answers an earlier attempt.
  if (!answer.granted || answer.term !== (answer.preVote ? core.term + 1 : core.term)) return;
  if (answer.preVote) countPreVote(core, from);
  else countVote(core, from);
}

/**
 * Asks the other voters whether they would vote for this node. Only if it could win does it begin a new term, so that a voter which was cut
 * off does not disturb a working leader (Raft dissertation §9.6).
 */
function startPreVote(core: Core): void {
  becomeCandidate(core, "pre-candidate");
  core.timeoutTicks = roundTripTicks(core) + retryTimeout(core);
  core.preVoteAttempts++;
  core.preVotes = new Set();
  requestVotes(core, true);
  countPreVote(core, core.self);
}

export function campaign(core: Core): void {
  assert(mayCampaign(core), () => `node ${core.self.nodeId} campaigns for term ${core.term + 1} without being a voter`);
  core.term++;
  core.votedFor = core.self;
  core.outbox.vote(core.term, core.self);
  becomeCandidate(core, "candidate");
  core.votes = new Set();
  requestVotes(core, false);
  countVote(core, core.self);
}

function becomeCandidate(core: Core, role: "pre-candidate" | "candidate"): void {
  core.role = role;
  core.leader = null;
  core.leaderSilentTicks = null;
  core.elapsedTicks = 0;
}

/**
 * Sends vote requests. A real vote request implies that the candidate has voted for itself, so it waits until that vote is on disk; a
 * pre-vote does not.
 */
function requestVotes(core: Core, preVote: boolean): void {
  const term = preVote ? core.term + 1 : core.term;
  for (const voter of votersOf(core)) {
    if (voter.nodeId === core.self.nodeId) continue;
    const message: VoteRequest = { kind: "vote-request", term, preVote, last: core.entries.last };
    if (preVote) core.outbox.send(voter, message);
    else core.outbox.sendAfterPersist(voter, message);
  }
}

function countPreVote(core: Core, from: Voter): void {
  if (core.role !== "pre-candidate" || core.preVotes === null || !isVoter(core, from)) return;
  if (core.preVotes.add(from.nodeId).size >= majority(core)) campaign(core);
}

function countVote(core: Core, from: Voter): void {
  if (core.votes === null || !isVoter(core, from)) return;
  if (core.votes.add(from.nodeId).size >= majority(core)) becomeLeader(core);
}

/** Whether this node leads, or has heard from a leader within the election timeout. It then refuses pre-votes. */
export function hasLiveLeader(core: Core): boolean {
  return core.role === "leader" || (core.leaderSilentTicks !== null && core.leaderSilentTicks < core.limits.electionTicks);
}

function isBefore(a: LogPosition, b: LogPosition): boolean {
  return a.term === b.term ? a.index < b.index : a.term < b.term;
}

/** This node's position after `peer` in the ring of node ids; 1 for the next one. */
function rankAfter(core: Core, peer: NodeId): number {
  const ids = votersOf(core).map((voter) => voter.nodeId);
  const ring = [...ids.filter((id) => id > peer), ...ids.filter((id) => id < peer)];
  return ring.indexOf(core.self.nodeId) + 1;
}

/** Draws a new election timeout; 0 for a single voter, which has no leader to wait for. */
export function electionTimeout(core: Core): number {
  const { electionTicks } = core.limits;
  const alone = votersOf(core).length === 1 && isVoter(core, core.self);
  return alone ? 0 : electionTicks + core.random.below(electionTicks);
}

/** Draws the ticks until the next pre-vote if this one fails. The range doubles with each attempt, up to that of the election timeout. */
function retryTimeout(core: Core): number {
  const factor = 2 ** Math.min(core.preVoteAttempts, 16);
  const min = Math.min(RETRY_TICKS_MIN * factor, core.limits.electionTicks);
  const max = Math.min(RETRY_TICKS_MAX * factor, 2 * core.limits.electionTicks);
  return min + core.random.below(Math.max(1, max - min));
}
