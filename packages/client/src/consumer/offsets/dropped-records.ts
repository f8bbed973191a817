import type { Logger } from "@ottla/runtime";
import { GroupError } from "../../errors.ts";
import type { OffsetTransaction } from "../../producer/transactions/coordinator.ts";
import { transactionClock } from "../../producer/transactions/transaction-clock.ts";
import { hasUncommitted } from "./offsets.ts";
import type { Partition } from "../partitions/partition.ts";

/** Beyond this many, the drops of earlier rebalances are merged into one, because a consumer without transactions never checks them. */
const MAX_EARLIER_DROPS = 1_000;

/** An assignment that has ended with records that were delivered and not committed. */
interface Drop {
  readonly partition: Partition;
  /** A time of {@link transactionClock}. */
  readonly droppedAt: number;
  /** Whether `close` has ended it. The consumer delivers nothing afterwards, so whatever a transaction has sent counts as its results. */
  readonly isFinal: boolean;
  /** Whether a check has seen it, so that no later one logs it. */
  isReported: boolean;
}

/**
 * Remembers the partitions that were taken from a consumer with records that were delivered and not committed. The next owner gets those
 * records again, so a transaction must not commit their results (ADR 0030).
 */
export class DroppedRecords {
  readonly #group: string;
  readonly #logger: Logger;
  /** By label. A check removes none, because a drop may concern several open transactions. Only a final one fails those that begin later. */
  readonly #drops = new Map<string, Drop>();
  /** Has the latest times of the merged drops, so it fails every transaction that one of them would fail, and may fail another one. */
  #merged: Drop | null = null;
  /** Whether records were dropped since the last {@link check} or {@link onNewStart}. */
  #areRecent = false;
  #hasLeftIdle = false;
  #isClosed = false;

  constructor(group: string, logger: Logger) {
    this.#group = group;
    this.#logger = logger;
  }

  /** Whether the consumer has left for lack of a reader, and so has forgotten records that the program may still hold. */
  get areForgotten(): boolean {
    return this.#hasLeftIdle && this.#areRecent;
  }

  onLeftIdle(): void {
    this.#hasLeftIdle = true;
  }

  onClose(): void {
    this.#isClosed = true;
  }

  onNewStart(): void {
    this.#areRecent = false;
    this.#hasLeftIdle = false;
  }

  add(removed: readonly Partition[]): void {
    const dropped = removed.filter(({ offsets }) => hasUncommitted(offsets));
    if (dropped.length === 0) return;
    this.#areRecent = true;
    if (this.#drops.size > MAX_EARLIER_DROPS) {
      for (const drop of this.#drops.values()) if (hasUncommitted(drop.partition.offsets)) this.#merged = merge(this.#merged ?? drop, drop);
      this.#drops.clear();
    }
    for (const partition of dropped)
      this.#drops.set(partition.label, { partition, droppedAt: transactionClock.now, isFinal: this.#isClosed, isReported: false });
  }

  /** Called for a commit without a transaction. It does not throw, because programs commit in `finally`. */
  onCommit(): void {
    if (!this.#isClosed) return;
    const lost = [...this.#drops.values()].filter(({ partition, isFinal }) => isFinal && hasUncommitted(partition.offsets));
    if (lost.length > 0)
      this.#logger.error(
        { group: this.#group, partitions: lost.map(({ partition }) => partition.label) },
        "the consumer was closed before this commit, which stores nothing, so its uncommitted records are delivered again. Commit before you close it or abort its signal",
      );
  }

  /**
   * Called before offsets are added to a transaction.
   * @param named the partitions to check; by default all
   * @throws GroupError if dropped records were processed during the transaction, which had sent something by the time they were gone;
   *   or if `close` has dropped them, and the transaction has sent anything
   */
  check(transaction: OffsetTransaction, named?: readonly Partition[]): void {
    this.#areRecent = false;
    if (named?.length === 0) return;
    const all = named?.flatMap(({ label }) => this.#drops.get(label) ?? []) ?? [...this.#drops.values()];
    // The next owner waits for the outcome of a transaction that has the offset already.
    const isCovered = ({ offsets }: Partition): boolean =>
      offsets.transaction?.beganAt === transaction.beganAt && offsets.transaction.offset > offsets.lastDelivered;
    const drops = all.filter(({ partition }) => hasUncommitted(partition.offsets) && !isCovered(partition));
    if (this.#merged !== null) drops.push(this.#merged);
    const unreported = drops.filter(({ isReported }) => !isReported);
    for (const drop of unreported) drop.isReported = true;
    for (const drop of drops) if (mayHaveResults(transaction, drop)) throw droppedError(this.#group, drop);
    // Only the program knows whether it has kept results of the others for this transaction: it may have skipped them.
    if (unreported.length > 0)
      this.#logger.error(
        { group: this.#group, partitions: unreported.length },
        "tx.commitOffsets(consumer) leaves out delivered records of a partition that the group has taken. If the transaction has their results, those are written twice: use runExactlyOnce, or discard them in onRevoked and onLost",
      );
  }
}

function mayHaveResults({ beganAt, firstSentAt }: OffsetTransaction, { partition, droppedAt, isFinal }: Drop): boolean {
  if (isFinal) return firstSentAt !== null;
  // A partition that was lost, and perhaps assigned again, while its record is still in progress.
  if (partition.processing.isActive) return firstSentAt !== null;
  const hadSent = firstSentAt !== null && firstSentAt <= Math.max(droppedAt, partition.lastFinishedAt);
  return hadSent && partition.lastFinishedAt >= beganAt;
}

function merge(one: Drop, other: Drop): Drop {
  const { partition } = one.partition.lastFinishedAt >= other.partition.lastFinishedAt ? one : other;
  return {
    partition,
    droppedAt: Math.max(one.droppedAt, other.droppedAt),
    isFinal: one.isFinal || other.isFinal,
    isReported: one.isReported && other.isReported,
  };
}

function droppedError(group: string, { partition: { label }, isFinal }: Drop): GroupError {
  const cause = isFinal ? "the consumer was closed" : "the group took the partition during this transaction";
  const why = `${cause}, and its records are delivered again`;
  const fix = `${isFinal ? "Commit before you close it or abort its signal" : "Seek back and repeat the transaction"}, or use runExactlyOnce`;
  return new GroupError("UNKNOWN_MEMBER_ID", group, `Cannot commit ${label} for group "${group}": ${why}. ${fix}`);
}
