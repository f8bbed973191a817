import type { Failure } from "../../errors.ts";
import type { TopicPartition } from "../../records.ts";
import type { CallOptions } from "../call-options.ts";
import type { TransactionListing } from "../transactions/api.ts";
import type { ScheduleListing } from "./schedule-listing.ts";

export interface ClusterDescription {
  readonly clusterId: string;
  /** The node id of the leading controller; -1 if there is none. */
  readonly controllerId: number;
  readonly controllerTerm: number;
  readonly nodes: readonly ClusterNode[];
  /** The level of each feature, and the levels that every node supports. */
  readonly features: readonly Feature[];
  /** The last index of the controller log that the answering broker has applied. */
  readonly metadataIndex: number;
}

export interface ClusterNode {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  readonly rack: string;
  readonly broker: boolean;
  /** Whether the node votes in the quorum of the controllers. */
  readonly voter: boolean;
  readonly fenced: boolean;
  readonly brokerEpoch: number;
  /** The version of Ottla that the node runs. */
  readonly version: string;
  /** Whether the replicas of the broker are being moved away. It gets no new ones then. */
  readonly draining: boolean;
  readonly shuttingDown: boolean;
  /** The evidence that the broker is sick, such as a slow disk, while other brokers lead its partitions for that reason. */
  readonly demoted?: string | undefined;
  /**
   * The advertised addresses, by listener: GRPC for Ottla's clients, HTTP, NODE for other nodes, and the Kafka listeners under their own
   * names.
   */
  readonly endpoints: readonly { readonly listener: string; readonly host: string; readonly port: number }[];
}

export interface LogDirDescription {
  readonly nodeId: number;
  readonly directory: string;
  readonly totalBytes: number;
  readonly freeBytes: number;
  /**
   * When the broker's TLS certificate expires, in milliseconds since the Unix epoch; of several, the first to expire. A certificate that is
   * valid for less than 120 days counts only in the last quarter of that time. Left out if none counts.
   */
  readonly certificateEndsMs?: number | undefined;
  /** When the broker last finished checking all its logs for damage, in milliseconds since the Unix epoch. Left out if it never has. */
  readonly lastScrubMs?: number | undefined;
  /** How long the broker has been waiting for its disk to finish a write or a sync. Left out if it waits for none. */
  readonly diskWaitMs?: number | undefined;
  /** The number of logs that the broker cannot open, or that reject writes since one has failed. Left out if there is none. */
  readonly failedLogs?: number | undefined;
  /** The limits of this node that need attention. Left out if there is none. */
  readonly nearLimits?: readonly NearLimit[];
  /** For the partitions that this broker leads, as of its last retention check. Left out if there is none. */
  readonly shareGroupHolds?: readonly ShareGroupHold[];
  readonly partitions: readonly LogDirPartition[];
}

/** What keeps a topic beyond its retention: usually the unfinished jobs of a share group. */
export interface ShareGroupHold {
  /** Empty for `paused`, and for delayed jobs in a topic that has no share group. */
  readonly group: string;
  readonly topic: string;
  /**
   * The group has no workers, its workers read only other topics, or they are behind. With `no-group`, delayed jobs have no share group,
   * and are overdue, a month past the retention, or due in more than a year. The other two need no attention: with `delayed-jobs` nothing
   * is overdue, and `paused` ends at the topic's `retention.paused.until.ms`, which a restore sets.
   */
  readonly reason: "no-workers" | "other-topics" | "behind" | "no-group" | "paused" | "delayed-jobs";
  /** In a topic without a share group, the time by which all delayed jobs are due, in milliseconds since the Unix epoch. */
  readonly dueMs?: number;
}

/** Something that grows, and has reached 80 % of its limit or more. */
export interface NearLimit {
  /** Such as `committed_offsets`. The manual's page of limits lists them. */
  readonly name: string;
  readonly used: number;
  readonly limit: number;
  /** For an operator: what happens at the limit, and how to make room. */
  readonly message: string;
}

