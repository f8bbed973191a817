import { messageOf, ObjectStoreError } from "@ottla/host";
import type { Change } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { pointKey } from "@ottla/remote";
import { BackgroundJob } from "./background-job.ts";
import { Checker } from "./checker.ts";
import { Collector } from "./collector.ts";
import { backupOf } from "./commit.ts";
import { problem, StoreConflictError } from "./problems.ts";
import type { StoreClaim, StoreClaimOptions } from "./store-claim.ts";

export interface UpkeepOptions extends StoreClaimOptions {
  readonly claim: StoreClaim;
  onClaimLost(): void;
  /** Called when the next restore point should not wait for its interval. */
  onPointNeeded(): void;
}

/**
 * The background work on a store that this cluster owns: watching for copies of the cluster, checking the objects, and deleting expired
 * objects. Restore points are made without waiting for this work.
 */
export class Upkeep {
  readonly #options: UpkeepOptions;
  readonly #checker: Checker;
  readonly #collector: Collector;
  /**
   * The job that looks in the store for other copies of this cluster, and for the newest restore point. It is a separate job, so that a
   * long check or collection cannot delay it: a copy that has become the store's owner starts deleting objects unless this cluster
   * announces itself soon (see {@link StoreClaim}).
   */
  readonly #watch = new BackgroundJob();
  /** The check and the collection never run together, because the check would report the objects that the collection deletes as missing. */
  readonly #check = new BackgroundJob();
  readonly #collection = new BackgroundJob();
  #watchDueMs = 0;
  #watchFailure: string | null = null;
  /**
   * The number of the newest barrier at the time of the last repair. Restore points up to that number may still be damaged. Null once a
   * later barrier is completed.
   */
  #repairedAt: number | null = null;
  /**
   * The number of the newest barrier (an attempt to make a restore point) when the last check that an operator requested ended. That check
   * downloads only what each partition's current manifest lists, so restore points up to this barrier may need objects that it has not
   * read. Null once a later barrier is completed.
   */
  #verifiedAt: number | null = null;

  constructor(options: UpkeepOptions) {
    this.#options = options;
    this.#checker = new Checker({ ...options, onPointNeeded: () => this.#onRepaired(), onVerified: () => this.#onVerified() });
    this.#collector = new Collector({ ...options, retentionMs: options.config.remoteBackupRetentionMs });
  }

  get checkTimes(): Checker["times"] {
    return this.#checker.times;
  }

  get isWorking(): boolean {
    return this.#checker.isWorking || this.#repairedAt !== null || this.#verifiedAt !== null;
  }

  /** Why the newest restore point cannot be restored whole. */
  problems(): pb.BackupProblem[] {
    const problems = this.#checker.problems();
    if (problems.length > 0 || this.#repairedAt === null) return problems;
    return [problem("Objects were missing, and have been replaced; the next restore point is intact again")];
  }

  warnings(): string[] {
    const failure = this.#checker.warning ?? this.#watchFailure;
    return failure === null ? [] : [failure];
  }

  requestRepair(): void {
    this.#checker.request(true);
  }

  onAcquired(needsCheck: boolean): void {
    const { host, claim } = this.#options;
    this.#watchDueMs = host.clock.monotonicMs() + claim.watchMs;
    this.#watchFailure = null;
    if (needsCheck) this.#checker.request(false);
  }

  onCommitted(changes: readonly Change[]): void {
    if (!changes.some(isRepair)) return;
    this.#checker.onRepaired();
    this.#onRepaired();
  }

  onBarrierCompleted(backup: pb.BackupRecord): void {
    if (backup.barrier > (this.#repairedAt ?? 0)) this.#repairedAt = null;
    if (backup.barrier > (this.#verifiedAt ?? 0)) this.#verifiedAt = null;
    // Writing a restore point begins with a look at the store. An idle cluster writes none, and must still notice that its backup is gone.
    if (backup.point < backup.barrier) this.#probe(backup);
    if (this.#check.isRunning || !this.#collector.isDue(backup)) return;
    this.#collection.start(
      (signal) => this.#collector.run(backup, signal),
      (error) => this.#collector.onFailed(error),
    );
  }

  /** Call this only while the store is acquired. */
  tick(nowMs: number): void {
    if (nowMs >= this.#watchDueMs)
      this.#watch.start(
        () => this.#look(nowMs),
        (error) => this.#onWatchFailed(error),
      );
    if (this.#collection.isRunning || this.#check.isRunning || !this.#checker.isDue(nowMs)) return;
    this.#check.start(
      (signal) => this.#checker.run(signal),
      (error) => this.#checker.onFailed(error),
    );
  }

  stop(): void {
    this.#check.stop();
    this.#collection.stop();
  }

  /** Reads one byte of the newest restore point, and lists the store only if something is wrong, because a listing costs far more. */
  #probe({ point, pointMs }: pb.BackupRecord): void {
    const { store, claim, signal } = this.#options;
    const lookNow = (): void => void (this.#watchDueMs = 0);
    // A problem that a listing of the store has found can only be cleared by another listing.
    if (this.#watchFailure !== null || claim.lacksNewestPoint) return lookNow();
    const key = pointKey({ barrier: point, timeMs: pointMs });
    this.#watch.start(async () => void (await store.get(key, { position: 0, length: 1 }, signal)), lookNow);
  }

  async #look(nowMs: number): Promise<void> {
    const { claim, signal } = this.#options;
    this.#watchDueMs = nowMs + claim.watchMs;
    const isHeld = await claim.check();
    this.#watchFailure = null;
    if (!isHeld && !signal.aborted) this.#options.onClaimLost();
    else if (!claim.mayDelete) this.#collection.stop();
  }

  #onWatchFailed(error: unknown): void {
    // A store that is gone or rejects requests does not recover by itself. Acquiring it fails, which the status lists as a problem.
    const isLasting = error instanceof ObjectStoreError && (error.isStoreGone || error.kind === "refused");
    if (isLasting || error instanceof StoreConflictError) return this.#options.onClaimLost();
    this.#watchFailure = `Cannot look at the object store, and will retry: ${messageOf(error)}`;
  }

  #onVerified(): void {
    this.#verifiedAt = backupOf(this.#options.replica.state).barrier;
    this.#options.onPointNeeded();
  }

  #onRepaired(): void {
    this.#repairedAt = backupOf(this.#options.replica.state).barrier;
    this.#options.onPointNeeded();
  }
}

/** Whether the change shows that a leader has uploaded damaged objects again, or has replaced a lost manifest by an earlier manifest. */
function isRepair({ before, after }: Change): boolean {
  if (before?.case === "backup" && after?.case === "backup")
    return before.value.storeId === after.value.storeId && before.value.minFloor !== after.value.minFloor;
  if (before?.case !== "remoteLog" || after?.case !== "remoteLog") return false;
  return (before.value.damage?.suspect.length ?? 0) > 0 && after.value.upload?.version !== before.value.upload?.version;
}
