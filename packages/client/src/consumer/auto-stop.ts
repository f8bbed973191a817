import type { CallbackScope } from "../callback-scope.ts";
import type { Cluster } from "../connection/cluster.ts";
import type { AutoCommit } from "./auto-commit.ts";
import type { Reader } from "./reader.ts";
import type { RestartableSource } from "./restartable-source.ts";
import type { ConsumerSettings } from "./settings.ts";

export interface AutoStopOptions {
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  readonly source: RestartableSource;
  readonly reader: Pick<Reader<unknown>, "isActive" | "hasReachedCount">;
  /** null without the option `autoCommit`. */
  readonly autoCommit: AutoCommit | null;
  /** `onAssigned`, `onRevoked` and `onLost`. */
  readonly rebalanceScope: CallbackScope;
  readonly isClosed: () => boolean;
  readonly close: () => Promise<void>;
  /** Called once the source has stopped and the consumer has left its group. */
  readonly onStopped: () => void;
  /** Called before a restart. If it returns false, the consumer is closed instead. */
  readonly tryRestart: () => boolean;
  readonly onRestarted: () => void;
}

/**
 * Stops the source of a consumer that has reached `until: "end"` or `count`, once its records are committed. Starts the source again when
 * the program goes on using the consumer (ADR 0030).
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

  /** Called before a loop or run begins. */
  beforeReading(): void {
    const { source, cluster, reader, close } = this.#options;
    if (source.stopped === null) return;
    // The client has forgotten this consumer, so it has not closed it.
    if (cluster.closing.aborted) void close();
    // A timer job may use one consumer for all its runs.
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

  /** Runs a commit of the program, which may be the last one that the source was waiting for. */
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
    // A member that left now would hand over records that the program is about to commit. With `assign`, it can commit at any time.
    const waitsForCommit = autoCommit !== null || source.group !== null;
    if (waitsForCommit && source.partitions.all.some(({ lastDelivered, committed }) => lastDelivered >= Math.max(0, committed)))
      return null;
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

  /** A member without a reader for `rebalanceTimeoutMs` loses its partitions and their end offsets, whether it has finished or not. */
  get #hasBeenIdle(): boolean {
    const { cluster, settings } = this.#options;
    return settings.membership !== null && cluster.host.clock.monotonicMs() - this.#finishedMs >= settings.membership.rebalanceTimeoutMs;
  }
}
