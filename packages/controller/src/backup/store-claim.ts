import { type Host, Limiter, type Logger, type ObjectStore } from "@ottla/host";
import { assert, pb, uuidFromBytes } from "@ottla/protocol";
import { BackupError, listOwnership, listPoints, type Ownership, placeOf, writeOwner, writeRival } from "@ottla/remote";
import type { NodeConfig } from "@ottla/settings";
import { writeEvent } from "../cluster/events.ts";
import type { Replica } from "../replica.ts";
import { backupOf, changeBackup, commit } from "./commit.ts";
import { ForeignRecords } from "./foreign-records.ts";
import { StoreConflictError, USE_NEW_PREFIX } from "./problems.ts";
import { StoreAdoption } from "./store-adoption.ts";
import { type Survey, survey } from "./store-survey.ts";

const MAX_WATCH_MS = 600_000;
const WATCHES_PER_RETENTION = 4;
/**
 * A new active controller waits this many watch periods ({@link StoreClaim.watchMs}) before it deletes anything. Another copy of the
 * cluster, such as a clone of its disks, may use the same store. Within this time, that copy sees that the store has a new owner, and
 * announces itself by writing a rival object, which stops the owner from deleting (ADR 0026).
 */
const WATCHES_BEFORE_DELETING = 3;
/** The ids of this many owner objects are remembered, because an object whose write seemed to fail may still appear. */
const REMEMBERED_OWNERS = 16;
const MAX_CLOCK_DIFFERENCE_MS = 300_000;

/** An operator's decision that this cluster keeps the store although a copy of it has written there; null if there is no such decision. */
export type TakeOver = "takeOver" | "takeOverWithLoss" | null;

/** What the parts of the active controller's backup work with. */
export interface BackupComponents {
  readonly host: Host;
  readonly logger: Logger;
  readonly config: NodeConfig;
  readonly store: ObjectStore;
  readonly replica: Replica;
}

export interface StoreClaimOptions extends BackupComponents {
  /** Aborts when the leadership ends. */
  readonly signal: AbortSignal;
}

/**
 * Makes sure that no other cluster, and no copy of this cluster, writes or deletes in the object store (B14). An instance lasts as long as
 * this controller is the active one. It uses three kinds of empty objects (see claims.ts in @ottla/remote):
 * - A claim says which cluster uses the store.
 * - An owner object says which copy of that cluster uses the store. Each active controller writes a new owner object.
 * - A rival object is written by a copy that has found another owner. It tells the owner to delete nothing.
 */
export class StoreClaim {
  /** The watch period: how often the controller looks for the owner and rival objects of other copies, even if the cluster is idle. */
  readonly watchMs: number;
  readonly #options: StoreClaimOptions;
  readonly #place: number;
  readonly #adoption: StoreAdoption;
  readonly #foreignRecords: ForeignRecords;
  /**
   * Operations run one at a time. Each operation compares a listing of the store with the controllers' state, and would draw a wrong
   * conclusion if another operation changed the store or the state meanwhile.
   */
  readonly #oneAtATime = new Limiter(1);
  /**
   * The highest barrier for which this cluster may have written a restore point, counting writes that seemed to fail. A point with a higher
   * number comes from another cluster or copy.
   */
  #ownPointsTo: number;
  /** The monotonic time from which deleting is allowed; null until this controller has written its owner object. */
  #deletesFromMs: number | null = null;
  #hasRival = false;
  /**
   * Set when a listing of the store lacks this cluster's newest restore point; `barrier` is the number of that point. The store may have
   * been rolled back to a snapshot and lack other objects too, so `acquire` asks for a check of the store, and then sets `isReported`.
   */
  #missingPoint = { barrier: 0, isReported: true };
  /** The number of the cluster's newest restore point at the last listing, if that listing lacked it. */
  #unlistedPoint: number | null = null;
  /** The store's clock minus the monotonic clock; null if the store's clock agreed with the wall clock. */
  #storeClockOffsetMs: number | null = null;

