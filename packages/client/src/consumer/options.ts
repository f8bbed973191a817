import type { TopicPartition } from "../records.ts";
import type { Topic } from "../topic/topic.ts";
import type { Assignable, OnDecodeError } from "./api.ts";
import type { Consumer } from "./consumer.ts";
import type { CompactedPosition } from "./fetch/missed-tombstones.ts";
import type { DropInMember, StreamMember } from "./group/seams.ts";

/** How a consumer reads and commits. */
interface ReadOptions {
  /**
   * Commits processed records automatically. True by default with a group. A record counts as processed when the next one is requested, or
   * its callback has resolved.
   */
  readonly autoCommit?: boolean;
  /** 5 000 ms by default. */
  readonly autoCommitIntervalMs?: number;
  /**
   * `read_committed` by default: the records of a transaction come once it is committed, and never if it is aborted. Until then later
   * records wait, too. With `read_uncommitted` all records come at once.
   */
  readonly isolation?: "read_uncommitted" | "read_committed";
  /** The longest time that a broker waits for `minBytes` before it answers. 500 ms by default. */
  readonly maxWaitMs?: number;
  /** A broker answers a fetch as soon as it has this many bytes. 1 by default. */
  readonly minBytes?: number;
  /** The size limit of one fetch response. By default it is 4 MiB, or a partition's limit if that has grown. A larger batch is sent whole. */
  readonly maxBytes?: number;
  /** The size limit for one partition in a fetch response. By default it is 1 MiB, and grows to 8 MiB if a distant broker needs that. */
  readonly maxPartitionBytes?: number;
  /**
   * The limit for bytes that are fetched ahead of processing, for all partitions together. 16 MiB by default. Partitions that are paused or
   * wait for a retry keep as much again.
   */
  readonly prefetchBytes?: number;
  /** The size limit of a batch after decompression. Reading fails at a larger one. 64 MiB by default. */
  readonly maxDecompressedBytes?: number;
  /**
   * `end`: stop at the offsets that were the end of the partitions at the start. A consumer that shares `topics` with others stops once the
   * group has committed everything up to there: until then it waits for the others, and takes over the partitions of members that leave.
   */
  readonly until?: "end";
  /** The rack of this consumer, matching the brokers' `broker.rack`. The consumer reads from replicas in that rack if the cluster allows it
   * (`replica.selector.class`), and its group prefers to assign it partitions with a replica there. */
  readonly rack?: string;
  /** By default such a record goes to the `deadLetterTopic` of `run` if there is one, and otherwise reading stops. */
  readonly onDecodeError?: OnDecodeError;
  /** Stop after this many records, including those that cannot be decoded. */
  readonly count?: number;
  /** Closes the consumer when it aborts, like `close`. */
  readonly signal?: AbortSignal;
  /** For a reader that has built state from the records: if the cluster has lost records that this consumer has read, reading fails with
   * OFFSET_OUT_OF_RANGE whatever `offsetReset` says.
   * @internal */
  readonly failsOnLostRecords?: boolean;
  /** For a reader that deals with missed tombstones itself: called for each fetch that continues before removed ones, in place of the log
   * line. If it returns true, reading fails with OFFSET_OUT_OF_RANGE.
   * @internal */
  readonly onMissedTombstones?: (position: CompactedPosition) => boolean;
  /** For a reader that needs only what the log still has: it is not told of deleted records or removed tombstones.
   * @internal */
  readonly expectsDeletedRecords?: boolean;
  /** For a reader that deals with open transactions itself: `until: "end"` neither waits for them nor logs them.
   * @internal */
  readonly expectsOpenTransactions?: boolean;
  /** For a reader without a group that shows or copies the log: it also gets the dead letters that were sent back to a group.
   * @internal */
  readonly includesSentBack?: boolean;
  /** @internal */
  readonly dropInMember?: DropInMember;
  /** @internal */
  readonly streamMember?: StreamMember;
}

/** Options of a consumer that chooses its partitions itself (manual assignment). */
export interface ConsumerOptions<A extends Assignable = Assignable> extends ReadOptions {
  /**
   * Topics, or some of their partitions. If a topic is listed both as a whole and with single partitions, the whole-topic entry covers all
   * other partitions, including those added later.
   */
  readonly assign: readonly A[];
  /**
   * The group whose committed offsets are used. Its consumers do not share the partitions: each reads everything that it is assigned. To
   * share them, give `topics` instead of `assign`.
   */
  readonly group?: string;
  /**
   * The start position without a committed offset, or when the offset is beyond the end of the log. `earliest` by default with `group` or
   * `until: "end"`, otherwise `latest`; `none` makes that an error. If unread records were deleted, the consumer continues at the earliest
   * record. If the log was truncated below its position, it continues with the records that replaced the lost ones. `none` makes both an
   * error too.
   */
  readonly offsetReset?: "earliest" | "latest" | "none";
}

