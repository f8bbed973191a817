import { delay, doublingMs, messageOf, ObjectStoreError } from "@ottla/host";
import type { Change } from "@ottla/metadata";
import { assert, type pb, uuidFromBytes } from "@ottla/protocol";
import { writePoint } from "@ottla/remote";
import { writeEvent } from "../cluster/events.ts";
import { sameDigest } from "../state/digest.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { ActiveBackup, BackupAction, BackupStatus } from "./active-backup.ts";
import { Barrier } from "./barrier.ts";
import { keepUntilBarrier } from "./collector.ts";
import { backupOf, changeBackup, commit } from "./commit.ts";
import { factsForPoint, fingerprintOf, nextTurn } from "./point-content.ts";
import { BackupDelayedError, IncompleteStoreError, leaderlessPartitions, problem, StoreConflictError, summaryOf } from "./problems.ts";
import { type BackupComponents, StoreClaim, type TakeOver } from "./store-claim.ts";
import { UnsavedChanges } from "./unsaved-changes.ts";
import { Upkeep } from "./upkeep.ts";

// Where remote.backup.interval.ms is shorter than one of the next three times, the interval is used instead.
const FIRST_RETRY_MS = 1000;
const MAX_RETRY_MS = 15_000;
/** The status lists a routine delay ({@link BackupDelayedError}) as a problem only once the restore point is this late. */
const REPORT_DELAY_AFTER_MS = 10_000;
/**
 * A store that was rejected as incomplete is checked again and again. The pause after each check grows with the check's duration, so that
 * checking takes at most this fraction of the time.
 */
const REJECTED_STORE_SHARE = 1 / 20;
/** For this long after an operator's request, the status says that work is in progress even if the backup is still blocked. */
const REQUEST_PATIENCE_MS = 30_000;

export interface CoordinatorOptions extends BackupComponents {
  readonly counts: { points: number; failedAttempts: number };
}

/**
 * Makes a restore point in every interval in which the cluster has changed (B12; ADR 0026). Each attempt commits a barrier, waits for the
 * leaders' cuts, and then writes the point. {@link Barrier} explains both terms.
 */
export class Coordinator implements ActiveBackup {
  readonly #options: CoordinatorOptions;
  readonly #leadership = new AbortController();
  readonly #claim: StoreClaim;
  readonly #upkeep: Upkeep;
  readonly #unsaved: UnsavedChanges;
  /** Whether {@link StoreClaim} has confirmed that this cluster owns the store. It becomes false again after any trouble with the store. */
  #hasClaim = false;
  /** The barrier that is decided but not committed yet. */
  #proposed: { readonly index: number; readonly number: number; readonly timeMs: number } | null = null;
  /**
   * The {@link Barrier} of the present attempt to make a restore point. It is set when the entry that begins the attempt is committed in
   * the controllers' log. It becomes null again when the controllers have recorded that the attempt succeeded, or when the attempt fails.
   */
  #barrier: Barrier | null = null;
  /** When the first attempt at the present point began, by the monotonic clock; null between points. */
  #dueMs: number | null = null;
  /** Why the last attempt failed; null if it succeeded. */
  #failure: unknown = null;
  #conflict: StoreConflictError | null = null;
  #loggedAsStuck = false;
  /** Ends the pause before the next attempt. */
  #wake = new AbortController();
  /** An operator's request to acquire the store again. It is cleared after the attempt. */
  #reclaim: { readonly takeOver: TakeOver } | null = null;
  #requestedMs = -Infinity;

