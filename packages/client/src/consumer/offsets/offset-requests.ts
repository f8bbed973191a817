import { deadline, explainTimeout } from "@ottla/runtime";
import { errorName, ProtocolError, uuidFromBytes, type ErrorName, type pb, type Uuid, withoutOnlyForMark } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { withRestoreCheck } from "../../connection/restore-check.ts";
import { AdminError, GroupError, type Failure } from "../../errors.ts";
import type { OffsetsToCommit, OffsetTransaction } from "../../producer/transactions/coordinator.ts";
import { detailsOf } from "../../response-error.ts";
import type { LateCommits } from "../group/classic/late-commits.ts";
import { OffsetRollback } from "./offset-rollback.ts";
import type { Partition } from "../partitions/partition.ts";

export interface OffsetToSend {
  readonly partition: Partition;
  readonly offset: number;
  /** The leader epoch of the record before the offset; -1 if unknown. */
  readonly leaderEpoch: number;
  readonly metadata: string;
}

interface SendOptions {
  readonly limits: CallLimits;
  readonly transaction?: OffsetTransaction | undefined;
  /** Called for each offset that the group has accepted, even if it has rejected others. */
  readonly onAccepted?: (offset: OffsetToSend) => void;
}

/** The group member in whose name offsets are committed. */
export interface Committer {
  /**
   * How often the group has removed the member, which then loses its partitions. Offsets read before a removal must not be committed after
   * it.
   */
  readonly removalCount: number;
  /** The error of the member's last request; null if that has succeeded. */
  readonly failure: unknown;
  /** Awaited after each successful heartbeat. Its errors count as errors of the heartbeat. */
  afterHeartbeat: (limits: CallLimits) => Promise<void>;
  /** Returns the member id and epoch for a commit request.
   * @throws GroupError while the consumer is not a member */
  identity(): pb.GroupMember;
  /** Whether a commit that was refused with this error may be repeated in the next epoch or generation. */
  isStale(error: ErrorName): boolean;
  /** Resolves once the member has an epoch other than `epoch`. */
  waitForEpochChange(epoch: number, signal: AbortSignal): Promise<void>;
  /** Only in a classic group: the coordinators that have KIP-848 keep pending offsets when they reject a request. */
  readonly lateCommits?: LateCommits;
}

/** The OffsetFetch and OffsetCommit requests of a consumer, with their retries. It decides nothing about the offsets. */
export class OffsetRequests {
  /** The minimum retention of the committed offsets; 0 uses the cluster's `offsets.retention.minutes`. */
  retentionMs = 0;
  /** The last error that was retried since a commit last got a response. */
  retriedError: ProtocolError | null = null;
  readonly #cluster: Cluster;
  readonly #group: string;
  readonly #rollback: OffsetRollback;
  #committer: Committer | null = null;

  constructor(cluster: Cluster, group: string, partitions: () => readonly Partition[]) {
    this.#cluster = cluster;
    this.#group = group;
    this.#rollback = new OffsetRollback({ cluster, group, partitions, fetch: (some, limits) => this.fetch(some, limits) });
  }

  /** null for a consumer that is not a member of the group. */
  get committer(): Committer | null {
    return this.#committer;
  }

  commitAs(member: Committer): void {
    this.#committer = member;
    this.#rollback.isMember = true;
    member.afterHeartbeat = (limits) => this.#rollback.check(limits);
  }

  async fetch(partitions: readonly Partition[], limits: CallLimits): Promise<Map<Partition, pb.FetchedOffset>> {
    const answer = await this.#cluster.call(
      "fetchOffsets",
      {
        case: "fetchOffsets",
        value: { group: this.#group, partitions: partitions.map(({ topic, partition }) => ({ topicId: topic.idBytes, partition })) },
      },
      limits,
    );
    const byKey = new Map(partitions.map((partition) => [keyOf(partition.topic.id, partition.partition), partition]));
    const found = new Map<Partition, pb.FetchedOffset>();
    for (const fetched of answer.offsets) {
      const partition = byKey.get(keyOf(uuidFromBytes(fetched.topicId), fetched.partition));
      if (partition !== undefined) found.set(partition, { ...fetched, metadata: withoutOnlyForMark(fetched.metadata) });
    }
    return found;
  }

