import { messageOf, type Timer } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import type { Commits } from "./commits.ts";
import type { PartitionSource } from "../partitions/partition-source.ts";

/** The commits of a consumer with the option `autoCommit`. No method rejects. */
export class AutoCommit {
  readonly #cluster: Cluster;
  readonly #commits: Commits;
  readonly #source: PartitionSource;
  #timer: Timer | null = null;
  #lastCommitFailed = false;

  constructor(cluster: Cluster, commits: Commits, source: PartitionSource) {
    this.#cluster = cluster;
    this.#commits = commits;
    this.#source = source;
  }

  /** Commits the processed records every `intervalMs` until {@link stop}. */
  start(intervalMs: number, onCommitted: () => void): void {
    const timer = this.#cluster.host.clock.after(intervalMs, () => {
      void this.#commitPeriodically(onCommitted).then(() => this.#timer === timer && this.start(intervalMs, onCommitted));
    });
    this.#timer = timer;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  async #commitPeriodically(onCommitted: () => void): Promise<void> {
    try {
      await this.#commits.commitProcessed(this.#source.partitions.all);
      onCommitted();
    } catch (error) {
      this.#cluster.logger.warn(
        { group: this.#commits.group, error: messageOf(error) },
        "cannot commit offsets; records since the last commit will be delivered again after a restart",
      );
    }
  }

  /** The commit of a consumer that has finished reading. After a failure the periodic commits try again, and log their errors.
   * @returns whether it has succeeded */
  commitAtEnd(): Promise<boolean> {
    return this.#commits.commitLast(this.#source.partitions.all).then(
      () => true,
      () => false,
    );
  }

  /**
   * Makes the consumer's final commit. It runs in `close`, and for a consumer with `assign` again when the application's loop or run has
   * ended. Only the first failure is logged.
   */
  commitLast(): Promise<void> {
    return this.#commits.commitLast(this.#source.partitions.all).catch((error: unknown) => {
      if (!this.#lastCommitFailed) this.#commits.logLastCommitFailure(error);
      this.#lastCommitFailed = true;
    });
  }
}
