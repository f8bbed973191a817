import { type Host, type Logger, messageOf, type ObjectStore } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { collect, listPoints } from "@ottla/remote";
import type { Replica } from "../replica.ts";
import { changeBackup, commit } from "./commit.ts";

/** A collection lists the whole store, so there are few of them. Objects stay up to this fraction of the retention longer. */
const COLLECTIONS_PER_RETENTION = 7;
const MAX_RETRY_MS = 600_000;

export interface CollectorOptions {
  readonly host: Host;
  readonly logger: Logger;
  readonly store: ObjectStore;
  readonly replica: Replica;
  readonly retentionMs: number;
  /** Whether the store is still this cluster's alone. */
  checkClaim(): Promise<boolean>;
}

/** Deletes expired restore points and their objects, in the background. */
export class Collector {
  readonly #options: CollectorOptions;
  #running: AbortController | null = null;
  #retryAtMs = 0;

  constructor(options: CollectorOptions) {
    this.#options = options;
  }

  /** @param backup must be committed */
  startIfDue(backup: pb.BackupRecord): void {
    const { host, logger, store, retentionMs } = this.#options;
    const everyMs = retentionMs / COLLECTIONS_PER_RETENTION;
    // The wall clock may have been set back.
    const isDue = backup.collectedMs === 0 || Math.abs(host.clock.wallMs() - backup.collectedMs) >= everyMs;
    if (!isDue || this.#running !== null || host.clock.monotonicMs() < this.#retryAtMs) return;
    const running = new AbortController();
    this.#running = running;
    void this.#collect(backup, running.signal)
      .catch((error: unknown) => {
        if (running.signal.aborted) return;
        this.#retryAtMs = host.clock.monotonicMs() + Math.min(everyMs, MAX_RETRY_MS);
        logger.warn({ error }, `Cannot delete expired restore points in ${store.url}, and will retry: ${messageOf(error)}`);
      })
      .finally(() => (this.#running = null));
  }

  stop(): void {
    this.#running?.abort(new DOMException("The collection was stopped", "AbortError"));
  }

  async #collect(backup: pb.BackupRecord, signal: AbortSignal): Promise<void> {
    const { host, logger, store, replica, retentionMs } = this.#options;
    const nowMs = host.clock.wallMs();
    if (backup.collectedMs !== 0 && !(await this.#hasExpiredPoint(backup, nowMs - retentionMs, signal)))
      return void (await commit(replica.proposer, signal, (entry) => changeBackup(entry, () => ({ collectedMs: nowMs }))));
    if (!(await this.#options.checkClaim())) return;
    const result = await collect({ store, codecs: host.codecs, committedPoint: backup.point, nowMs, retentionMs }, signal);
    await commit(replica.proposer, signal, (entry) =>
      changeBackup(entry, ({ storedBytes }) => ({
        collectedMs: nowMs,
        oldestPointMs: result.oldestPointMs,
        storedBytes: result.storedBytes + storedBytes - backup.storedBytes,
      })),
    );
    const { deletedPoints, deletedObjects, deletedBytes } = result;
    if (deletedPoints + deletedObjects > 0)
      logger.info({ deletedPoints, deletedObjects, deletedBytes }, `Deleted expired restore points and unneeded objects in ${store.url}`);
  }

  /** A point expires once its successor is older than the retention. */
  async #hasExpiredPoint({ oldestPointMs, pointMs }: pb.BackupRecord, keepFromMs: number, signal: AbortSignal): Promise<boolean> {
    if (oldestPointMs === pointMs || oldestPointMs > keepFromMs) return false;
    const [oldest, next] = await listPoints(this.#options.store, signal);
    // If the oldest point is gone, a collection was interrupted.
    return oldest?.timeMs !== oldestPointMs || (next !== undefined && next.timeMs <= keepFromMs);
  }
}
