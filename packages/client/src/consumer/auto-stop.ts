import type { CallbackScope } from "../callback-scope.ts";
import type { Cluster } from "../connection/cluster.ts";
import type { AutoCommit } from "./offsets/auto-commit.ts";
import { hasUncommitted } from "./offsets/offsets.ts";
import type { Reader } from "./deliver/reader.ts";
import type { RestartableSource } from "./restartable-source.ts";
import type { ConsumerSettings } from "./settings.ts";

export interface AutoStopOptions {
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  readonly source: RestartableSource;
  readonly reader: Pick<Reader<unknown>, "isActive" | "hasReachedCount">;
  /** null without the option `autoCommit`. */
  readonly autoCommit: AutoCommit | null;
  /** The scope in which the application's callbacks `onAssigned`, `onRevoked` and `onLost` run. */
  readonly rebalanceScope: CallbackScope;
  readonly isClosed: () => boolean;
  readonly close: () => Promise<void>;
  /** Called once the consumer has stopped fetching and has left its group. */
  readonly onStopped: () => void;
  /** Called before a restart. If it returns false, the consumer is closed instead. */
  readonly tryRestart: () => boolean;
  readonly onRestarted: () => void;
}

/**
 * Stops a consumer's "source" once the consumer has reached `until: "end"` or `count` and its offsets are committed. The source is the part
 * of the consumer that holds its partitions, fetches their records and, unless the consumer uses `assign`, is a member of the group (see
 * {@link RestartableSource}). This class starts the source again if the application goes on using the consumer (ADR 0030).
 */
export class AutoStop {
  readonly #options: AutoStopOptions;
  /** Whether the last loop or run has reached `until: "end"` or `count`, and no seek has followed. */
  #hasFinishedReading = false;
  /** The monotonic time at which the consumer last finished reading. */
  #finishedMs = 0;
  /** The source does not stop during a commit. */
  #commitsInProgress = 0;

  constructor(options: AutoStopOptions) {
    this.#options = options;
  }

  /** Called before the application begins to read, with a `for await` loop or with `run`. */
  beforeReading(): void {
    const { source, cluster, reader, close } = this.#options;
    if (source.stopped === null) return;
    // `Ottla.close` does not close a stopped consumer, because the client keeps no reference to it. So if the client has been closed
    // meanwhile, the consumer closes itself now.
    if (cluster.closing.aborted) void close();
    // A periodic job may use the same consumer each time. So after a pause of `rebalanceTimeoutMs`, the consumer joins its group again to
    // read the new records, unless it has reached `count`.
    else if (this.#hasBeenIdle && !reader.hasReachedCount) void this.restart();
  }

  /** Called when there may be more to read: at a seek, and when a loop or run begins while the source runs. */
  onUnfinished(): void {
    this.#hasFinishedReading = false;
  }

  /** Called when a loop or run has ended. */
  async afterReading(): Promise<void> {
    const { source, cluster, reader, autoCommit, isClosed } = this.#options;
    if (isClosed() || reader.isActive || !source.hasStarted || source.stopped !== null) return;
    this.#hasFinishedReading = reader.hasReachedCount || source.isAtEnd;
    if (!this.#hasFinishedReading) return;
    this.#finishedMs = cluster.host.clock.monotonicMs();
    if (autoCommit === null || (await autoCommit.commitAtEnd())) await this.stopIfFinished();
  }

  /** Runs a commit that the application has asked for. Then stops the source, if the consumer has finished and needs no further commit. */
  async stopAfter(commit: () => Promise<void>): Promise<void> {
    this.#commitsInProgress++;
    try {
      await commit();
    } finally {
      this.#commitsInProgress--;
    }
    const left = this.stopIfFinished();
    if (left !== null) await this.#options.rebalanceScope.waitUnlessAwaitedByCallback(left);
  }

  /** Stops the source if the consumer has finished reading and no commit is due.
   * @returns null if it does not stop; else a promise that resolves once it has left its group, and never rejects */
  stopIfFinished(): Promise<void> | null {
    const { source, autoCommit, isClosed, onStopped } = this.#options;
    if (!this.#hasFinishedReading || this.#commitsInProgress > 0 || isClosed() || source.stopped !== null) return null;
    // A group member stays until every delivered record is committed, or the next owner of its partitions would process those records
    // again. A consumer with `assign` and without `autoCommit` need not wait, because it can still commit after it has stopped.
    const waitsForCommit = autoCommit !== null || source.group !== null;
    if (waitsForCommit && source.partitions.all.some(({ offsets }) => hasUncommitted(offsets))) return null;
    autoCommit?.stop();
    return source.stop().then(() => {
      if (source.stopped !== null && !isClosed()) onStopped();
    });
  }

  /** Starts a stopped source again. In `onRevoked` it does nothing, because the consumer still has its partitions there. */
  async restart(): Promise<void> {
    const { source, reader, rebalanceScope, isClosed, close, tryRestart, onRestarted } = this.#options;
    if (source.stopped?.hasLeft === false) await rebalanceScope.waitUnlessAwaitedByCallback(source.stopped.left);
    if (source.stopped?.hasLeft !== true || isClosed()) return;
    if (!tryRestart()) return await close();
    source.restart({ keepsOffsets: !this.#hasBeenIdle });
    source.group?.setReaderActive(reader.isActive);
    onRestarted();
  }

  /**
   * Whether the consumer is a group consumer that finished reading at least `rebalanceTimeoutMs` ago. Any member that the application does
   * not read from for that long loses its partitions and their end offsets, so a stopped consumer does not keep them either.
   */
  get #hasBeenIdle(): boolean {
    const { cluster, settings } = this.#options;
    return settings.membership !== null && cluster.host.clock.monotonicMs() - this.#finishedMs >= settings.membership.rebalanceTimeoutMs;
  }
}