export interface LogDirPartition {
  /** null if the topic was deleted. */
  readonly topic: string | null;
  readonly topicId: string;
  readonly partition: number;
  readonly sizeBytes: number;
  readonly logStartOffset: number;
  readonly highWatermark: number;
  readonly logEndOffset: number;
  /** Damaged offsets, which cannot be read: from `from` up to `until`, exclusive. */
  readonly damaged: readonly { readonly from: number; readonly until: number }[];
  /**
   * The ranges of offsets that this replica cannot read, with details. It lists the ranges in `damaged`, and also the ranges whose loss an
   * operator has accepted. Kafka leaves this field out.
   */
  readonly gaps?: readonly {
    readonly from: number;
    /** Exclusive. */
    readonly until: number;
    /**
     * "damaged": other replicas may still have the records. "lost": no replica had them. "given-up": an operator has accepted their loss,
     * so consumers skip them.
     */
    readonly state: "damaged" | "lost" | "given-up";
    /** The segment file with the damaged bytes; null if this replica has only copied the gap from its leader. */
    readonly file: string | null;
  }[];
  /** Why this replica cannot follow its leader at present, or lead although it is elected; empty if it follows or leads. */
  readonly hindered: string;
  /**
   * The transactions in doubt: the log may have lost their end markers, and the controllers cannot tell their outcomes. Left out if there is
   * none, or the replica does not lead.
   */
  readonly inDoubt?: readonly { readonly producerId: number; readonly firstOffset: number; readonly lastOffset: number }[];
}

/** A requested reassignment of one partition. */
export interface Move extends TopicPartition {
  /** The node ids of the new replicas, the preferred leader first. */
  readonly replicas: readonly number[];
  /** @internal The move is a step of `ottla partition repair`, and does not count as an assignment by hand. */
  readonly isRepair?: boolean;
}

export interface MoveOptions extends CallOptions {
  /** The most bytes per second that a leader sends to each new replica. No limit by default. */
  readonly rate?: number;
}

/** A partition whose replicas are being moved. */
export interface Reassignment extends TopicPartition {
  /** All current replicas, including those being added and removed. */
  readonly replicas: readonly number[];
  readonly inSyncReplicas: readonly number[];
  /** New replicas that are not complete yet. */
  readonly adding: readonly number[];
  /** Replicas that will be removed once the added ones are in sync. */
  readonly removing: readonly number[];
  /** Replicas being added whose brokers are not live. The move cannot finish until they are, or it is cancelled. */
  readonly waitingFor: readonly number[];
  /** Replicas being added on live brokers that cannot catch up at present, with the reason. */
  readonly hindered: readonly Hindrance[];
}

/** The reason why the new replica on a broker cannot catch up, such as a full disk. */
export interface Hindrance {
  readonly nodeId: number;
  readonly why: string;
}

export interface ElectedPartition extends TopicPartition {
  /** Whether a new leader was elected. False if the partition already has the wanted leader, or the election failed. */
  readonly changed: boolean;
  /**
   * Why the election failed; null if it did not. Only a call for all partitions reports failures here: a call for given partitions throws
   * instead.
   */
  readonly failure: string | null;
}

export interface DrainProgress {
  /** Replicas that are still on the broker. At 0 the broker can be removed safely. */
  readonly replicasLeft: number;
  /** Replicas that cannot move, with the reason: no other broker can accept them, or the target broker has died. */
  readonly stuck: readonly Failure[];
  /** Moves in progress whose new replicas cannot catch up at present, with the reason, which may be temporary. */
  readonly hindered: readonly Failure[];
}

export interface QuorumMember {
  readonly nodeId: number;
  /** The id of the controller directory, in Kafka's base64url form. */
  readonly directoryId: string;
  /** False for a learner, which follows the log without a vote. */
  readonly voter: boolean;
  readonly host: string;
  readonly port: number;
  /** The last index that is known to be durable on this node. */
  readonly matchIndex: number;
  /** The time since this node last responded to the leader; -1 if never. */
  readonly silentMs: number;
}

export interface QuorumDescription {
  /** The node id of the leader; -1 if there is none. */
  readonly leaderId: number;
  readonly term: number;
  readonly commitIndex: number;
  /** The oldest index that is still in the log; earlier entries are only in a snapshot. */
  readonly firstIndex: number;
  readonly members: readonly QuorumMember[];
  /** The node ids of the members that lack entries which were committed more than 5 s ago. Left out if none is known to. */
  readonly laggingIds?: readonly number[];
  /** The limits of the cluster that need attention. Left out if there is none. */
  readonly nearLimits?: readonly NearLimit[];
}

export interface Feature {
  readonly name: string;
  readonly level: number;
  readonly supportedMin: number;
  readonly supportedMax: number;
}