  /** @throws AdminError naming each offset that was rejected; GroupError if a partition was released first; ProtocolError */
  async commit(offsets: readonly OffsetToSend[], { limits, transaction, onAccepted }: SendOptions): Promise<void> {
    if (offsets.length === 0) return;
    let sent = offsets;
    const nextCommit = () => {
      // A retry may follow a rebalance.
      sent = offsets.filter(({ partition }) => !partition.offsets.isReleased);
      if (sent.length === 0 || (sent.length < offsets.length && transaction !== undefined)) throw releasedError(this.#group, offsets);
      return { group: this.#group, retentionMs: this.retentionMs, offsets: sent.map(toOffsetCommit) };
    };
    const answer = await this.#send(nextCommit, limits, transaction);
    const byKey = new Map(offsets.map((each) => [keyOf(each.partition.topic.id, each.partition.partition), each]));
    const failures: Failure[] = [];
    for (const outcome of answer.offsets) {
      const { topicId, partition, errorCode, errorMessage: message } = outcome;
      const stored = byKey.get(keyOf(uuidFromBytes(topicId), partition));
      if (stored === undefined) continue;
      const item = `${stored.partition.label} at offset ${stored.offset}`;
      if (errorCode === 0) onAccepted?.(stored);
      else failures.push({ item, error: errorName(errorCode), message, ...detailsOf(outcome) });
    }
    const [first, ...rest] = failures;
    if (first !== undefined) throw new AdminError(`commit for group "${this.#group}":`, [first, ...rest]);
    if (sent.length < offsets.length) throw releasedError(this.#group, offsets);
  }

  #warnOfLateCommit(): void {
    this.#cluster.logger.error(
      { group: this.#group },
      `a request with a transaction's offsets of group "${this.#group}" got no response. If it still arrives, Kafka 3 drops the offsets of a later transaction. They are then committed again, but if this process dies first, or that transaction's outcome is unknown, its records are processed twice. To rule that out, use the option topics instead of assign, or Kafka 4`,
    );
  }

  /** Sends a commit, and retries it in the next epoch or generation if a rebalance has overtaken it. */
  async #send(
    nextCommit: () => Omit<OffsetsToCommit, "member">,
    limits: CallLimits,
    transaction?: OffsetTransaction,
  ): Promise<pb.CommitOffsetsAnswer> {
    const committer = this.#committer;
    const removalsAtStart = committer?.removalCount;
    const throwIfRemoved = (): void => {
      if (committer?.removalCount !== removalsAtStart)
        throw new ProtocolError("UNKNOWN_MEMBER_ID", `Group "${this.#group}" removed this consumer before its offsets were committed`);
    };
    const lateCommits = transaction === undefined ? undefined : committer?.lateCommits;
    const onUnanswered = (): void => (committer === null ? this.#warnOfLateCommit() : lateCommits?.onUnanswered());
    const onRetry = (error: ProtocolError): void => {
      this.retriedError = error;
      limits.onRetry?.(error);
    };
    for (;;) {
      if (lateCommits?.areFenced === false) await lateCommits.fence();
      const lateCount = lateCommits?.count;
      const member = committer?.identity();
      throwIfRemoved();
      const commit = nextCommit();
      const isStale = (error: ErrorName): boolean => committer?.isStale(error) === true;
      try {
        // The check comes before each attempt, because a commit that reached a restored cluster would overwrite the evidence.
        const answer = await withRestoreCheck(
          this.#cluster,
          this.#rollback,
          { ...limits, onRetry },
          (guarded) =>
            transaction?.commitOffsets(this.#cluster, { ...commit, member }, { ...guarded, onUnanswered }) ??
            this.#cluster.call("commitOffsets", { case: "commitOffsets", value: { ...commit, member, transaction: undefined } }, guarded),
        );
        this.retriedError = null;
        // A classic member that rejoins may keep its generation. The group then accepts these offsets, although the member has already
        // started its partitions again at older ones.
        if (transaction !== undefined) throwIfRemoved();
        // The request without a response can erase these offsets until it is fenced, so they are stored again after that.
        if (lateCommits?.count !== lateCount) continue;
        if (!answer.offsets.some(({ errorCode }) => isStale(errorName(errorCode)))) return answer;
      } catch (error) {
        if (!(error instanceof ProtocolError) || !isStale(error.error)) throw error;
      }
      const limit = deadline(this.#cluster.host.clock, this.#cluster.requestTimeoutMs, "Waiting for the group's new epoch", limits.signal);
      using _ = explainTimeout(limit.signal, () => committer?.failure);
      try {
        // The field `generation` holds the member epoch.
        await committer?.waitForEpochChange(member?.generation ?? 0, limit.signal);
      } finally {
        limit.cancel();
      }
    }
  }
}

export function releasedError(group: string, offsets: readonly OffsetToSend[]): GroupError {
  const labels = offsets.flatMap(({ partition }) => (partition.offsets.isReleased ? partition.label : [])).join(", ");
  const why = "this consumer handed the partition over before the commit could be sent";
  return new GroupError("UNKNOWN_MEMBER_ID", group, `Cannot commit ${labels} for group "${group}": ${why}`);
}

function toOffsetCommit({ partition, offset, leaderEpoch, metadata }: OffsetToSend): pb.OffsetCommit {
  return { topicId: partition.topic.idBytes, partition: partition.partition, offset, leaderEpoch, metadata };
}

function keyOf(topic: Uuid, partition: number): string {
  return `${topic}-${partition}`;
}