  constructor(options: CoordinatorOptions) {
    const { host, logger, config, store, replica } = options;
    this.#options = options;
    const common = { host, logger, config, store, replica, signal: this.#leadership.signal };
    this.#claim = new StoreClaim(common);
    this.#upkeep = new Upkeep({
      ...common,
      claim: this.#claim,
      onClaimLost: () => this.#reacquire(),
      onPointNeeded: () => this.#wake.abort(),
    });
    this.#unsaved = new UnsavedChanges(host.clock, replica.state.backup?.completeToMs || host.clock.wallMs());
    void this.#run();
  }

  status(): BackupStatus {
    const { host, store, replica } = this.#options;
    const problems = this.#problems();
    const { oldestMs } = this.#unsaved;
    const unsavedMs = oldestMs === null ? 0 : host.clock.wallMs() - oldestMs;
    // A broker that holds up the backup may also be unable to report that it has new records. So while there are problems, the lag is at
    // least the time by which the restore point is late.
    const lagMs = Math.max(unsavedMs, problems.length === 0 ? 0 : Math.round(this.#lateMs()));
    const mayProgress =
      problems.length === 0 || (this.#conflict === null && host.clock.monotonicMs() < this.#requestedMs + REQUEST_PATIENCE_MS);
    return {
      url: store.url,
      lagMs,
      lacksNewestPoint: this.#claim.lacksNewestPoint || (this.#failure instanceof ObjectStoreError && this.#failure.isStoreGone),
      problems: this.#withDamage(problems),
      warnings: [...this.#claim.warnings(), ...this.#upkeep.warnings()],
      ...this.#upkeep.checkTimes,
      isWorking:
        this.#reclaim !== null || (mayProgress && (this.#upkeep.isWorking || this.#failure !== null || replica.state.backup?.point === 0)),
    };
  }

  request(action: BackupAction): true {
    this.#requestedMs = this.#options.host.clock.monotonicMs();
    if (action === "repair") this.#upkeep.requestRepair();
    const takeOver = action === "takeOver" || action === "takeOverWithLoss" ? action : null;
    if (takeOver !== null || !this.#hasClaim) {
      this.#reclaim = { takeOver: takeOver ?? this.#reclaim?.takeOver ?? null };
      this.#reacquire();
    }
    return true;
  }

  missingInNewStore({ topicId, partition }: pb.RemoteLogRecord): readonly pb.OffsetRange[] {
    const missing = this.#conflict instanceof IncompleteStoreError ? this.#conflict.missing : [];
    return missing.find(({ log }) => log.partition === partition && uuidFromBytes(log.topicId) === uuidFromBytes(topicId))?.ranges ?? [];
  }

  onReport(nodeId: number, { barrier, report }: pb.ReportBackupCommand): void {
    if (report.case === "changed") this.#unsaved.onChangeAfter(barrier);
    else if (barrier === this.#barrier?.number) this.#barrier.onReport(nodeId, report);
  }

  whyRejectUpload(nodeId: number, generation: number, change: pb.RemoteLogChange): string | null {
    // During a conflict all uploads are rejected. Another cluster that uses the store would delete their objects, because none of its
    // restore points refers to them.
    if (this.#conflict !== null) return this.#conflict.message;
    if (this.#claim.isAtNewPlace) return "the new remote.storage.url of the active controller has not been checked yet";
    const barrier = this.#barrier;
    if (barrier === null || generation >= barrier.number || barrier.awaits(nodeId, change)) return null;
    return `its objects are older than barrier ${barrier.number} but not part of its restore point, so they would be collected`;
  }

  onCommitted(index: number, changes: readonly Change[]): void {
    this.#unsaved.onCommitted(changes);
    this.#barrier?.onChanges(changes);
    this.#upkeep.onCommitted(changes);
    if (index !== this.#proposed?.index) return;
    const { host, replica } = this.#options;
    this.#barrier = new Barrier({ ...this.#proposed, facts: replica.committedSnapshot(), clock: host.clock, state: replica.state });
    this.#unsaved.onBarrier(this.#proposed.number);
  }

  tick(nowMs: number): void {
    this.#barrier?.tick(nowMs);
    if (this.#hasClaim) this.#upkeep.tick(nowMs);
    if (this.#loggedAsStuck || this.#conflict !== null) return;
    const problems = this.#problems();
    if (problems.length === 0) return;
    this.#loggedAsStuck = true;
    this.#options.logger.warn({}, `The backup is falling behind: ${summaryOf(problems)}`);
  }

  close(): void {
    this.#leadership.abort(new DOMException("Leadership of the controllers was lost", "AbortError"));
    this.#barrier?.abort(this.#leadership.signal.reason);
    this.#upkeep.stop();
    this.#wake.abort();
  }

  async #run(): Promise<void> {
    const { clock } = this.#options.host;
    const intervalMs = this.#options.config.remoteBackupIntervalMs;
    const { signal } = this.#leadership;
    let failures = 0;
    while (!signal.aborted) {
      const startedMs = clock.monotonicMs();
      this.#dueMs ??= startedMs;
      this.#wake = new AbortController();
      let pauseMs: number;
      try {
        this.#succeeded(await this.#attempt());
        failures = 0;
        // The next attempt will probably take as long as this attempt did. It begins early by that time, so that it ends one interval after
        // this attempt began.
        const tookMs = clock.monotonicMs() - startedMs;
        pauseMs = Math.max(intervalMs - tookMs, intervalMs / 2) - tookMs;
      } catch (error) {
        if (signal.aborted) return;
        // An error from committing the failure is ignored. If the controllers still cannot commit, the next attempt fails and reports that.
        await this.#failed(error).catch(() => {});
        pauseMs = doublingMs(++failures, { firstMs: FIRST_RETRY_MS, maxMs: Math.min(MAX_RETRY_MS, intervalMs) });
        if (error instanceof IncompleteStoreError) pauseMs = Math.max(pauseMs, (clock.monotonicMs() - startedMs) / REJECTED_STORE_SHARE);
      }
      await delay(clock, Math.max(pauseMs, 0), this.#wake.signal).catch(() => {});
    }
  }

  /** @returns the committed outcome */
  async #attempt(): Promise<pb.BackupRecord> {
    const { host, replica } = this.#options;
    const { clusterId, state } = replica;
    if (clusterId === null) throw new BackupDelayedError([problem("The cluster has not been created yet")]);
    if (!this.#hasClaim || this.#reclaim !== null) await this.#acquire();
    try {
      const barrier = await this.#beginBarrier();
      const partitions = await barrier.cuts;
      const fingerprint = await fingerprintOf(host.clock, barrier.facts, partitions);
      const completed = { pending: false, completeToMs: barrier.timeMs };
      const { point, minFloor } = backupOf(state);
      if (sameDigest(fingerprint, backupOf(state).fingerprint) && point >= minFloor)
        return await this.#commit((entry) => changeBackup(entry, () => completed));
      const bytes = await this.#writePoint(clusterId, barrier, partitions);
      const backup = await this.#commit((entry) =>
        changeBackup(entry, ({ storedBytes, oldestPointMs }) => ({
          ...completed,
          point: barrier.number,
          pointMs: barrier.timeMs,
          fingerprint,
          storedBytes: storedBytes + bytes,
          oldestPointMs: oldestPointMs || barrier.timeMs,
        })),
      );
      this.#options.counts.points++;
      return backup;
    } finally {
      this.#proposed = null;
      this.#barrier = null;
    }
  }

  async #acquire(): Promise<void> {
    const reclaim = this.#reclaim;
    try {
      this.#upkeep.onAcquired(await this.#claim.acquire(reclaim?.takeOver ?? null));
    } catch (error) {
      // The failure is recorded before the request is cleared, so that the status never shows the request as done without its outcome.
      this.#failure = error;
      throw error;
    } finally {
      if (this.#reclaim === reclaim) this.#reclaim = null;
    }
    this.#hasClaim = true;
    if (this.#conflict !== null) this.#failure = null;
    this.#conflict = null;
    if (backupOf(this.#options.replica.state).point === 0) this.#unsaved.onBackupLost();
  }

  /** Ends the present attempt, and begins the next one by acquiring the store. */
  #reacquire(): void {
    this.#hasClaim = false;
    this.#upkeep.stop();
    this.#barrier?.abort(new BackupDelayedError([problem("The active controller is checking that this cluster owns the object store")]));
    this.#wake.abort();
  }

  async #beginBarrier(): Promise<Barrier> {
    const leaderless = await this.#commit((entry) => {
      const problems = leaderlessPartitions(entry.state);
      if (problems.length > 0) return problems;
      const { barrier } = changeBackup(entry, (before) => ({
        barrier: before.barrier + 1,
        pending: true,
        keepUntilBarrier: keepUntilBarrier(before, entry.decidedAtMs, this.#options.config),
      }));
      this.#proposed = { index: entry.index, number: barrier, timeMs: entry.decidedAtMs };
      return [];
    });
    if (leaderless.length > 0) throw new BackupDelayedError(leaderless);
    assert(this.#barrier !== null, "the barrier was committed without its state");
    return this.#barrier;
  }

  /** @returns the size of the point */
  async #writePoint(clusterId: string, { number, timeMs, facts }: Barrier, partitions: pb.PointPartition[]): Promise<number> {
    const { host, store, replica } = this.#options;
    if (!(await this.#claim.check())) {
      this.#reacquire();
      throw new BackupDelayedError([problem(`The object in ${store.url} that marks this cluster as the store's owner has changed`)]);
    }
    // `previous` is a committed point, because only the loop in `#run` writes points, and it waits for each commit.
    const { point: previous, storeId, ownership } = backupOf(replica.state);
    assert(previous < number, `the restore point ${number} would follow the point ${previous} (B17)`);
    const names = { clusterId, storeId: ownership === undefined ? "" : storeId, barrier: number, timeMs, previous };
    const point = { ...names, facts: await factsForPoint(host.clock, facts), partitions };
    this.#claim.beforeWritingPoint(number);
    return await writePoint(store, host.codecs, point, this.#leadership.signal, () => nextTurn(host.clock));
  }

  #succeeded(backup: pb.BackupRecord): void {
    const { logger, store } = this.#options;
    this.#leadership.signal.throwIfAborted();
    this.#unsaved.onBarrierCompleted();
    if (this.#loggedAsStuck) logger.info({}, `The backup to ${store.url} has caught up`);
    this.#loggedAsStuck = false;
    this.#failure = null;
    this.#dueMs = null;
    if (this.#hasClaim) this.#upkeep.onBarrierCompleted(backup);
  }

  async #failed(error: unknown): Promise<void> {
    const { logger, replica, counts } = this.#options;
    this.#failure = error;
    if (replica.clusterId !== null) counts.failedAttempts++;
    if (!(error instanceof BackupDelayedError)) this.#hasClaim = false;
    const newConflict = error instanceof StoreConflictError && this.#conflict?.message !== error.message;
    if (error instanceof StoreConflictError) {
      this.#conflict = error;
      this.#upkeep.stop();
    }
    if (!newConflict && replica.state.backup?.pending !== true) return;
    await this.#commit((entry) => {
      // The attempt to make a restore point has failed. While its barrier is pending, the brokers delay deleting the records that the point
      // would need. Abandoning the barrier lets them delete those records.
      if (entry.state.backup?.pending) changeBackup(entry, () => ({ pending: false }));
      if (!newConflict) return;
      if (entry.state.backup !== null) changeBackup(entry, () => ({ suspended: true }));
      writeEvent(entry, "backup", {}, error.message);
    });
    // A conflict is logged only after the commit. A controller that has been replaced without knowing it mistakes its successor's points
    // for a conflict. That controller cannot commit, so it logs no false alarm.
    if (newConflict) logger.error({}, error.message);
    this.#loggedAsStuck ||= newConflict;
  }

  #problems(): readonly pb.BackupProblem[] {
    const failure = this.#failure;
    const isLate = this.#lateMs() >= Math.min(REPORT_DELAY_AFTER_MS, this.#options.config.remoteBackupIntervalMs);
    const waitsFor = this.#barrier?.waitsFor ?? [];
    if (isLate && waitsFor.length > 0) return waitsFor;
    if (failure instanceof BackupDelayedError) return isLate ? failure.problems : [];
    if (failure instanceof IncompleteStoreError) return failure.problems;
    return failure === null ? [] : [problem(messageOf(failure))];
  }

  #withDamage(problems: readonly pb.BackupProblem[]): readonly pb.BackupProblem[] {
    if (this.#failure instanceof IncompleteStoreError) return problems;
    // While the store fails, records may seem lost although they are not, so the store's failure is listed first.
    return this.#failure instanceof ObjectStoreError
      ? [...problems, ...this.#upkeep.problems()]
      : [...this.#upkeep.problems(), ...problems];
  }

  #lateMs(): number {
    return this.#dueMs === null ? 0 : this.#options.host.clock.monotonicMs() - this.#dueMs;
  }

  #commit<Result>(decide: (entry: PendingEntry) => Result): Promise<Result> {
    return commit(this.#options.replica.proposer, this.#leadership.signal, decide);
  }
}
