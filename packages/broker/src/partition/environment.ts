import type { Clock, Codecs, Disk, Limiter, Logger } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import type { pb, ProtocolError, RecordTimes, Uuid } from "@ottla/protocol";
import type { TopicSettings } from "@ottla/settings";
import type { TopicMetrics } from "./topic-metrics.ts";
import type { TieredLeader } from "../tiered/tiered-leader.ts";
import type { Timeouts } from "../timeouts.ts";
import type { Follower } from "./follower/follower.ts";
import type { InSyncProposal } from "./leader/in-sync.ts";
import type { Leader } from "./leader/leader.ts";
import type { ProducerLimit } from "./producers/producer-limit.ts";
import type { ProducedBatch } from "./producers/producers.ts";
import type { RefusedBatchLookup } from "./producers/refused-batches.ts";
import type { Replica } from "./replica.ts";

/** The services and settings that all partitions of a broker share. */
export interface PartitionEnvironment {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly disk: Disk;
  readonly codecs: Codecs;
  readonly timeouts: Timeouts;
  readonly directory: LogDirectory;
  readonly logger: Logger;
  readonly producerExpirationMs: number;
  readonly producerLimit: ProducerLimit;
  /** A follower that has been behind for longer than this leaves the ISR. */
  readonly lagMaxMs: number;
  readonly peers: PartitionPeers;
  /** Called when this broker has become the leader of a partition, and again when its log has recovered from a failure. */
  onLeading(leader: Leader): void;
  /** Null without an object store. */
  readonly backup: BackupHolds | null;
  readonly tiering: PartitionTiering;
  readonly refills: PartitionRefills;
  readonly shareHolds: ShareGroupHolds;
}

/** Keeps the default retention from deleting what a share group has not finished. */
export interface ShareGroupHolds {
  /**
   * The offset from which retention.ms must keep the records: Infinity if no job needs that or somebody has set the retention, and 0 if
   * that cannot be found out now. Never rejects.
   * @param expiredTo the offset up to which retention is about to delete
   */
  heldFrom(leader: Leader, expiredTo: number): Promise<number>;
  /**
   * Makes the default retention keep the topic for a job that is due at `dueMs`.
   * @returns false if the active controller is too old for that, and no share group keeps the job
   * @throws if the controllers cannot be reached
   */
  keepJobsUntil(leader: Leader, dueMs: number): Promise<boolean>;
}

/** How a replica that is elected gets back the uploaded records that it lacks. */
export interface PartitionRefills {
  /** @param onDone called in a later turn, unless the refill is ended before
   * @returns null if the replica may lead now */
  startIfNeeded(replica: Replica, leaderEpoch: number, onDone: () => void): PartitionRefill | null;
}

export interface PartitionRefill {
  /** While it writes to the log, a promise that resolves when it has stopped. */
  readonly pendingLogChange: Promise<void> | null;
  /** Why the replica does not lead yet. */
  readonly whyWaiting: string;
  end(): void;
}

/** How partitions reach tiered storage. */
export interface PartitionTiering {
  remoteLog(topicId: Uuid, index: number): pb.RemoteLogRecord | undefined;
  of(leader: Leader): TieredLeader;
  /** Why tiered partitions take more of the disk than their settings allow; null if they do not. */
  readonly whyDiskFills: string | null;
}

/** Keeps compaction, retention and DeleteRecords from removing what a restore point needs. */
export interface BackupHolds {
  /**
   * The offset below which a replica may be compacted. A later record must not supersede an earlier one before both are uploaded: a restore
   * point could end between them (B5).
   */
  compactableTo(replica: Replica, leader: Leader | null): number;
  /**
   * Resolves once this broker has cut its logs at all barriers so far. A client may delete records because it has committed offsets beyond
   * them, and a restore point without that commit must still have the records (B4).
   * @throws ProtocolError REQUEST_TIMED_OUT
   */
  awaitBarriers(): Promise<void>;
  /** Resolves, within seconds, once no pending restore point needs the leader's records below `offset`. */
  release(leader: Leader, offset: number, timeoutMs?: number): Promise<void>;
}

