export type NodeId = number;

/**
 * A controller, identified by its node id and its directory. A node that returns with another directory is another voter, because it has
 * forgotten its votes.
 */
export interface Voter {
  readonly nodeId: NodeId;
  readonly directoryId: string;
}

/** A set of voters, sorted by node id. Each node id occurs once. */
export type Voters = readonly Voter[];

/** The content of an entry that the caller asks the leader to append. */
export interface Proposal {
  readonly data: Uint8Array;
  /** The voters from this entry on; null if the entry does not change them. */
  readonly voters: Voters | null;
}

export interface Entry extends Proposal {
  /** The first entry has index 1; 0 stands for the position before it. */
  readonly index: number;
  readonly term: number;
  /** Empty in the entry with which a leader begins its term. */
  readonly data: Uint8Array;
}

/** The voters from the entry at `index` on, including that entry. */
export interface VoterSet {
  readonly index: number;
  readonly voters: Voters;
}

/** The position of an entry. Positions are ordered by term, then by index. */
export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/**
 * Every message has the term of its sender, with one exception: a pre-vote request has the term in which the sender would campaign, and a
 * reply that grants the pre-vote has that term too.
 */
export type Message =
  | { readonly kind: "vote-request"; readonly term: number; readonly preVote: boolean; readonly last: LogPosition }
  | { readonly kind: "vote-reply"; readonly term: number; readonly preVote: boolean; readonly granted: boolean }
  | {
      readonly kind: "append-request";
      readonly term: number;
      /** The position before `entries`. The receiver refuses the request if its log does not have that entry. */
      readonly previous: LogPosition;
      readonly commitIndex: number;
      /** The leader's latest heartbeat round, which confirms its leadership (ReadIndex). The reply echoes it. */
      readonly round: number;
      readonly entries: readonly Entry[];
    }
  | {
      readonly kind: "append-reply";
      readonly term: number;
      readonly success: boolean;
      /**
       * On success, the last entry that matches the leader's and is on disk. On failure, the highest index at which the two logs may match.
       */
      readonly matchIndex: number;
      readonly round: number;
    }
  /** Sent by a leader that hands over leadership: the receiver campaigns at once if its log ends at `last`. */
  | { readonly kind: "timeout-now"; readonly term: number; readonly last: LogPosition }
  /**
   * Sent by a leader to a voter that had acknowledged entries up to `matchIndex` and no longer has them: it must stop voting and
   * acknowledging.
   */
  | { readonly kind: "suspended"; readonly term: number; readonly matchIndex: number };

export type AppendRequest = Extract<Message, { kind: "append-request" }>;
export type AppendReply = Extract<Message, { kind: "append-reply" }>;
export type TimeoutNow = Extract<Message, { kind: "timeout-now" }>;
export type Suspended = Extract<Message, { kind: "suspended" }>;
export type VoteRequest = Extract<Message, { kind: "vote-request" }>;
export type VoteReply = Extract<Message, { kind: "vote-reply" }>;

/** A message with its receiver. */
export interface Envelope {
  /** The message is for the node only if it still has this directory. */
  readonly to: Voter;
  readonly message: Message;
}

/** What the transport knows about the link to a peer. On a slow link one entry can take longer than an election timeout. */
export interface LinkState {
  readonly peer: NodeId;
  readonly roundTripTicks: number;
  /** Ticks since bytes of an unfinished message or of a snapshot arrived from the peer; Infinity if none have since its last message. */
  readonly sinceArrivalTicks: number;
  /** Ticks since the peer's transport confirmed bytes from this node; Infinity if that is unknown. */
  readonly sinceReceiptTicks: number;
}

/** An event that the caller passes to one step of the Raft state machine. The step returns {@link Effects}. */
export type Input =
  /** 10 ms have passed. A peer that `links` does not name has a round trip of 0, and shows no sign of life besides its messages. */
  | { readonly kind: "tick"; readonly links?: readonly LinkState[] }
  | { readonly kind: "message"; readonly from: Voter; readonly message: Message }
  /**
   * Appends entries from `lastIndex + 1` on. Only for a leader that is not handing over leadership. At most one proposal may change the
   * voters, and only if `voterChangeProblem` returns null for it.
   */
  | { readonly kind: "propose"; readonly proposals: readonly Proposal[] }
  /** The write with this id and all before it are on disk. */
  | { readonly kind: "persisted"; readonly id: number }
  /** The connection to the peer broke, so the last messages may be lost. */
  | { readonly kind: "connectionBroken"; readonly peer: NodeId }
  /** The connection to the peer broke, and the first attempt to reconnect failed. */
  | { readonly kind: "peerUnreachable"; readonly peer: NodeId }
  /** A connection to the peer works in both directions, for the first time or again. */
  | { readonly kind: "peerConnected"; readonly peer: NodeId }
  /** The entries that a {@link LoadRequest} asked for; empty when the log no longer has them. */
  | { readonly kind: "entriesLoaded"; readonly peer: NodeId; readonly entries: readonly Entry[] }
  /** Starts a linearizable read. A {@link ReadAnswer} with the same id tells its index. */
  | { readonly kind: "read"; readonly id: number }
  /**
   * Bootstraps a cluster: the node campaigns, and appends `data` as the first entry if it wins. Only for a node with an empty log and no
   * voters. `term` is the highest term that any of the voters has seen, so that two attempts never share a term.
   */
  | { readonly kind: "bootstrap"; readonly voters: Voters; readonly data: Uint8Array; readonly term: number }
  /** Sets the nodes that get entries without a vote. Voters in the list remain voters. */
  | { readonly kind: "setLearners"; readonly learners: readonly Voter[] }
  /**
   * Hands over leadership to the voter `to`, or to the one with the longest log if that is null. Within `Raft.transferLimitTicks`, a later
   * step reports the outcome in {@link Effects.lostTerm} or {@link Effects.transferFailed}. A node that does not lead ignores this input.
   */
  | { readonly kind: "transferLeadership"; readonly to: NodeId | null }
  /** The transfer of a snapshot that the effect `snapshots` asked for has succeeded or failed. */
  | { readonly kind: "snapshotEnded"; readonly peer: NodeId };

