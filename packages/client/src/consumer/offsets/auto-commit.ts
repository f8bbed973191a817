import { deadline, messageOf, type Timer } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import type { Commits } from "./commits.ts";
import type { PartitionSource } from "../partitions/partition-source.ts";

const LAST_COMMIT_TIMEOUT_MS = 5_000;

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
    return this.#commitBriefly().then(
      () => true,
      () => false,
    );
  }

  /**
   * Makes the consumer's final commit. It runs in `close`, and for a consumer with `assign` again when the application's loop or run has
   * ended. Only the first failure is logged. It is logged as an error, because no periodic commit will try again.
   */
  async commitLast(): Promise<void> {
    try {
      await this.#commitBriefly();
    } catch (error) {
      if (this.#lastCommitFailed) return;
      this.#lastCommitFailed = true;
      const { group } = this.#commits;
      const why = messageOf(error);
      this.#cluster.logger.error(
        { group, error: why },
        `the last offsets of group "${group}" were not stored: ${why}. Records since the last commit will be delivered again`,
      );
    }
  }

  async #commitBriefly(): Promise<void> {
    const limit = deadline(this.#cluster.host.clock, this.#cluster.withRoundTrips(LAST_COMMIT_TIMEOUT_MS), "the last commit");
    try {
      await this.#commits.commitProcessed(this.#source.partitions.all, { signal: limit.signal });
    } finally {
      limit.cancel();
    }
  }
}
