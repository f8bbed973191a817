import type { SeekTarget } from "../../consumer/api.ts";
import type { TopicPartition, TopicPartitionOffset } from "../../records.ts";
import type { CallOptions } from "../call-options.ts";
import type { ConfigEntry } from "../configs/api.ts";

/**
 * `classic`: one of the members assigns the partitions. `consumer`: the cluster does (KIP-848). `share`: members share the records
 * (KIP-932).
 */
export type GroupType = "classic" | "consumer" | "share";

/** The state of a group, by the names of Kafka's tools. `Unknown`: the cluster runs a version that does not report the state. */
export type GroupState = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Reconciling" | "Stable" | "Unknown";

export interface GroupListing {
  readonly group: string;
  /** The number of partitions for which the group has committed offsets. */
  readonly partitions: number;
  /** -1 if the group has committed nothing. */
  readonly lastCommitMs: number;
  readonly type: GroupType;
  readonly state: GroupState;
  /** How many members the group has. */
  readonly members: number;
  /** `consumer` for consumers; empty for a group that never had members. */
  readonly protocolType: string;
  /** Present if the group has had no member and no commit for `offsets.retention.minutes`. Ottla removes it when it needs the room. */
  readonly unused?: true;
}

export interface GroupDescription extends Pick<GroupListing, "group" | "type" | "state" | "protocolType"> {
  /** Rises with each rebalance. */
  readonly generation: number;
  /** The assignment strategy, such as `range`; empty for a group without members. */
  readonly assignor: string;
  readonly members: readonly GroupMember[];
}

export interface GroupMember {
  readonly memberId: string;
  /** The `group.instance.id` of a static member; null for others. */
  readonly instanceId: string | null;
  readonly clientId: string;
  /** The address from which the member connects. */
  readonly clientHost: string;
  /** Empty if the member names none. */
  readonly rack: string;
  /** The generation that the member has reached. */
  readonly generation: number;
  /** The topics to which it subscribes by name. */
  readonly topics: readonly string[];
  /** The regular expression by which it subscribes; empty without one. */
  readonly pattern: string;
  readonly assigned: readonly TopicPartition[];
  /** The partitions that the member will have once others have revoked them: the same as `assigned` while the group is stable. */
  readonly target: readonly TopicPartition[];
}

/** A setting of a group. `group`: set for the group. `node`: inherited from the node settings of the controllers. */
export interface GroupConfigEntry extends Omit<ConfigEntry, "source"> {
  readonly source: "group" | "node" | "default";
}

/** The member that reads a partition. */
export type PartitionOwner = Pick<GroupMember, "memberId" | "instanceId" | "clientId" | "clientHost">;

/** How far a group has read a partition. */
export interface PartitionLag extends TopicPartition {
  readonly group: string;
  /** The next offset that the group reads; null if it has committed none. */
  readonly committed: number | null;
  /** The next offset that will be written; null if the partition's leader does not answer. */
  readonly end: number | null;
  /**
   * How many offsets the group has yet to read; null if that is unknown. Transaction markers and compacted records have offsets too, so
   * there may be fewer records. Without a commit, the lag begins at the first record that came after the group began, and is null if all
   * records are older.
   */
  readonly lag: number | null;
  /** The age of the oldest record that the group has yet to read: 0 if there is none, null if it is unknown. */
  readonly lagMs: number | null;
  /** null if no member reads the partition. */
  readonly owner: PartitionOwner | null;
  /** Present if the group may have no work to do here although it has a lag. Says why, in sentences for people. */
  readonly hint?: string;
}

/** The total lag of a group over time. For a share group, its unfinished records. */
export interface LagHistory {
  readonly group: string;
  /** Oldest first. A lag above 16 million is rounded to seven digits. */
  readonly points: readonly { readonly timeMs: number; readonly lag: number }[];
}

/** An event in the history of a group. */
export interface GroupEvent {
  /** Rises by one with each event. */
  readonly number: number;
  readonly timeMs: number;
  /**
   * `timed-out`: the member was silent for longer than its session timeout. `too-slow`: it did not join again, or did not revoke its
   * partitions, in time. `replaced`: another process has its instance id. `subscribed`: it subscribes to other topics, or asks for a
   * rebalance. `topics-changed`: topics that the group reads were created, deleted or got more partitions. `rebalanced`: a rebalance has
   * ended, and every member has its partitions. `administered`: an administrator changed the group.
   */
  readonly kind:
    | "joined"
    | "left"
    | "timed-out"
    | "too-slow"
    | "replaced"
    | "subscribed"
    | "topics-changed"
    | "rebalanced"
    | "administered"
    | "unknown";
  /** The generation of the group at that time; the new one with `rebalanced`. */
  readonly generation: number;
  /** The member that the event is about; empty for the whole group. */
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  /** The reason as text, often in the words of the client. May be empty. */
  readonly reason: string;
  /** With `rebalanced`: the number of members. */
  readonly members: number;
  /** With `rebalanced`: the number of partitions that have another owner than before. */
  readonly moved: number;
  /** With `rebalanced`: the longest time for which one of the moved partitions was not read. */
  readonly idleMs: number;
}