type PartitionsCallback = (partitions: readonly TopicPartition[], consumer: Consumer<unknown>) => void | Promise<void>;

/** Options of a consumer that shares the partitions of its topics with the other members of its group. */
export interface GroupConsumerOptions<T extends string | Topic<unknown, unknown> = string> extends ReadOptions {
  readonly group: string;
  /**
   * The topics to read; those that do not exist yet are read once they do. A regular expression subscribes to every topic whose name
   * contains a match, but to those that begin with `ottla-dead-letters-` only if the expression contains `dead-letter`, and never to the
   * consumer's own dead-letter topic. The cluster evaluates it if it can; otherwise, and in a classic group, the consumer does.
   */
  readonly topics: readonly T[] | RegExp;
  /**
   * The start position when the group has no committed offset for a partition, or the offset is beyond the end of the log. If unread
   * records were deleted, the consumer continues at the earliest record, unless this is `none`.
   * - `earliest` (default): a new group reads all existing records, so that it misses none that were written just before it joined.
   * - `latest`: starts at the partition's end at its first assignment, and commits that offset at once. Partitions that are added to a
   *   topic later are still read from their beginning, and so are partitions whose first record is newer than the group's last commit.
   * - `none`: fails with an error.
   */
  readonly offsetReset?: "earliest" | "latest" | "none";
  /**
   * A name for this member that stays the same when the program restarts. Its partitions then stay reserved for it (static membership) for
   * the session timeout of the cluster (`group.consumer.session.timeout.ms`, 45 s), instead of moving twice. Each running process needs its
   * own.
   */
  readonly instanceId?: string;
  /**
   * Whether a consumer with an `instanceId` is expected to come back after `close`, so that its partitions stay reserved for it. True by
   * default; false gives them to others at once.
   */
  readonly returns?: boolean;
  /**
   * On Kafka: `consumer` (KIP-848, from Kafka 4.0 on), or `classic`, in which one member assigns the partitions. By default `consumer`,
   * unless the cluster lacks it, the group has running classic members, or another option needs `classic`. Over gRPC always `consumer`.
   */
  readonly groupProtocol?: "classic" | "consumer";
  /**
   * How the partitions are assigned. The consumer protocol has `uniform` (evenly with few moves, the default) and `range` (neighboring ones
   * together). The classic protocol has `cooperative-sticky`, `range` and kafkajs's `RoundRobinAssigner`; by default the consumer offers
   * all three in this order, and the group uses one that all members have.
   */
  readonly assignor?: "uniform" | "range" | "cooperative-sticky" | "RoundRobinAssigner";
  /**
   * For the classic protocol, which it selects on Kafka: how long the heartbeats of this member may be missing before others get its
   * partitions. 45 000 ms by default; Kafka's default minimum is 6 000 ms.
   */
  readonly sessionTimeoutMs?: number;
  /**
   * The longest time to finish the records in progress when partitions go to another member. 300 000 ms by default. If it is exceeded, the
   * group takes all partitions from this consumer: `onLost`. While no partition has to move, processing a record has no time limit.
   */
  readonly rebalanceTimeoutMs?: number;
  /**
   * How soon other members get the partitions of a killed consumer: once its connection has been broken for this long, and it has not
   * reconnected through any broker. 5 000 ms by default. With an `instanceId` the default is to wait for the session timeout, which also
   * applies whenever the machine or the network fails. At least 500 ms; 1 000 ms is enough for a consumer that never blocks the event loop
   * for that long. It has no effect over the Kafka protocol.
   */
  readonly disconnectTimeoutMs?: number;
  /** Called when this consumer gets partitions, before it reads them. It may `seek`. */
  readonly onAssigned?: PartitionsCallback;
  /**
   * Called when partitions go to another member, or the consumer closes: their last records are processed and, with `autoCommit`,
   * committed. It may `commit`; no other member gets the partitions before the callback has resolved.
   */
  readonly onRevoked?: PartitionsCallback;
  /**
   * Called when the group reassigned partitions without waiting for this consumer, because its heartbeats were missing for too long, or it
   * exceeded `rebalanceTimeoutMs`. Records in progress are delivered again to the others, and commits are refused. The consumer joins again
   * by itself.
   */
  readonly onLost?: PartitionsCallback;
}
