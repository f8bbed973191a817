import { abortable, type Codecs, messageOf, type ObjectStore, type Random, type Timer } from "@ottla/host";
import { type pb, ProtocolError } from "@ottla/protocol";
import { placeOf } from "@ottla/remote";
import type { NodeConfig } from "@ottla/settings";
import type { ControllerLink } from "../membership/link.ts";
import type { BackupHolds } from "../partition/environment.ts";
import type { Leader } from "../partition/leader/leader.ts";
import { type Partitions, type PartitionTaskOptions } from "../partition/partitions.ts";
import type { Replica } from "../partition/replica.ts";
import { Cuts, obstacle } from "./cuts.ts";
import { hasWork, isReached, remoteStartOffset, type UploadGoal } from "./partition-upload.ts";
import { Uploader, type UploadFailure } from "./uploader.ts";

/** The pause between two checks for records to upload, unless a quarter of remote.backup.interval.ms is shorter. */
const CHECK_EVERY_MS = 1000;
/** The pause between two checks while a restore point waits for this broker's uploads, or while the uploads lag. */
const CHECK_CUTS_EVERY_MS = 20;
/** The uploads count as lagging if, after a round, a partition still has enough records for this many objects. */
const BACKLOG_OBJECTS = 2;
const COMMAND_TIMEOUT_MS = 10_000;
/** The longest time that a deletion waits for the upload of records that a restore point needs. Then that restore point is abandoned. */
const HOLD_MAX_MS = 10_000;

export interface RemoteStorageOptions extends Omit<PartitionTaskOptions, "partitions"> {
  readonly store: ObjectStore;
  readonly config: NodeConfig;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly partitions: Pick<Partitions, "get" | "all">;
  controllerLink(): Pick<ControllerLink, "command" | "waitUntilCaughtUp">;
}

/**
 * Copies the committed records of the partitions that this broker leads to the object store. Records are uploaded as soon as they fill an
 * object, and the rest is uploaded at each barrier, for a restore point. {@link Cuts} explains barriers and cuts, and
 * docs/internals/adr/0026-the-object-store-is-one-more-follower.md explains the design.
 */
export class RemoteStorage implements BackupHolds {
  readonly #options: RemoteStorageOptions;
  readonly #uploader: Uploader;
  readonly #stop = new AbortController();
  /** The cuts for the newest barrier that this broker has seen pending. */
  #cuts: Cuts | null = null;
  /** The last barrier after which this broker has told the controllers that its logs have changed. */
  #changedAfter = -1;
  /** Whether the last command to commit uploads is still unanswered, or has failed. */
  #isUnheard = false;
  /** Whether the last round of uploads has failed, so that an outage is logged once. */
  #isFailing = false;
  /** The time of the last collection after which a failed renewal was logged, so that it is logged once for each collection. */
  #renewalLoggedAfterMs = -1;
  /** Null while a step runs. */
  #timer: Timer | null = null;
  #running: Promise<void> = Promise.resolve();