export interface GroupOffset extends TopicPartition {
  readonly offset: number;
  /** -1 if it is unknown. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly commitTimeMs: number;
}

export interface OffsetToCommit extends TopicPartition {
  /** The next offset to read. */
  readonly offset: number;
  readonly leaderEpoch?: number;
  readonly metadata?: string;
}

/**
 * Where a group resumes after a reset. A `SeekTarget`: at that position. `shift`: at the committed offset plus this number of records.
 * `committed`: at the committed offset, or at the end if there is none. `given`: at the offset that the caller gives with each partition.
 */
export type ResetTarget = SeekTarget | { readonly shift: number } | "committed" | "given";

/** The name of a topic stands for all its partitions. The offset is only used with the target `given`. */
export type PartitionToReset = string | (TopicPartition & { readonly offset?: number });

export interface ResetOptions extends CallOptions {
  /**
   * Resets a share group even if that drops or repeats jobs: see {@link ResetJobs.needsForce}.
   *
   * Changes the committed offsets even if they are only a copy of those in a database of `@ottla/sql`. That replays nothing: use
   * `Database.rewind` for that. Also moves the offsets of a stream application back, although its state may then count records twice.
   */
  readonly force?: boolean;
}

export interface PlannedOffset extends TopicPartitionOffset {
  readonly topicId: string;
  /** The offset that is committed now; null if there is none. */
  readonly committed: number | null;
  /** The requested offset if it is outside the log; `offset` is then clamped to the log's start or end. Otherwise null. */
  readonly outside: number | null;
  /** Present for a share group that has stored progress in the partition. `committed` is then its first unfinished job. */
  readonly jobs?: ResetJobs;
}

/** What a reset does with the jobs of a share group in one partition. The counts are of offsets, so they include transaction markers. */
export interface ResetJobs {
  /**
   * `rewind`: all jobs from the new offset on are delivered, and older unfinished jobs are kept. `skip`: the unfinished jobs before the
   * offset are dropped, and none is repeated. `restart`: exactly the jobs from the offset on are delivered. Below metadata.version 18,
   * every reset is a restart.
   */
  readonly mode: "rewind" | "skip" | "restart";
  /** The unfinished jobs that will never be delivered. */
  readonly dropped: number;
  /** The finished jobs that will be delivered again. */
  readonly repeated: number;
  /** The unfinished jobs before the target that stay, with their delivery times and attempts. */
  readonly kept: number;
  /** Whether the reset drops jobs, or its target is a number and it repeats more jobs than the offset goes back. */
  readonly needsForce: boolean;
}

/** The progress of a share group in a partition. */
export interface ShareProgress extends TopicPartition {
  readonly group: string;
  /** The share-partition start offset: the first record that is neither acknowledged nor dead (failed for good). */
  readonly start: number;
  /** The next offset that will be written; null if the partition's leader does not answer. */
  readonly end: number | null;
  /** How many offsets are unfinished, including records that are locked by members; null if the partition's leader does not answer. */
  readonly left: number | null;
  /** How many records are locked by members now; null if the leader does not know, because no member has fetched from it yet. */
  readonly taken: number | null;
  /** How many records wait for their `deliverAt` time, or for the backoff after a failed attempt. Null whenever `taken` is null. */
  readonly waiting: number | null;
  /** The age of the first unfinished record; 0 if there is none, null if it is unknown. */
  readonly oldestMs: number | null;
  /**
   * The number of redeliveries. It starts again at 0 when the partition gets a new leader, or has had no workers for a minute. Null whenever
   * `taken` is null.
   */
  readonly repeated: number | null;
  /** The number of dead records, which have failed for good. It starts again at 0 with `repeated`. Null whenever `taken` is null. */
  readonly givenUp: number | null;
  /** How long ago the last of the `givenUp` records became dead; null if there is none, or if that is unknown. */
  readonly sinceDeadMs: number | null;
  /** How many unfinished records have had a failed attempt; null if that is unknown, as whenever `taken` is null. */
  readonly failing: number | null;
  /** Present while too many unfinished records, or a switch to key order, keep the group from later records: why, and the fix. */
  readonly blockedReason?: string;
}
