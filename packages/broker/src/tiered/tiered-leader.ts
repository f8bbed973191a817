import type { FoundBatch } from "@ottla/log";
import type { ClusterImage } from "@ottla/metadata";
import { assert, type pb, ProtocolError } from "@ottla/protocol";
import { continuesLog, overlaps, readManifest } from "@ottla/remote";
import type { ControllerLink } from "../membership/link.ts";
import { isCompacted } from "../partition/cleanup/compaction.ts";
import { deleteUpTo } from "../partition/cleanup/delete-records.ts";
import type { Leader } from "../partition/leader/leader.ts";
import { changeRemoteLog } from "./change-remote-log.ts";
import { withConfirmedLoss } from "./confirmed-loss.ts";
import { RemoteReadError } from "../partition/reading/download-errors.ts";
import { firstAtOrAfter, largestTimestamp } from "./find-time.ts";
import {
  extentKeptByFutureTimestamp,
  localLimits,
  localStartAfterRetention,
  startAfterRetention,
} from "../partition/cleanup/tiered-retention.ts";
import { type ReaderComponents, TieredReader } from "./tiered-reader.ts";
import { waitUntil } from "../partition/reading/after-downloads.ts";
import { hasRetention } from "../partition/mirror.ts";

const COMMAND_TIMEOUT_MS = 10_000;

export interface TieredLeaderComponents extends ReaderComponents {
  controllerLink(): Pick<ControllerLink, "command">;
  readonly image: Pick<ClusterImage, "backup">;
  readonly signal: AbortSignal;
}

type Change = Partial<Pick<pb.RemoteLogChange, "startOffset" | "tiered" | "damage">>;

/** What the leader of a partition does for tiered storage, in one leader epoch. */
export class TieredLeader {
  readonly reader: TieredReader;
  readonly #leader: Leader;
  readonly #components: TieredLeaderComponents;
  #keptExtent: pb.Extent | null = null;

  constructor(leader: Leader, components: TieredLeaderComponents) {
    this.reader = new TieredReader(leader.replica, components, (offsets) => this.#reportLost(offsets));
    this.#leader = leader;
    this.#components = components;
  }

  /** Whether the topic's settings ask for tiering. Compaction can come from a node's file, which the controllers do not check. */
  get #isWanted(): boolean {
    const { settings } = this.#leader.replica;
    return settings.remoteStorageEnable && !isCompacted(settings);
  }

  /** The extent at which a timestamp in the future stopped the last {@link applyRetention}; null if none did, or it is deleted by now. */
  get extentKeptByFutureTimestamp(): pb.Extent | null {
    const { settings, startOffset } = this.#leader.replica;
    const isKept = this.#keptExtent !== null && this.#keptExtent.endOffset > startOffset;
    return isKept && hasRetention(settings) && settings.retentionMs >= 0 ? this.#keptExtent : null;
  }

  /** Turns tiering on or off, as the topic's settings say.
   * @throws ProtocolError of the controllers */
  async applySetting(): Promise<void> {
    const leader = this.#leader;
    const { replica, deletions } = leader;
    // Deletions that are under way are part of the start. Later ones see `hasProposedTiering`, and commit their own.
    const startOffset = deletions.followerLogStartOffset;
    if (this.#isWanted && !replica.isTiered) {
      leader.hasProposedTiering = true;
      await this.#commit({ tiered: true, startOffset }, COMMAND_TIMEOUT_MS);
    } else if (!replica.settings.remoteStorageEnable && leader.mayBeTiered) {
      // Deleted records that are still on the disk would come back.
      if (replica.log.startOffset < replica.startOffset) return;
      await this.#commit({ tiered: false, startOffset }, COMMAND_TIMEOUT_MS);
      leader.hasProposedTiering = false;
    }
  }

