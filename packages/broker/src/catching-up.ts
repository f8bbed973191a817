import { coalescedTimer, type Timer } from "@ottla/host";
import type { pb, Uuid } from "@ottla/protocol";
import type { PartitionTaskOptions } from "./partition/partitions.ts";

const CHECK_EVERY_MS = 250;
const LOG_EVERY_MS = 60_000;
/**
 * How long to wait for a partition that has no leader. If one of its nodes is alive, or starts together with this one, a leader is elected
 * within seconds.
 */
const LEADERLESS_MAX_MS = 30_000;
/** Limit on the partitions that are named in one message. */
const NAMED_MAX = 3;

export interface CatchingUpOptions extends PartitionTaskOptions {
  /** Why the controller in this process has not caught up with the quorum; null once it has, or if the process has no controller. */
  whyControllerBehind(): string | null;
  /** After this long the broker counts as ready even if it has not caught up. */
  readonly timeoutMs: number;
}

/** A replica of this broker that is not in sync. */
interface LaggingReplica {
  readonly topicId: Uuid;
  readonly partition: number;
  /** When the partition last had a leader with which this replica could catch up. */
  leaderSeenMs: number;
}

/**
 * Delays a broker's readiness after its start until its replicas are in sync and the controller in its process has caught up. A rolling
 * restart can then go on to the next node without leaving a partition with too few in-sync replicas, or the quorum with too few
 * controllers. Replicas that fall behind later do not count: otherwise the nodes of an overloaded cluster would become unready one after
 * the other.
 */
export class CatchingUp {
  readonly #options: CatchingUpOptions;
  #lagging: LaggingReplica[] = [];
  #whyControllerBehind: string | null = null;
  /** When the broker began to serve clients; null before that. */
  #startedMs: number | null = null;
  /** See {@link isWaitOver}. */
  #isWaitOver = false;
  #loggedMs = 0;
  #timer: Timer | null = null;
  #hadToCatchUp = false;
  #isStopped = false;

  constructor(options: CatchingUpOptions) {
    this.#options = options;
  }

  /** Whether the wait is over: everything has caught up, or the rest cannot catch up in time. */
  isWaitOver(): boolean {
    // The result of the last periodic check may be stale.
    if (!this.#isWaitOver && this.#startedMs !== null) this.#check(this.#startedMs);
    return this.#isWaitOver;
  }

  /** Describes the replicas (and the controller) that have not caught up since the start, and why; null when all have. */
  get whyBehind(): string | null {
    const named = this.#lagging.slice(0, NAMED_MAX).map((each) => this.#describe(each));
    const others = this.#lagging.length - NAMED_MAX;
    const all = [this.#whyControllerBehind, ...named, others > 0 ? `${others} more` : null].filter((each) => each !== null);
    return all.length === 0 ? null : `not in sync since the start of this node: ${all.join(", ")}`;
  }

  /** Call this as soon as the broker serves clients. */
  begin(): void {
    const { clock, image, nodeId, logger } = this.#options;
    const startedMs = clock.monotonicMs();
    this.#startedMs = this.#loggedMs = startedMs;
    this.#lagging = [...image.topics()].flatMap((topic) =>
      topic.partitions
        .filter((record) => isBehind(record, nodeId))
        .map((record) => ({ topicId: topic.id, partition: record.partition, leaderSeenMs: startedMs })),
    );
    this.#hadToCatchUp = this.#lagging.length > 0;
    if (this.#hadToCatchUp)
      logger.info(
        { replicas: this.#lagging.length },
        `Broker ${nodeId} serves clients, and ${this.#lagging.length} of its replicas are catching up`,
      );
    this.#watch(startedMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Checks periodically until everything has caught up. The checks go on after the wait is over, to keep {@link whyBehind} up to date. */
  #watch(startedMs: number): void {
    this.#check(startedMs);
    const isDone = this.#isWaitOver && this.#lagging.length === 0 && this.#whyControllerBehind === null;
    if (!isDone && !this.#isStopped) this.#timer = coalescedTimer(this.#options.clock, CHECK_EVERY_MS, () => this.#watch(startedMs));
  }

  #check(startedMs: number): void {
    const { clock, nodeId, timeoutMs } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#lagging = this.#lagging.filter((each) => {
      const record = this.#recordOf(each);
      if (record !== undefined && record.leader >= 0) each.leaderSeenMs = nowMs;
      return record !== undefined && isBehind(record, nodeId);
    });
    this.#whyControllerBehind = this.#options.whyControllerBehind();
    if (this.#isWaitOver) return;
    // Waiting is worthwhile while the controller is behind, or while a lagging replica has a leader to fetch from, or had one recently.
    const mayCatchUp =
      this.#whyControllerBehind !== null || this.#lagging.some(({ leaderSeenMs }) => nowMs - leaderSeenMs < LEADERLESS_MAX_MS);
    this.#isWaitOver = !mayCatchUp || nowMs - startedMs >= timeoutMs;
    this.#log(nowMs, ((nowMs - startedMs) / 1000).toFixed(1));
  }

  #log(nowMs: number, seconds: string): void {
    const { logger, nodeId } = this.#options;
    const { whyBehind } = this;
    if (this.#isWaitOver && whyBehind === null) {
      if (this.#hadToCatchUp) logger.info({}, `All replicas of broker ${nodeId} are in sync, ${seconds} s after it began to serve`);
    } else if (this.#isWaitOver || nowMs - this.#loggedMs >= LOG_EVERY_MS) {
      this.#loggedMs = nowMs;
      logger.warn({}, `Broker ${nodeId} ${this.#isWaitOver ? "is ready anyway" : "is not ready yet"} after ${seconds} s: ${whyBehind}`);
    }
  }

  #recordOf({ topicId, partition }: LaggingReplica): pb.PartitionRecord | undefined {
    return this.#options.image.topic(topicId)?.partitions[partition];
  }

  #describe(behind: LaggingReplica): string {
    const { image, partitions } = this.#options;
    const hasLeader = (this.#recordOf(behind)?.leader ?? -1) >= 0;
    const why = hasLeader ? partitions.get(behind.topicId, behind.partition)?.whyNotFollowing : "no leader";
    return `${image.topic(behind.topicId)?.name ?? behind.topicId}-${behind.partition}${why ? ` (${why})` : ""}`;
  }
}

/**
 * Whether the node has a replica of the partition that is not in the ISR. A replica that a reassignment is still adding does not count: it
 * has never been in the ISR, so the partition does not depend on it yet.
 */
function isBehind({ replicas, adding, isr }: pb.PartitionRecord, nodeId: number): boolean {
  return replicas.includes(nodeId) && !adding.includes(nodeId) && !isr.includes(nodeId);
}