  constructor(options: StoreClaimOptions) {
    const { config, replica } = options;
    this.watchMs = Math.min(MAX_WATCH_MS, Math.ceil(config.remoteBackupRetentionMs / WATCHES_PER_RETENTION));
    this.#options = options;
    this.#place = placeOf(config.remoteStorageUrl);
    this.#adoption = new StoreAdoption(options);
    this.#foreignRecords = new ForeignRecords(options.store, options.host.codecs);
    this.#ownPointsTo = replica.state.backup?.barrier ?? 0;
  }

  get mayDelete(): boolean {
    return !this.#hasRival && this.#options.host.clock.monotonicMs() >= (this.#deletesFromMs ?? Infinity);
  }

  /** Whether remote.storage.url has changed, and the store has not been accepted yet. */
  get isAtNewPlace(): boolean {
    return (this.#options.replica.state.backup?.ownership?.place ?? this.#place) !== this.#place;
  }

  /** Whether the store lacks the newest restore point that the controllers' state names. */
  get lacksNewestPoint(): boolean {
    return this.#unlistedPoint === this.#options.replica.state.backup?.point;
  }

  warnings(): string[] {
    const { host, store } = this.#options;
    const warnings = this.#hasRival ? [rivalWarning(store.url)] : [];
    const differenceMs = this.#storeClockOffsetMs === null ? 0 : host.clock.wallMs() - host.clock.monotonicMs() - this.#storeClockOffsetMs;
    if (Math.abs(differenceMs) > MAX_CLOCK_DIFFERENCE_MS)
      warnings.push(
        `The clock of the active controller is ${Math.round(Math.abs(differenceMs) / 60_000)} minutes ${differenceMs > 0 ? "ahead of" : "behind"} that of ${store.url}, so the times of new restore points may be wrong; set the clocks right`,
      );
    return warnings;
  }

  beforeWritingPoint(barrier: number): void {
    this.#ownPointsTo = barrier;
  }

  /**
   * Checks that this cluster still owns the store, and that the store has the newest restore point.
   * @returns false if the store must be acquired again
   * @throws StoreConflictError, ObjectStoreError
   */
  check(): Promise<boolean> {
    return this.#oneAtATime.run(async () => {
      const { listed, found } = await this.#look();
      if (found.store !== "same" || found.hasForeignOwner || (await this.#hasLaterPoints())) return false;
      if (!this.#missingPoint.isReported) return false;
      return this.#deletesFromMs !== null && this.#ownOwnerIn(listed) !== undefined;
    });
  }

  /**
   * Claims the store, unless this cluster has already done so.
   * @returns whether the store needs a check, because it is a different store than before, was taken over, or has lost objects
   * @throws StoreConflictError, ObjectStoreError
   */
  acquire(takeOver: TakeOver): Promise<boolean> {
    return this.#oneAtATime.run(async () => {
      const { replica, signal } = this.#options;
      let { listed, found } = await this.#look();
      if (listed.claims.length === 0) await this.#adoption.rejectBackupOfOther();
      const isForeign = found.hasForeignOwner || (await this.#hasLaterPoints());
      const takesOver = takeOver !== null;
      if (isForeign && found.store !== "copy" && takeOver !== "takeOverWithLoss") {
        const foreign = await this.#foreignRecords.describe(replica.state, signal);
        if (!takesOver || foreign !== null) throw await this.#giveWay(listed, foreign);
      }
      const leftOut = isForeign && found.store === "copy" ? await this.#foreignRecords.describe(replica.state, signal) : null;
      const hasLostOwner = this.#deletesFromMs !== null && this.#ownOwnerIn(listed) === undefined;
      const adopts = takesOver || found.store !== "same";
      if (adopts) {
        this.#deletesFromMs = null;
        const own = { place: this.#place, watchMs: this.watchMs };
        this.#ownPointsTo = await this.#adoption.adopt({ listed, found, ...own, takesOver, isForeign });
        if (leftOut !== null) await this.#warnOfLaterCopy(leftOut);
        ({ listed, found } = await this.#look());
      }
      if (this.#deletesFromMs === null || this.#ownOwnerIn(listed) === undefined) await this.#writeOwner(listed, found);
      if (backupOf(replica.state).suspended)
        await commit(replica.proposer, signal, (entry) => changeBackup(entry, () => ({ suspended: false })));
      const hasLostPoint = !this.#missingPoint.isReported;
      this.#missingPoint.isReported = true;
      return adopts || hasLostOwner || hasLostPoint;
    });
  }

  /**
   * Writes a new owner object, and checks that no copy of the cluster has written one.
   * @returns the time by the store's clock, if it has one
   * @throws BackupError if the store must be acquired again; ObjectStoreError
   */
  renew(): Promise<number | undefined> {
    return this.#oneAtATime.run(async () => {
      const { listed, found } = await this.#look();
      if (await this.#hasLaterPoints()) throw this.#noLongerOwned();
      return await this.#writeOwner(listed, found);
    });
  }

  async #writeOwner(before: Ownership, found: Survey): Promise<number | undefined> {
    const { host, store, replica, signal } = this.#options;
    const { clock } = host;
    if (found.store !== "same" || found.hasForeignOwner) throw this.#noLongerOwned();
    const takenOverAt = replica.state.backup?.ownership?.takenOverAt ?? 0;
    const owner = { number: found.lastNumber + 1, id: uuidFromBytes(host.random.uuid()), place: this.#place, takenOverAt };
    // The id is committed before the owner object is written, so that no controller of this cluster mistakes the object for another copy's.
    const { ownership } = await commit(replica.proposer, signal, (entry) =>
      changeBackup(entry, ({ storeId, ownership: known }) => {
        const claimMs = before.claims.find((claim) => claim.storeId === storeId)?.modifiedMs ?? 0;
        const former = known ?? pb.StoreOwnership.create({ place: this.#place, claimMs });
        const ids = former.ids.filter(
          (id, at) => at > former.ids.length - REMEMBERED_OWNERS || before.owners.some((each) => each.id === id),
        );
        const watchMs = this.mayDelete ? this.watchMs : Math.max(former.watchMs, this.watchMs);
        return { ownership: { ...former, number: owner.number, ids: [...ids, owner.id], watchMs } };
      }),
    );
    assert(ownership !== undefined, "an owner object was committed without its record (B14)");
    await writeOwner(store, owner, signal);
    const after = await this.#look();
    const written = this.#ownOwnerIn(after.listed);
    if (written === undefined || after.found.hasForeignOwner) throw this.#noLongerOwned();
    this.#deletesFromMs ??= clock.monotonicMs() + WATCHES_BEFORE_DELETING * ownership.watchMs;
    const { modifiedMs } = written;
    const differs = modifiedMs !== undefined && Math.abs(modifiedMs - clock.wallMs()) > MAX_CLOCK_DIFFERENCE_MS;
    this.#storeClockOffsetMs = differs ? modifiedMs - clock.monotonicMs() : null;
    // The old owner objects are removed in the background. A failure is ignored, so that the backup also works with credentials that may
    // not delete. The collector reports that missing permission when it tries to delete expired restore points.
    const replaced = before.owners.map(({ key }) => key);
    if (replaced.length > 0) void store.remove(replaced, signal).catch(() => {});
    return modifiedMs;
  }

  /**
   * Leaves the store to the copy of the cluster that owns it, and writes a rival object, which tells that copy to delete nothing.
   * @param foreign describes the records that only that copy has uploaded
   */
  async #giveWay({ owners, rivals }: Ownership, foreign: string | null): Promise<StoreConflictError> {
    const { store, replica, signal } = this.#options;
    const { backup } = replica.state;
    // A take-over overrules the existing rival objects. If this copy still runs afterwards, it writes a new rival object with a number that
    // is high enough to count, because the operator may have run the take-over on the wrong cluster.
    const ownNumber = Math.max(backup?.ownership?.number ?? 0, ...owners.map(({ takenOverAt }) => takenOverAt));
    const rival = { number: ownNumber, id: backup?.ownership?.ids.at(-1) ?? "0".repeat(32) };
    if (backup !== null && !rivals.some(({ number, id }) => number === rival.number && id === rival.id)) {
      // The commit comes first. A controller that is no longer the active one mistakes its successor for a copy, but it cannot commit, and
      // so writes no rival object.
      await commit(replica.proposer, signal, (entry) => changeBackup(entry, () => ({ suspended: true })));
      // A failure is ignored, because this copy may have read-only credentials. The next attempt tries again.
      await writeRival(store, rival, signal).catch(() => {});
    }
    const loss =
      foreign === null
        ? ""
        : ` --accept-loss. That discards ${foreign}; to keep those records, first run ottla restore into an empty directory`;
    return new StoreConflictError(
      `Cannot back up to ${store.url}: another copy of this cluster has written there, so one of the two clusters is an old copy or a clone. Until you decide, this cluster is not backed up, and deletes nothing in the store. If this cluster is the copy, ${USE_NEW_PREFIX}; if it has tiered topics, also copy the objects to the new prefix. If this cluster is the one to keep, stop the other cluster and run ottla backup take-over${loss}`,
    );
  }

  /**
   * Warns that the copied store has records that this cluster lacks. It is not an error, because we cannot tell a staging copy, where that
   * is normal, from a production cluster that was moved with an outdated data directory.
   */
  async #warnOfLaterCopy(leftOut: string): Promise<void> {
    const { logger, store, replica, signal } = this.#options;
    const text = `The object store ${store.url} and this cluster's data directories were copied from different states of the original cluster, so this cluster continues without ${leftOut}. That is normal for a staging copy. If you need those records, keep the original store, and run ottla restore from that store into an empty directory`;
    logger.warn({}, text);
    await commit(replica.proposer, signal, (entry) => writeEvent(entry, "backup", {}, text));
  }

  /**
   * Lists the claims, owner objects and rival objects. The store can have several claims of this cluster, if a previous active controller
   * was writing a claim when it lost the leadership.
   */
  async #look(): Promise<{ readonly listed: Ownership; readonly found: Survey }> {
    const { logger, store, replica, signal } = this.#options;
    const listed = await listOwnership(store, signal);
    this.#adoption.rejectClaimOfOther(listed);
    const found = survey(listed, replica.state.backup, this.#place);
    const hasRival = found.hasRival && found.store === "same" && !found.hasForeignOwner;
    const isNews = hasRival && !this.#hasRival;
    this.#hasRival = hasRival;
    if (isNews) {
      await commit(replica.proposer, signal, (entry) => writeEvent(entry, "backup", {}, rivalWarning(store.url)));
      logger.error({}, rivalWarning(store.url));
    }
    return { listed, found };
  }

  #ownOwnerIn({ owners }: Ownership): Ownership["owners"][number] | undefined {
    const id = this.#options.replica.state.backup?.ownership?.ids.at(-1);
    return owners.find((owner) => owner.id === id);
  }

  async #hasLaterPoints(): Promise<boolean> {
    const { store, replica, signal } = this.#options;
    const point = replica.state.backup?.point ?? 0;
    const listed = await listPoints(store, signal, point === 0 ? this.#ownPointsTo : point - 1);
    this.#unlistedPoint = point === 0 || listed[0]?.barrier === point ? null : point;
    if (point > this.#missingPoint.barrier && this.#unlistedPoint !== null) this.#missingPoint = { barrier: point, isReported: false };
    // `#ownPointsTo` is read after the listing, because this cluster may have written a point meanwhile.
    return listed.some(({ barrier }) => barrier > this.#ownPointsTo);
  }

  #noLongerOwned(): BackupError {
    return new BackupError(
      "INTERRUPTED",
      `The objects in ${this.#options.store.url} that mark this cluster as the store's owner have changed, and are being checked`,
    );
  }
}

function rivalWarning(url: string): string {
  return `A copy of this cluster was started with the same object store, ${url}, so this cluster deletes nothing in the store for now. Stop the copy or give it its own prefix in remote.storage.url, and then run ottla backup take-over on the cluster that is to keep the store`;
}