  /** The offset below which the disk need not keep records: they are deleted, or uploaded and past the local retention (B6). */
  localStartDue(nowMs: number): number {
    const { log, remoteLog, highWatermark, settings, startOffset } = this.#leader.replica;
    const deletedTo = Math.min(startOffset, highWatermark);
    const upload = remoteLog?.tiered === true && this.#isWanted ? remoteLog.upload : undefined;
    if (upload === undefined || !continuesLog(upload, log)) return deletedTo;
    // The disk may have the only copy of what the store has lost, or of what a store that the cluster rejects never had (B16).
    if (this.#components.image.backup?.suspended === true) return deletedTo;
    const { suspect = [], lost = [] } = remoteLog?.damage ?? {};
    const damagedFrom = [...suspect, ...lost].flatMap(({ from, until }) => (until > log.startOffset ? from : []));
    const upTo = Math.min(upload.stableOffset, highWatermark, log.writtenOffset, ...damagedFrom);
    return Math.max(deletedTo, localStartAfterRetention(log.segmentSummaries(), localLimits(settings), nowMs, upTo));
  }

  /** Raises the local start offset of all replicas, the followers first (invariant P18).
   * @param isLeading whether the replica still leads, and its log works */
  async applyLocalRetention(nowMs: number, isLeading: () => boolean): Promise<void> {
    const { replica, deletions } = this.#leader;
    const { log, producers } = replica;
    // A restart could not rebuild the producers' state from deleted batches.
    if (this.localStartDue(nowMs) > Math.max(log.startOffset, producers.snapshotOffset)) await producers.save();
    const start = this.localStartDue(nowMs);
    if (start <= log.startOffset || start > producers.snapshotOffset) return;
    await replica.environment.backup?.release(this.#leader, start);
    if (!isLeading()) return;
    const storedTo = Math.max(replica.startOffset, replica.remoteLog?.upload?.endOffset ?? 0);
    assert(start <= storedTo || !replica.isTiered, `${replica.name} would be deleted up to ${start}, but is uploaded to ${storedTo} (B6)`);
    await deletions.deleteAtFollowers(start);
    if (!isLeading()) return;
    await deleteUpTo(log, start);
    deletions.resolveCompleted();
  }

  /** Applies retention.ms and retention.bytes. It deletes only what is uploaded, in whole extents.
   * @returns whether the log start offset has risen
   * @throws ProtocolError of the controllers, ObjectStoreError, DamagedObjectError */
  async applyRetention(nowMs: number): Promise<boolean> {
    const { log, remoteLog, settings, startOffset, environment } = this.#leader.replica;
    const upload = remoteLog?.upload;
    if (upload === undefined || upload.endOffset <= startOffset || !hasRetention(settings)) return false;
    if (nowMs < settings.retentionPausedUntilMs) return false;
    const limits = { ms: settings.retentionMs, bytes: upload.sizeBytes > settings.retentionBytes ? settings.retentionBytes : -1 };
    if ((limits.ms < 0 && limits.bytes < 0) || !continuesLog(upload, log)) return false;
    const { read } = this.#components.cache;
    const { extents } = (await readManifest(read, upload)).log;
    const expiredTo = await startAfterRetention(read, extents, startOffset, limits, nowMs);
    this.#keptExtent = await extentKeptByFutureTimestamp(read, extents, expiredTo, limits, nowMs);
    if (expiredTo <= startOffset) return false;
    // Somebody may have set a longer retention.ms meanwhile. `heldFrom` would then spare no jobs, and the old limits would delete them.
    if (this.#leader.replica.settings !== settings) return false;
    const heldFrom = await environment.shareHolds.heldFrom(this.#leader, expiredTo);
    const start = heldFrom >= expiredTo ? expiredTo : await startAfterRetention(read, extents, startOffset, limits, nowMs, heldFrom);
    if (start <= startOffset) return false;
    await this.commitStart(start, COMMAND_TIMEOUT_MS);
    return true;
  }

  /** Raises the log start offset that clients see. The object store is not involved.
   * @throws ProtocolError of the controllers */
  commitStart(startOffset: number, timeoutMs: number): Promise<void> {
    return this.#commit({ startOffset }, timeoutMs);
  }

  /** Searches the records below the local start offset and below `end`.
   * @param wanted a timestamp, or the largest timestamp if it is at least `largestFrom`
   * @param waitUntilMs monotonic time
   * @throws RemoteReadError, ProtocolError OFFSET_NOT_AVAILABLE */
  findBatch(wanted: number | { readonly largestFrom: number }, end: number, waitUntilMs: number): Promise<FoundBatch | null> {
    const { replica } = this.#leader;
    const { name, log, environment } = replica;
    const { read } = this.#components.cache;
    const until = Math.min(end, log.startOffset);
    const search = async (): Promise<FoundBatch | null> => {
      try {
        return await withConfirmedLoss(async () => {
          const { remoteLog, startOffset } = replica;
          const range = { read, extents: (await readManifest(read, remoteLog?.upload)).log.extents, from: startOffset, until };
          if (typeof wanted === "number") return await firstAtOrAfter(range, wanted, "first record");
          return await firstAtOrAfter(range, await largestTimestamp(range, wanted.largestFrom), "largest timestamp");
        });
      } catch (cause) {
        const error = new RemoteReadError(`look up a time in ${name}`, cause);
        // Kafka's protocol carries only the code.
        this.#components.warnings.warn("read", { partition: name }, error.message);
        throw error;
      }
    };
    const timedOut = (): Error =>
      new ProtocolError("OFFSET_NOT_AVAILABLE", `The lookup of a time in ${name} still waits for the object store: try again`);
    return waitUntil(environment.clock, waitUntilMs, search(), timedOut);
  }

  /** Tells the controllers of offsets that a consumer could not get, so that the status names them. */
  #reportLost(offsets: pb.OffsetRange): void {
    const { suspect = [], lost = [] } = this.#leader.replica.remoteLog?.damage ?? {};
    if (overlaps(suspect, offsets) || overlaps(lost, offsets)) return;
    // The next read that fails reports them again.
    this.#commit({ damage: { examined: [], lost: [], suspect: [offsets] } }, COMMAND_TIMEOUT_MS).catch(() => {});
  }

  #commit(change: Change, timeoutMs: number): Promise<void> {
    const { controllerLink, signal } = this.#components;
    const { replica, epoch: leaderEpoch } = this.#leader;
    return changeRemoteLog(controllerLink(), replica, { leaderEpoch, ...change }, timeoutMs, signal);
  }
}