/** One write to disk. Votes must be written in the order of `id`, and so must entries. A vote and entries may be written concurrently. */
export interface PersistRequest {
  /** Increases by one with each write. */
  readonly id: number;
  readonly vote: { readonly term: number; readonly votedFor: Voter | null } | null;
  /** Entries from this index on are removed before `entries` are appended. */
  readonly truncateFrom: number | null;
  readonly entries: readonly Entry[];
}

/** Asks the caller to read entries for a slow follower that are no longer in memory, and to pass them on with the input `entriesLoaded`. */
export interface LoadRequest {
  readonly peer: NodeId;
  readonly from: number;
  /** The index after the last wanted entry. */
  readonly until: number;
  readonly maxBytes: number;
}

/**
 * Asks the caller to send a snapshot to this follower, which needs entries that the leader's log no longer has. The caller reports the end
 * of the transfer with the input `snapshotEnded`. A later request for the same follower replaces this one. The follower asks its own
 * `Raft.needsSnapshot` whether it still needs the snapshot, and if so restarts from it with a new `Raft`.
 */
export type SnapshotRequest = Voter;

/** A voter lacks entries that it had acknowledged, because an old copy of its directory was restored. */
export interface Suspension {
  readonly voter: Voter;
  /** The last entry that it had acknowledged. */
  readonly acknowledgedIndex: number;
  /** The last entry that it may still have. */
  readonly heldIndex: number;
}

/** The answer to a read. `index` is null if leadership was lost before a majority confirmed it. */
export interface ReadAnswer {
  readonly id: number;
  readonly index: number | null;
}

/** What the caller has to do after a step, in this order. */
export interface Effects {
  readonly persist: PersistRequest | null;
  /** Messages to be sent at once. */
  readonly messages: readonly Envelope[];
  /**
   * Messages to be sent only when the writes of this step and of all steps before are on disk, because these messages, such as votes and
   * acknowledgements, promise that the writes are durable.
   */
  readonly messagesAfterPersist: readonly Envelope[];
  readonly loads: readonly LoadRequest[];
  readonly snapshots: readonly SnapshotRequest[];
  /** Set when this node has lost leadership: the term in which it led. Only for a term that was reported as `leadingTerm` before. */
  readonly lostTerm: number | null;
  /** The newly committed entries, including both ends. */
  readonly committed: { readonly from: number; readonly to: number } | null;
  /** The term in which this node now leads. Its first entry is committed, so the caller may propose. */
  readonly leadingTerm: number | null;
  readonly reads: readonly ReadAnswer[];
  /** Whether handing over leadership has failed. This node still leads and accepts proposals again. */
  readonly transferFailed: boolean;
  /**
   * Reports a voter that lacks entries which it had acknowledged. If this node is the leader, it no longer counts that voter in this term.
   * If this node is that voter, it is silent from now on, and the caller must restart it with an empty directory, as a new voter.
   */
  readonly suspended: Suspension | null;
}

/** What a leader reports about a follower, which is a voter or a learner. */
export interface FollowerStatus {
  readonly peer: Voter;
  /** The last entry that the follower is known to have on disk. */
  readonly matchIndex: number;
  /** Ticks since the follower last answered. */
  readonly silentTicks: number;
}

export type Role = "follower" | "pre-candidate" | "candidate" | "leader";

/** Times in ticks of 10 ms, and limits on bytes. */
export interface Limits {
  readonly heartbeatTicks: number;
  /** The shortest election timeout. Each timeout is random, between this value and twice this value. */
  readonly electionTicks: number;
  /** The maximum size of one append request. A single larger entry is sent alone. */
  readonly maxMessageBytes: number;
  /** How much of the log is kept in memory for followers once it is on disk. */
  readonly tailBytes: number;
}

/** Limits the bytes that are in flight to one follower: sent and not yet acknowledged. */
export interface AppendWindow {
  /** May change with each acknowledgement. */
  readonly limitBytes: number;
  /** Called for each append that is sent. */
  begin(bytes: number): AppendInFlight;
}

/** Raft calls one of the two methods, unless it discards the whole window. */
export interface AppendInFlight {
  onAcknowledged(): void;
  onLost(): void;
}

/** The state that is read from disk when the process starts. */
export interface RestoredRaftState {
  readonly term: number;
  readonly votedFor: Voter | null;
  /** The first entry in the log; `lastIndex + 1` when it is empty. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The position before `firstIndex`; null when its term is unknown. For an empty log it must be known. */
  readonly base: LogPosition | null;
  /**
   * The voters of the checkpoint (this node's latest snapshot of the state), then those of later entries, sorted by index; empty when the
   * node knows of none.
   */
  readonly voterSets: readonly VoterSet[];
  /** Where each term begins in the log, in order; empty when the log is. */
  readonly terms: readonly LogPosition[];
  /** The last entry in the checkpoint, which is known to be committed. */
  readonly commitIndex: number;
}