/** An event in the history of the cluster. */
export interface ClusterEvent {
  /** Rises by one with each event. */
  readonly number: number;
  readonly timeMs: number;
  /**
   * One of: founded, voters, controller, registered, unfenced, fenced, shutdown, removed, draining, elected, isr, unclean, truncated,
   * reassigned, feature, backup, forgotten, demoted, recovered, balance.
   */
  readonly kind: string;
  /** null if the event does not concern a particular node. */
  readonly nodeId: number | null;
  /** The name of the topic, or its id if it was deleted; null if the event does not concern a topic. */
  readonly topic: string | null;
  readonly partition: number | null;
  readonly text: string;
}

/** The state of the continuous backup. */
export interface BackupDescription {
  /** Whether remote.storage.url is set. If not, the times and sizes are those of an earlier backup. */
  readonly enabled: boolean;
  /** Whether the backup has `problems`, or is on and has a lag of more than two intervals (at least one interval and 30 seconds). */
  readonly behind: boolean;
  /** The object store; empty if the active controller has no remote.storage.url. */
  readonly url: string;
  /** remote.backup.interval.ms */
  readonly intervalMs: number;
  /** remote.backup.retention.ms */
  readonly retentionMs: number;
  /** The time of the newest restore point; null if there is none. An idle cluster makes no new ones, so watch `lagMs` instead. */
  readonly newestPointMs: number | null;
  readonly oldestPointMs: number | null;
  /** The age of the oldest change that is not backed up; 0 if there is none. */
  readonly lagMs: number;
  /** The size of all objects in the store, including those that only older restore points need. */
  readonly storedBytes: number;
  /** The size of the partitions' current records in the store. */
  readonly remoteLogBytes: number;
  /** The part of `remoteLogBytes` that belongs to tiered partitions. */
  readonly tieredBytes: number;
  readonly tieredPartitions: number;
  /** What blocks the next restore point, or keeps the newest from being restored whole: at most 20 of `problemCount`. */
  readonly problems: readonly BackupProblem[];
  readonly problemCount: number;
  /** What needs an operator although the backup works, such as a copy of the cluster that uses the same store. */
  readonly warnings: readonly string[];
  /** When the active controller last finished checking the store's objects; null if it has not yet. */
  readonly checkedMs: number | null;
  /** When it last finished a check that downloaded everything, as `repairBackup` starts one. */
  readonly verifiedMs: number | null;
  /** Whether a repair or a take-over is under way. */
  readonly working: boolean;
}

/** Something that blocks the backup, or that it lacks. Its topic, partition and node are null if it does not concern a particular one. */
export interface BackupProblem {
  readonly topic: string | null;
  readonly partition: number | null;
  readonly nodeId: number | null;
  readonly reason: string;
  /** The offsets that cannot be read from the store, with `until` exclusive; null for another kind of problem. */
  readonly offsets: { readonly from: number; readonly until: number } | null;
}

/** The verdict on a cluster, with its reasons. */
export interface ClusterSummary {
  /**
   * - `unhealthy`: there are {@link troubles}.
   * - `needs-attention`: the cluster works, but {@link longTransactions} hold up consumers, there are {@link nearLimits} or
   *   overdue {@link shareGroupHolds} or {@link schedules}, a certificate expires within 14 days, or the {@link backup} is behind or has
   *   warnings.
   * - `unknown`: nothing is visibly wrong, but some facts are {@link unchecked}.
   */
  readonly verdict: "healthy" | "needs-attention" | "unhealthy" | "unknown";
  /** The verdict in words, for people. */
  readonly headline: string;
  /**
   * For probes: false if there are {@link troubles}. Null if none is visible, but the user lacks the rights to see everything or a request
   * has failed. It is true if the cluster cannot report some facts at all, as on Apache Kafka or during an upgrade, although the verdict
   * is then `unknown`.
   */
  readonly healthy: boolean | null;
  /** The reasons why some facts could not be checked. */
  readonly unchecked: readonly string[];
  readonly topics: number;
  readonly partitions: number;
  readonly offline: number;
  readonly belowMinIsr: number;
  readonly underReplicated: number;
  readonly reassigning: number;
  /** The number of replicas whose logs have damaged records. */
  readonly damaged: number;
  readonly fenced: readonly number[];
  readonly silent: readonly number[];
  /** Brokers that refuse records because their disk is nearly full. */
  readonly lowOnSpace: readonly number[];
  /** Brokers whose replicas are being moved away. */
  readonly draining: readonly number[];
  /** Brokers with a TLS certificate that expires within 30 days, or has expired. */
  readonly endingCertificates: readonly { readonly nodeId: number; readonly endsMs: number }[];
  /** The limits of the cluster and of its brokers that need attention. Left out if there is none. */
  readonly nearLimits?: readonly NearLimit[];
  /** What keeps topics beyond their retention, the most pressing first. Left out if there is nothing. */
  readonly shareGroupHolds?: readonly ShareGroupHold[];
  /** The topics with a partition that has one replica, in a cluster of three or more brokers. Left out if there is none. */
  readonly unreplicatedTopics?: readonly string[];
  /** All schedules, overdue or not. Left out if there is none. */
  readonly schedules?: readonly ScheduleListing[];
  /** Voters that the leading controller has not heard from for a while. */
  readonly silentVoters: readonly number[];
  /**
   * Transactions that have been open for over a minute, or were decided while some partitions still lack their marker: readers wait for
   * them.
   */
  readonly longTransactions: readonly TransactionListing[];
  /** Left out if the backup is off and has no problems, or could not be described. */
  readonly backup?: BackupDescription;
  /** Percentage of partitions that are not led by their preferred replica although it is in sync. */
  readonly imbalancePercent: number;
  /** The reasons why the cluster is not healthy, the worst first. */
  readonly troubles: readonly string[];
  /** What is changing, such as reassignments. These are no troubles. */
  readonly underWay: readonly string[];
  /**
   * Present while the broker that answered has no contact with the controllers. The counts of partitions and leaders are then out of date.
   */
  readonly controllerOutage?: ControllerOutage;
}

