import type { pb, ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { PartitionQueue } from "../partition-queue.ts";

/** The producer id and epoch of a transactional producer. */
export type Identity = Pick<pb.TransactionalProducer, "producerId" | "producerEpoch">;

interface StoredTransaction extends Identity {
  /** The groups that have offsets in it. Kafka does not tell. */
  readonly groups?: readonly string[];
}

export type OffsetsToCommit = Omit<pb.CommitOffsetsCall, "transaction">;

export interface OffsetCommitLimits extends CallLimits {
  /** Called when a request gets no response, and could still make the group's coordinator forget later offsets. */
  readonly onUnanswered?: () => void;
}

/** The offsets that a consumer has added to a transaction without being a member of their group. */
export interface StoredOffsets {
  readonly group: string;
  /** Compares them with the group's offsets, after the commit. They are `pending` until the transaction's marker is written. */
  readBack(limits: CallLimits): Promise<"committed" | "pending" | "lost">;
  /** Adds them to another transaction. */
  storeAgain(transaction: OffsetTransaction): Promise<void>;
}

export type TransactionOutcome = "committed" | "aborted" | "unknown";

/** An open transaction, as a consumer that commits offsets in it sees it. */
export interface OffsetTransaction {
  /** The time of `transactionClock` when it began. */
  readonly beganAt: number;
  /** The same for its first send; null before that. */
  firstSentAt: number | null;
  /** The same for when the producer last took its transactional id. Until then, another process could commit with that id. */
  readonly fencedOthersAt: number;
  /** Whether the transactional id has expired since the producer's last commit. */
  readonly followsExpiry: boolean;
  /** The offsets to check after the commit. */
  readonly stored: Set<StoredOffsets>;
  /** Called in this order when the transaction has ended, before the producer's next one begins. */
  readonly endListeners: ((outcome: TransactionOutcome) => void)[];
  /** @param cluster the consumer's, which knows the topics of the offsets */
  commitOffsets(cluster: Cluster, offsets: OffsetsToCommit, limits: OffsetCommitLimits): Promise<pb.CommitOffsetsAnswer>;
}

export interface CoordinatorOptions {
  readonly cluster: Cluster;
  readonly transactionalId: string;
  /** The cluster aborts a transaction that is open for longer than this. */
  readonly transactionTimeoutMs: number;
  /** The longest time for adding partitions to a transaction. */
  readonly timeoutMs: number;
  /** Called with each error that is retried while partitions are added. */
  readonly onRetry: (error: ProtocolError) => void;
}

/** @param error null if the partition was added */
export type OnAdded = (error: ProtocolError | null) => void;

/** The partitions of a transaction, in a protocol that needs each to be added before its first batch. */
export interface TransactionPartitions {
  has(queue: PartitionQueue): boolean;
  /** Asks the coordinator to add the partition, unless that is under way. */
  add(queue: PartitionQueue, onAdded: OnAdded): void;
}

/** The requests of one transactional id to its coordinator. There is an implementation for each transaction protocol. */
export interface Coordinator {
  /** null if a partition's leader adds it to the transaction (KIP-890). */
  readonly partitions: TransactionPartitions | null;
  /** Whether a delayed request of the last transaction could still act on the next one. {@link abort} prevents that. */
  readonly needsNewEpoch: boolean;
  /**
   * Whether each transaction has an epoch of its own. Then a successful {@link abort} proves that an earlier attempt to commit has failed,
   * and a request that is repeated cannot join the next transaction.
   */
  readonly hasEpochPerTransaction: boolean;
  /** Whether a delayed request could make the group's coordinator forget the offsets of a transaction, which commits all the same. */
  mayLoseOffsets(group: string): boolean;
  /** Fences all earlier producers with this id, and aborts the transaction that they left open. */
  initialize(limits: CallLimits): Promise<Identity>;
  /** Called before each transaction. */
  onBegin?(producer: pb.TransactionalProducer): void;
  /** Called in place of {@link commit} and {@link abort} for a transaction in which nothing was sent. */
  onUnused?(): void;
  commitOffsets(
    producer: pb.TransactionalProducer,
    cluster: Cluster,
    offsets: OffsetsToCommit,
    limits: OffsetCommitLimits,
  ): Promise<pb.CommitOffsetsAnswer>;
  /**
   * May be repeated after a failure.
   * @returns the identity for the next transaction
   * @throws ProtocolError PRODUCER_FENCED if the cluster has aborted the transaction, or another instance has started
   */
  commit(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity>;
  /**
   * Also succeeds if no transaction is open, or the cluster has aborted it.
   * @returns the identity for the next transaction, always with a new epoch
   * @throws ProtocolError PRODUCER_FENCED if another instance has started; it may also mean that the transaction is committed
   */
  abort(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity>;
  /** @returns undefined if the transactional id has expired, as it does after some days without a transaction */
  describe(limits: CallLimits): Promise<StoredTransaction | undefined>;
  /** Whether the cluster has issued `identity` before `other`, as far as that can be told. */
  isOlder(identity: Identity, other: Identity): boolean;
}
