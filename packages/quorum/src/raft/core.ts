import { assert } from "./assert.ts";
import type { Entries } from "./entries.ts";
import type { Outbox } from "./outbox.ts";
import type { Progress } from "./progress.ts";
import type { AppendWindow, Limits, LinkState, Message, NodeId, RestoredRaftState, Role, Suspension, Voter, Voters } from "./types.ts";
import { includes } from "./voter-sets.ts";

/** The source of randomness. */
export interface Randomness {
  /** A random integer from 0 up to, but not including, `bound`. */
  below(bound: number): number;
}

export interface RaftOptions {
  readonly self: Voter;
  readonly limits: Limits;
  readonly random: Randomness;
  /** Creates the window of a follower. */
  readonly newWindow: () => AppendWindow;
  readonly restored: RestoredRaftState;
}

/** State that only a leader has. It is created when the node becomes leader. */
export interface Leadership {
  /**
   * The other voters and the learners, one per node id. A voter is identified by its node id and the id of its data directory (as in
   * KIP-853). So a node that returns with a new directory is no longer that voter, but a learner. The learner then takes the voter's place
   * in this map.
   */
  readonly followers: Map<NodeId, Progress>;
  /**
   * The index of this term's first entry. Until that is committed, the leader may neither propose changes of the voters nor answer reads.
   */
  readonly firstIndex: number;
  /** Whether this leadership was reported to the caller, in the field `leadingTerm` of a step's result. */
  announced: boolean;
  ticksToHeartbeat: number;
  /**
   * The number of heartbeat rounds started in this term. A reply echoes the round of its request, which shows that the request was sent
   * after that round began. Reads rely on that to confirm the leadership (ReadIndex), and probes to ignore outdated refusals.
   */
  round: number;
  /**
   * Reads that wait until a majority has answered their round or a later one. Sorted by round. `index` is the read index that answers the
   * read.
   */
  reads: { readonly id: number; readonly round: number; readonly index: number }[];
  /** Set while leadership is being handed over. Nothing is appended and no read begins in that time. */
  transfer: Transfer | null;
  /** Voters that lack entries which they had acknowledged, by directory id. They get no entries and do not count towards a majority. */
  readonly suspended: Map<string, Suspension>;
}

export interface Transfer {
  readonly to: NodeId;
  /** Ticks since the transfer began. */
  ticks: number;
  /** Whether the successor was asked to campaign. */
  campaignRequested: boolean;
}

/** The state of one Raft node. Each file in this folder changes a part of it. The caller sees changes only between two steps of `Raft`. */
export interface Core {
  readonly self: Voter;
  readonly limits: Limits;
  readonly random: Randomness;
  readonly newWindow: () => AppendWindow;
  readonly entries: Entries;
  /** Collects the output of a step, such as messages to send and answers to reads. */
  readonly outbox: Outbox;

  role: Role;
  /** The current term. It never decreases, and is on disk before a message carries it. */
  term: number;
  /** The vote in the current term. It is on disk before the candidate hears of it. */
  votedFor: Voter | null;
  /** The leader of the current term, null when unknown. */
  leader: NodeId | null;
  /** The last entry that is known to be committed. It never decreases. */
  commitIndex: number;
  /** The last entry that was delivered to the caller. Delivered entries are committed, and on this node's disk. */
  deliveredIndex: number;

  /** Ticks since the node last heard from a leader, gave its vote or began a campaign. */
  elapsedTicks: number;
  /** A pre-vote begins when `elapsedTicks` reaches this value. A leader ignores it. */
  timeoutTicks: number;
  /** Ticks that pass before `elapsedTicks` continues, because storing the vote was slow. 0 whenever the leader is heard. */
  graceTicks: number;
  /** Ticks since the last message from the leader; null without a leader or after its connection was lost. */
  leaderSilentTicks: number | null;
  /** The number of pre-votes since a leader was last known. Each one doubles the backoff before the next. */
  preVoteAttempts: number;
  /** The voters that have granted this node's last pre-vote. Null before the first one, and once it has yielded to another. */
  preVotes: Set<NodeId> | null;
  /**
   * The voters that have voted for this node in the current term. Null unless it has campaigned in this term, and has neither led nor
   * followed since. They outlast a new pre-vote, because a voter with a slower disk answers after the timeout.
   */
  votes: Set<NodeId> | null;
  /** Null while this node does not lead. */
  leadership: Leadership | null;

  /** The links to the peers, as of the last tick. */
  links: readonly LinkState[];
  learners: readonly Voter[];
  /** Whether this node lacks entries that it had acknowledged. It then ignores all messages and never campaigns. */
  suspended: boolean;
  /** Set while this node campaigns to bootstrap a new cluster: the first entry of the log, which it appends if it wins. */
  founding: { readonly voters: Voters; readonly data: Uint8Array } | null;
}

/** The current voters; empty while this node knows of none. */
export function votersOf(core: Core): Voters {
  return core.entries.voterSets.newest?.voters ?? core.founding?.voters ?? [];
}

/** Whether the node's votes and acknowledgements count. */
export function isVoter(core: Core, who: Voter): boolean {
  return includes(votersOf(core), who);
}

/**
 * Whether this node may campaign. A voter may, unless it is suspended. So may a former voter whose removal is not committed yet, because it
 * may be the only node that can win an election and commit the removal (Raft dissertation §4.2.2).
 */
export function mayCampaign(core: Core): boolean {
  const { newest } = core.entries.voterSets;
  if (core.suspended) return false;
  if (isVoter(core, core.self)) return true;
  return (
    newest !== null && newest.index > core.commitIndex && includes(core.entries.voterSets.at(newest.index - 1)?.voters ?? [], core.self)
  );
}

export function linkTo(core: Core, peer: NodeId | null): LinkState | undefined {
  return core.links.find((link) => link.peer === peer);
}

/** The longest round trip to another voter. */
export function roundTripTicks(core: Core): number {
  return Math.max(0, ...votersOf(core).map(({ nodeId }) => linkTo(core, nodeId)?.roundTripTicks ?? 0));
}

export function majority(core: Core): number {
  return Math.floor(votersOf(core).length / 2) + 1;
}

/**
 * Sends a message at once if the current term and vote are on disk, and otherwise as soon as they are. Even a leader's message may have to
 * wait: a sole voter wins its election before its vote is on disk, and may have learners to send to.
 */
export function sendWithTerm(core: Core, to: Voter, message: Message): void {
  if (core.outbox.votePending) core.outbox.sendAfterPersist(to, message);
  else core.outbox.send(to, message);
}

/** Returns the leader-only state, and asserts that this node leads. */
export function leadershipOf(core: Core): Leadership {
  assert(core.leadership !== null, () => `node ${core.self.nodeId} acts as a leader in term ${core.term}, but its role is ${core.role}`);
  return core.leadership;
}
