import { abortable, deadline, withLastError } from "@ottla/runtime";
import type { Cluster } from "../../../connection/cluster.ts";
import { GroupError } from "../../../errors.ts";

interface LateCommitsOptions {
  readonly cluster: Cluster;
  readonly group: string;
  /** Starts a rebalance unless one is under way, and resolves at the member's next change of state.
   * @throws GroupError if the member has lost its partitions */
  readonly rebalance: () => Promise<void>;
  /** The error of the member's last request, if it has failed. */
  readonly lastError: () => unknown;
}

/**
 * The TxnOffsetCommit requests of a classic member that got no response, and may still arrive. Kafka 3 drops a producer's pending offsets
 * when it cannot append such a request, and commits the transaction without them. But it checks the generation before it touches them, so
 * a rebalance makes the request harmless.
 */
export class LateCommits {
  readonly #options: LateCommitsOptions;
  #fencedCount = 0;
  count = 0;

  constructor(options: LateCommitsOptions) {
    this.#options = options;
  }

  get areFenced(): boolean {
    return this.#fencedCount === this.count;
  }

  onUnanswered(): void {
    this.count++;
  }

  /** @param count the value of {@link count} when the member began to join */
  onRebalanced(count: number): void {
    this.#fencedCount = count;
  }

  /** @throws GroupError */
  async fence(): Promise<void> {
    const { cluster, group, rebalance, lastError } = this.#options;
    const limit = deadline(cluster.host.clock, cluster.requestTimeoutMs, "Waiting for a rebalance");
    try {
      while (!this.areFenced) await abortable(rebalance(), limit.signal);
    } catch (error) {
      if (!limit.signal.aborted) throw error;
      const why = `it must rebalance after a commit without a response, and has not within ${cluster.requestTimeoutMs} ms (requestTimeoutMs)`;
      throw new GroupError(
        "REBALANCE_IN_PROGRESS",
        group,
        withLastError(`Cannot commit for group "${group}": ${why}. Run the transaction again`, lastError()),
        error,
      );
    } finally {
      limit.cancel();
    }
  }
}