/**
 * The broker that has described the cluster has lost contact with the controllers, so its metadata is out of date. The leaders and in-sync
 * replicas, and all counts that are based on them, show only the last state that this broker knew.
 */
export interface ControllerOutage {
  /**
   * - `no-majority`: so many controllers do not answer that the remaining controllers cannot form a majority.
   * - `no-leader`: a majority of the controllers answers, but has not elected an active controller.
   * - `cut-off`: other brokers still have contact with the controllers.
   * - `unknown`: no broker has contact, and the client cannot check which controllers run. Either the controllers run on nodes that are not
   *   brokers, or the client uses Kafka's protocol.
   */
  readonly cause: "no-majority" | "no-leader" | "cut-off" | "unknown";
  /** The brokers that have answered the client. */
  readonly answering: readonly number[];
  /** The brokers that have not answered the client. Brokers that were fenced before the outage are not asked, and are in neither list. */
  readonly notAnswering: readonly number[];
  /** The cause in a few words, for people. */
  readonly reason: string;
  /** What is known about the cause and its effects, in whole sentences. */
  readonly explanation: string;
  /** What the operator should do, in order, in whole sentences. */
  readonly nextSteps: readonly string[];
}

/** What `ottla cluster status` reports. */
export interface ClusterHealth extends ClusterSummary {
  /** The permissions that the user lacks to see everything, each as a sentence. */
  readonly missingRights: readonly string[];
  readonly cluster: ClusterDescription;
  readonly brokers: readonly BrokerUsage[];
}

export interface BrokerUsage {
  readonly nodeId: number;
  /** How many partitions the broker leads. */
  readonly leads: number;
  readonly replicas: number;
  /** The size of its logs; -1 if unknown. */
  readonly sizeBytes: number;
  /** The free space of its fullest log directory; -1 if unknown. */
  readonly freeBytes: number;
  /** See {@link LogDirDescription.lastScrubMs}. */
  readonly lastScrubMs?: number | undefined;
}

/**
 * Counters of what clients have written to a broker and read from it. The difference between two of them gives a rate, unless their `basis`
 * differs or a counter has fallen, as it does after a restart or the deletion of a topic.
 */
export interface BrokerTraffic {
  readonly nodeId: number;
  /** When the broker responded, by the client's clock. */
  readonly timeMs: number;
  /** On Kafka this changes with the set of partitions that the broker leads. */
  readonly basis: string;
  /** On Kafka, the sum of the end offsets of the partitions that the broker leads. */
  readonly recordsIn: number;
  /** This and the bytes are -1 on Kafka. */
  readonly recordsOut: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  /**
   * Only on Kafka, else -1: how many offsets lie between the start and the end of the partitions that the broker leads. Compaction and
   * transaction markers make this more than the number of records.
   */
  readonly storedOffsets: number;
}
