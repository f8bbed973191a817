import { type Host, type Logger, messageOf, type ObjectStore } from "@ottla/host";
import { assert, type pb } from "@ottla/protocol";
import { collect, type Expiry, findFloor, lastExpired, listPoints, removePointsBefore } from "@ottla/remote";
import type { NodeConfig } from "@ottla/settings";
import type { Replica } from "../replica.ts";
import { changeBackup, commit } from "./commit.ts";
import type { StoreClaim } from "./store-claim.ts";

/**
 * A collection (one run of {@link Collector}) lists the whole store, so only this many run in one retention period. An object may therefore
 * outlive the retention by up to two intervals between collections.
 */
const COLLECTIONS_PER_RETENTION = 7;
const MAX_RETRY_MS = 600_000;
/** If the pause between two barriers is longer than the retention divided by this number, the clock may have jumped. */
const PAUSES_PER_RETENTION = 4;

export interface CollectorOptions {
  readonly host: Host;
  readonly logger: Logger;
  readonly store: ObjectStore;
  readonly replica: Replica;
  readonly retentionMs: number;
  readonly claim: Pick<StoreClaim, "mayDelete" | "renew">;
}

/**
 * Returns the barrier number that the cluster must reach before any restore point may expire. This guards against a clock that jumps ahead,
 * which would make all points seem expired. A store on the node's own machine shares the node's clock, so a jump looks the same as a long
 * pause of the backup. In both cases, expiry waits for as many barriers as would have fitted into the pause, but for no more than fit into
 * the retention time (B17).
 */
export function keepUntilBarrier(
  { barrier, completeToMs, keepUntilBarrier: before }: pb.BackupRecord,
  nowMs: number,
  config: NodeConfig,
): number {
  const { remoteBackupIntervalMs: intervalMs, remoteBackupRetentionMs: retentionMs } = config;
  const after = (ms: number): number => barrier + 1 + Math.ceil(ms / intervalMs);
  const pauseMs = completeToMs === 0 ? 0 : nowMs - completeToMs - intervalMs;
  return Math.min(Math.max(before, pauseMs > retentionMs / PAUSES_PER_RETENTION ? after(pauseMs) : 0), after(retentionMs));
}

/**
 * Deletes expired restore points and their objects. One run is called a collection, and the oldest point that it keeps is called the floor
 * (see collect.ts in @ottla/remote). The objects are deleted one collection later than their points, so that a restore that has just chosen
 * the oldest point can finish.
 */
export class Collector {
  readonly #options: CollectorOptions;
  #retryAtMs = 0;

  constructor(options: CollectorOptions) {
    this.#options = options;
  }

  /**
   * Whether it is time to delete expired restore points. Call this right after a successful attempt to make a restore point, because the
   * record's `completeToMs`, the time of that attempt, serves as the current time.
   * @param backup the backup's state, as committed in the controllers' log
   */
  isDue({ collectedMs, completeToMs }: pb.BackupRecord): boolean {
    const { host, claim } = this.#options;
    // The absolute difference counts, because the wall clock may have been set back.
    return claim.mayDelete && host.clock.monotonicMs() >= this.#retryAtMs && Math.abs(completeToMs - collectedMs) >= this.#everyMs;
  }

  onFailed(error: unknown): void {
    const { host, logger, store } = this.#options;
    this.#retryAtMs = host.clock.monotonicMs() + Math.min(this.#everyMs, MAX_RETRY_MS);
    logger.warn({ error }, `Cannot delete expired restore points in ${store.url}, and will retry: ${messageOf(error)}`);
  }

  async run(backup: pb.BackupRecord, signal: AbortSignal): Promise<void> {
    const { host, store, claim, retentionMs } = this.#options;
    const { floor, collectedFloor, minFloor, storeId, completeToMs: nowMs } = backup;
    const expiry: Expiry = { committedPoint: backup.point, nowMs, storeNowMs: undefined, retentionMs };
    // No point expires while a remote log is damaged, because an earlier point may be needed to replace a lost manifest.
    const isDamaged = [...this.#options.replica.state.remoteLogs.all()].some(({ damage }) => damage !== undefined);
    const points = isDamaged || floor === backup.point || backup.barrier < backup.keepUntilBarrier ? [] : await listPoints(store, signal);
    const mayRise = (points[lastExpired(points, expiry)]?.barrier ?? 0) >= Math.max(floor + 1, minFloor);
    if (!mayRise && collectedFloor === floor) return void (await this.#change(signal, () => ({ collectedMs: nowMs })));

    const storeNowMs = await claim.renew();
    if (!claim.mayDelete) return;
    if (collectedFloor < floor) await this.#collectObjects(backup, signal);
    const next = mayRise ? await findFloor({ store, codecs: host.codecs, storeId }, points, { ...expiry, storeNowMs }, signal) : undefined;
    const after = await this.#change(signal, (present) => {
      // `minFloor` is the lowest number that the next floor may have. A repair or a take-over may have raised it during this collection, so
      // `next` is compared with the present record and not with `backup`.
      const rises = next !== undefined && next.barrier > present.floor && next.barrier >= present.minFloor;
      return { collectedMs: nowMs, ...(rises && { floor: next.barrier, oldestPointMs: next.timeMs }) };
    });
    assert(
      after.floor <= after.point || after.storeId !== storeId,
      `the floor ${after.floor} is after the newest point ${after.point} (B10)`,
    );
    if (after.floor <= floor) return;
    const { deleted, deletedBytes } = await removePointsBefore(store, after.floor, signal);
    if (deleted === 0) return;
    await this.#change(signal, ({ storedBytes }) => ({ storedBytes: Math.max(storedBytes - deletedBytes, 0) }));
    this.#options.logger.info({ deletedPoints: deleted }, `Deleted expired restore points in ${store.url}`);
  }

  get #everyMs(): number {
    return this.#options.retentionMs / COLLECTIONS_PER_RETENTION;
  }

  async #collectObjects(backup: pb.BackupRecord, signal: AbortSignal): Promise<void> {
    const { host, logger, store } = this.#options;
    const { floor, storeId } = backup;
    // The last collection may have been interrupted before it deleted the expired points. Those points are deleted before the objects, so
    // that the store never has a point whose objects are gone.
    const points = await removePointsBefore(store, floor, signal);
    const objects = await collect({ store, codecs: host.codecs, storeId }, floor, signal);
    await this.#change(signal, ({ storedBytes }) => ({
      collectedFloor: floor,
      storedBytes: objects === null ? storedBytes : points.keptBytes + objects.keptBytes + Math.max(storedBytes - backup.storedBytes, 0),
    }));
    if (objects === null)
      logger.warn(
        {},
        `Restore point ${floor} in ${store.url} is damaged, so the controller cannot tell which objects it needs. No unneeded objects are deleted, and the store grows, until that restore point has expired`,
      );
    else if (objects.deleted > 0)
      logger.info({ deletedObjects: objects.deleted, deletedBytes: objects.deletedBytes }, `Deleted unneeded objects in ${store.url}`);
  }

  #change(signal: AbortSignal, change: (before: pb.BackupRecord) => Partial<pb.BackupRecord>): Promise<pb.BackupRecord> {
    return commit(this.#options.replica.proposer, signal, (entry) => changeBackup(entry, change));
  }
}