  constructor(options: RemoteStorageOptions) {
    const { store, clock, random, codecs, config } = options;
    this.#options = options;
    this.#uploader = new Uploader({
      store,
      place: placeOf(config.remoteStorageUrl),
      clock,
      random,
      codecs,
      objectBytes: config.remoteStorageObjectBytes,
      signal: this.#stop.signal,
      commit: (command) => this.#commit(command),
    });
    this.#schedule(this.#pauseMs);
  }

  /** Call this when the metadata has changed: after the partitions have taken their roles, and before any marker is written. */
  onImageChanged(): void {
    const { backup } = this.#options.image;
    if (backup === null || this.#stop.signal.aborted) return;
    if (!backup.pending) return this.#cuts?.end();
    if (backup.barrier === this.#cuts?.barrier) return;
    this.#cuts?.end();
    this.#cuts = new Cuts({ ...this.#options, report: (command) => this.#report(command) }, backup.barrier);
    if (this.#timer !== null) this.#schedule(0);
  }

  compactableTo(replica: Replica, leader: Leader | null): number {
    const { image } = this.#options;
    if (image.backup === null) return Infinity;
    if (leader !== null && this.#uploader.isReplacing(leader)) return 0;
    return image.remoteLog(replica.topicId, replica.index)?.upload?.stableOffset ?? 0;
  }

  async awaitBarriers(): Promise<void> {
    const { image, controllerLink } = this.#options;
    if (image.backup === null || (await controllerLink().waitUntilCaughtUp())) return;
    throw new ProtocolError(
      "REQUEST_TIMED_OUT",
      "Cannot delete records now: the controllers cannot be reached, and only they know whether the backup needs the records; try again",
    );
  }

  async release(leader: Leader, offset: number, timeoutMs = Infinity): Promise<void> {
    await this.#cuts?.release(leader, offset, Math.min(HOLD_MAX_MS, timeoutMs / 2));
  }

  async close(): Promise<void> {
    this.#stop.abort(new Error("the broker is shutting down"));
    this.#timer?.cancel();
    this.#cuts?.end();
    await this.#running;
    this.#options.store.close();
  }

  get #pauseMs(): number {
    return Math.min(CHECK_EVERY_MS, this.#options.config.remoteBackupIntervalMs / 4);
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    if (this.#stop.signal.aborted) return;
    this.#timer = this.#options.clock.after(delayMs, () => {
      this.#timer = null;
      this.#running = this.#step().then((nextMs) => this.#schedule(nextMs));
    });
  }

  /** Never rejects. @returns the pause before the next step */
  async #step(): Promise<number> {
    const { image, config, controllerLink } = this.#options;
    // After a failed commit, uploads wait until the controllers can be reached. Otherwise a broker that is cut off from them would upload
    // the same records again and again.
    if (this.#isUnheard && !(await abortable(controllerLink().waitUntilCaughtUp(), this.#stop.signal).catch(() => false)))
      return this.#pauseMs;
    this.#isUnheard = false;
    const { backup } = image;
    if (backup === null || backup.suspended) return this.#pauseMs;
    const cuts = this.#cuts;
    const hadCuts = cuts?.isPending === true;
    const goals = hadCuts ? this.#goals() : this.#uploader.renewals.addTo(this.#goals(), backup);
    if (cuts?.isPending !== true && this.#changedAfter < backup.barrier && !goals.every(isReached)) {
      this.#changedAfter = backup.barrier;
      void this.#report({ barrier: backup.barrier, report: { case: "changed", value: true } });
    }
    const due = goals.filter((goal) => hasWork(goal, config.remoteStorageObjectBytes));
    const urgent = due.filter((goal) => cuts?.urgent.has(goal.leader) === true && !isReached(goal));
    const urgentBefore = cuts?.urgent.size ?? 0;
    const endsEarly = (): boolean => urgent.length === 0 && (this.#cuts?.urgent.size ?? 0) > urgentBefore;
    const found = due.length === 0 ? null : await this.#upload(urgent.length > 0 ? urgent : due, backup, endsEarly);
    // The failure abandons only the barrier that was pending before the upload. If a new barrier came meanwhile, its cuts have not been
    // tried yet.
    if (found !== null) cuts?.giveUp(found);
    await this.#cuts?.review();
    if (this.#cuts?.isPending === true) return CHECK_CUTS_EVERY_MS;
    // Renewals run only between barriers, and a slow backup begins the next barrier without a pause.
    if (hadCuts && found === null) return CHECK_CUTS_EVERY_MS;
    const isBehind =
      due.length > 0 && found === null && this.#goals().some((goal) => hasWork(goal, BACKLOG_OBJECTS * config.remoteStorageObjectBytes));
    return isBehind ? CHECK_CUTS_EVERY_MS : this.#pauseMs;
  }

  #goals(): UploadGoal[] {
    const { partitions, image } = this.#options;
    // Until the high watermarks have reached all cuts, only whole objects are uploaded. The small remainders of all partitions are then
    // uploaded in the same round, and can share one object.
    const areCutsCommitted = this.#cuts?.areCommitted ?? true;
    return partitions.all().flatMap(({ leader, topicId, index, highWatermark }) => {
      if (leader === null) return [];
      const cut = this.#cuts?.goalOf(leader);
      if (cut !== undefined) return areCutsCommitted ? cut : { ...cut, endOffset: Math.min(cut.endOffset, highWatermark), isExact: false };
      const remote = image.remoteLog(topicId, index);
      return { leader, remote, startOffset: remoteStartOffset(leader, remote), endOffset: highWatermark, isExact: false };
    });
  }

  /** @returns what has failed, if anything */
  async #upload(goals: readonly UploadGoal[], backup: pb.BackupRecord, endsEarly: () => boolean): Promise<pb.BackupObstacle | null> {
    const { nodeId, logger, store } = this.#options;
    const failures = await this.#uploader.runRound(goals, backup, endsEarly).catch((error: unknown) => [{ goal: null, error }]);
    const current = failures.filter(({ goal }) => goal === null || !this.#isOutdated(goal));
    for (const { goal, error } of current) if (goal?.renewal !== undefined) this.#logFailedRenewal({ goal, error }, backup);
    const failure = current.find(({ goal }) => goal?.renewal === undefined);
    if (failure === undefined) {
      if (current.length > 0) return null;
      if (this.#isFailing) logger.info({}, `Uploads to ${store.url} work again`);
      this.#isFailing = false;
      return null;
    }
    const replica = failure.goal?.leader.replica ?? null;
    const problem = `broker ${nodeId} cannot upload ${replica?.name ?? "records"}: ${messageOf(failure.error)}`;
    if (!this.#isFailing && !this.#stop.signal.aborted) logger.warn({ err: failure.error }, `The backup is behind; ${problem}`);
    this.#isFailing = true;
    return obstacle(replica, problem);
  }

  /** A failed renewal does not make the backup fall behind, because the uploads for a restore point renew nothing. */
  #logFailedRenewal({ goal, error }: UploadFailure, { collectedMs }: pb.BackupRecord): void {
    const { nodeId, logger, store } = this.#options;
    if (this.#renewalLoggedAfterMs === collectedMs) return;
    this.#renewalLoggedAfterMs = collectedMs;
    logger.warn(
      { err: error },
      `Deleted records may stay in ${store.url} for longer than usual, because broker ${nodeId} cannot replace the old objects of ${goal.leader.replica.name}, and will retry: ${messageOf(error)}`,
    );
  }

  /**
   * Whether the failure of this upload can be ignored: the broker has stopped leading the partition, or the records were deleted meanwhile
   * and no cut needs them.
   */
  #isOutdated({ leader, startOffset, isExact }: UploadGoal): boolean {
    const { replica } = leader;
    if (this.#options.partitions.get(replica.topicId, replica.index)?.leader !== leader) return true;
    return !isExact && startOffset < replica.startOffset;
  }

  async #commit(command: pb.ChangeRemoteLogsCommand): Promise<pb.ChangeRemoteLogsReply> {
    this.#isUnheard = true;
    const reply = await abortable(
      this.#options.controllerLink().command("changeRemoteLogs", command, COMMAND_TIMEOUT_MS),
      this.#stop.signal,
    );
    this.#isUnheard = false;
    return reply;
  }

  #report(command: pb.ReportBackupCommand): Promise<boolean> {
    return abortable(this.#options.controllerLink().command("reportBackup", command, COMMAND_TIMEOUT_MS), this.#stop.signal).then(
      () => true,
      () => false,
    );
  }
}
