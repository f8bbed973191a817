import { type Clock, doublingMs } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { Leader } from "../partition/leader/leader.ts";
import type { UploadGoal } from "./partition-upload.ts";

/** A round of uploads renews at most this many partitions, so that it does not hold up the next restore point. */
const PARTITIONS_PER_ROUND = 8;
/**
 * The backoff after a failed attempt to replace a partition's old objects. It needs no maximum, because the partition is tried again anyway
 * after the object store's next garbage collection.
 */
const RETRY = { firstMs: 1000, maxMs: Infinity };

/** One run through the extents of a remote log. */
interface Pass {
  /** The time of the collection after which the pass began. */
  readonly collectedMs: number;
  /** All that the pass depends on, as it was when the pass began. Null if the pass has failed. */
  inputs: string | null;
  /** The offset at which the pass continues; null once it has ended. */
  next: number | null;
  /** Set from the first attempt at a step until that step succeeds. */
  retry?: Retry | undefined;
}

interface Retry {
  readonly attempts: number;
  /** By the monotonic clock. */
  readonly atMs: number;
  /** The time of the last collection before the last attempt. */
  readonly collectedMs: number;
}

/**
 * Decides when the leaders renew their remote logs, which makes the store forget deleted records (see renew.ts in @ottla/remote). A leader
 * makes one pass when it begins to lead, and one after each collection unless nothing has changed.
 */
export class Renewals {
  readonly #passes = new WeakMap<Leader, Pass>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns the goals, and adds a renewal to some of those that are due for one. A step that is not committed is repeated less and less
   * often, because each attempt may upload objects, and takes the place of another partition.
   */
  addTo(goals: readonly UploadGoal[], { floor, collectedMs }: pb.BackupRecord): UploadGoal[] {
    if (floor === 0) return [...goals];
    const nowMs = this.#clock.monotonicMs();
    const due = goals.flatMap((goal) => {
      // A damaged remote log is repaired first.
      if (goal.remote?.upload === undefined || goal.remote.damage !== undefined) return [];
      const pass = this.#passOf(goal, floor, collectedMs);
      const isPaused = pass.retry?.collectedMs === collectedMs && nowMs < pass.retry.atMs;
      return pass.next === null || isPaused ? [] : [{ goal, from: pass.next, pass }];
    });
    const longestWaiting = due.sort((one, other) => one.pass.collectedMs - other.pass.collectedMs).slice(0, PARTITIONS_PER_ROUND);
    for (const { pass } of longestWaiting) {
      const attempts = (pass.retry?.attempts ?? 0) + 1;
      pass.retry = { attempts, atMs: nowMs + doublingMs(attempts, RETRY), collectedMs };
    }
    const renewing = new Map(longestWaiting.map(({ goal, from }) => [goal, { ...goal, renewal: { floor, from } }]));
    return goals.map((goal) => renewing.get(goal) ?? goal);
  }

  isUnderWay(leader: Leader): boolean {
    return (this.#passes.get(leader)?.next ?? null) !== null;
  }

  /** @param next where the pass continues; null if it is complete */
  onProgress({ leader, renewal }: UploadGoal, next: number | null): void {
    const pass = this.#passes.get(leader);
    if (renewal !== undefined && pass !== undefined) Object.assign(pass, { next, retry: undefined });
  }

  /** Ends the pass until the next collection, because damage in the log or in the store would make it fail again and again. */
  onFailed({ leader, renewal }: UploadGoal): void {
    const pass = this.#passes.get(leader);
    if (renewal !== undefined && pass !== undefined) Object.assign(pass, { inputs: null, next: null });
  }

  #passOf({ leader, remote, startOffset }: UploadGoal, floor: number, collectedMs: number): Pass {
    const last = this.#passes.get(leader);
    if (last !== undefined && (last.next !== null || last.collectedMs === collectedMs)) return last;
    const { sizeBytes, compactedTo, tombstonesRemovedTo } = leader.replica.log;
    const inputs = [floor, remote?.upload?.version, startOffset, sizeBytes, compactedTo, tombstonesRemovedTo].join();
    const pass = { collectedMs, inputs, next: inputs === last?.inputs ? null : 0 };
    this.#passes.set(leader, pass);
    return pass;
  }
}