/** How partitions reach the other brokers and the controllers. */
export interface PartitionPeers {
  /**
   * Whether the controllers have been silent for so long that this broker may have been fenced, and other brokers may lead its partitions.
   */
  readonly controllersLost: boolean;
  /** The epoch under which a broker is registered, null if it is not. */
  brokerEpoch(nodeId: number): number | null;
  /**
   * Whether a broker may join an ISR: it must be registered with this broker epoch, and be neither fenced nor shutting down (P8 in
   * docs/internals/invariants.md).
   */
  mayJoin(nodeId: number, brokerEpoch: number): boolean;
  /** Whether the controllers have found a broker to be sick (ADR 0034). */
  isDemoted(nodeId: number): boolean;
  /** Sends a leader's proposal of a new ISR to the controllers, and settles the proposal with their reply. */
  propose(proposal: InSyncProposal): void;
  /**
   * Sends the follower's leader an attach request, which asks the leader to start pushing records to the follower. The request is repeated
   * whenever the session between the two brokers is reopened.
   */
  follow(follower: Follower): void;
  stopFollowing(follower: Follower): void;
  /** Why the leader of a follower cannot be reached; null while it can, as far as is known. */
  whyUnreachable(follower: Follower): string | null;
  /** Tells the leader how far the follower has stored the log. */
  reportProgress(follower: Follower): void;
  /** Sends the leader a new attach request. The response says from which offset replication continues. */
  sendAttachRequest(follower: Follower): void;
  /** Reports the truncation of a log to the controllers, which record it as a cluster event. */
  reportTruncation(truncation: pb.Truncation): void;
  /**
   * Call this when the metadata image has changed, or when this broker has become the leader of a partition, so that replication adapts to
   * it.
   * @param brokers the ids of the brokers whose registration has changed
   */
  onImageChanged(brokers: Iterable<number>): void;
  /** Answers the followers that have asked for the partition before this broker became its leader. */
  onLeading(topicId: Uuid, index: number): void;
}

/** A fetch that waits for records. Its methods are called in the turn of the event loop in which the change happens. */
export interface WaitingFetch {
  /** Called when the high watermark rises, with the number of newly committed bytes. */
  onCommitted(bytes: number): void;
  /** Called when the leadership, the log or the topic has changed, so that the fetch must check the partition again. */
  onPartitionChanged(): void;
}

/** Options for appending a batch. */
export interface ProduceOptions {
  /** -1: acknowledged once enough replicas have the batch; 1 or 0: once the leader has it. */
  readonly acks: number;
  readonly timeoutMs: number;
  readonly nowMs: number;
  /**
   * Finds an earlier batch of the same producer that this broker has refused, so that this batch does not overtake it. By default none is
   * found.
   */
  readonly refusedBefore?: RefusedBatchLookup;
  /**
   * The controllers number a producer's transactions within each producer epoch. This is the number of the transaction that they have
   * confirmed as open; null if they were not asked.
   */
  readonly transaction?: number | null;
  /** The summary of the batch's records, if they were decompressed and checked before. */
  readonly checked?: RecordTimes | null;
  /** Thrown if the batch is well-formed and in sequence, but not in the log yet. */
  readonly refusalUnlessDuplicate?: ProtocolError | null;
  /** The producer's last batch, if this one begins with the same sequence number but is known to have new records. */
  readonly reusesSequenceOf?: ProducedBatch | undefined;
}

/** An appended batch. */
export interface AppendedBatch {
  readonly baseOffset: number;
  /** -1 unless the topic has message.timestamp.type=LogAppendTime. */
  readonly appendTimeMs: number;
  /**
   * Never rejects. Resolves with null once as many replicas have the batch as `acks` requires, or with an error when it is not known
   * whether they will.
   */
  readonly acknowledged: Promise<ProtocolError | null>;
}

/** The options of one partition, in addition to the shared {@link PartitionEnvironment}. */
export interface PartitionOptions {
  readonly topicId: Uuid;
  readonly index: number;
  readonly topicName: string;
  readonly settings: TopicSettings;
  readonly metrics: TopicMetrics;
  /** Limits the producer snapshots that the broker's partitions write in the background at the same time. */
  readonly snapshotSlots: Limiter;
  /** Called after each event that may end `Partition.isSettled`. */
  readonly requestReview: () => void;
  /** Called when the log has failed: it accepts no writes until `Partition.reopen` has succeeded. */
  onFailed(): void;
}

/**
 * The directory of a partition's log. It contains the topic's id instead of its name, because a deleted topic may be created again under
 * the same name.
 */
export function logName(topicId: Uuid, index: number): string {
  return `${topicId}-${index}`;
}

/** The topic and partition of a directory that {@link logName} has named; null for any other directory. */
export function parseLogName(name: string): { topicId: Uuid; index: number } | null {
  // The topic id as 32 hexadecimal digits, a hyphen, and the partition index.
  const match = /^([0-9a-f]{32})-(\d{1,10})$/.exec(name);
  return match ? { topicId: match[1] as Uuid, index: Number(match[2]) } : null;
}
