import { delay, doublingMs, type Host, Limiter, messageOf, type ObjectStore, ObjectStoreError } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { assert, formatRange, type pb } from "@ottla/protocol";
import { abortedText, covers, Downloads, isLost, PacedDownloads, type Ranges, Salvage, without } from "@ottla/remote";
import type { ControllerLink } from "../membership/link.ts";
import type { PartitionRefill, PartitionRefills } from "../partition/environment.ts";
import type { Replica } from "../partition/replica.ts";
import { changeRemoteLog } from "../tiered/change-remote-log.ts";
import { hasLaterHistory, lacksRemoteLog } from "../tiered/divergence.ts";
import { refillLog } from "./refill-log.ts";

const LOGS_AT_ONCE = 32;
const FIRST_RETRY_MS = 250;
const MAX_RETRY_MS = 4000;
/** Even after an operator has given up the records, a failing store is tried this many times in a row before they are dropped. */
const ATTEMPTS_BEFORE_DROPPING = 3;
const COMMAND_TIMEOUT_MS = 10_000;
const { signal: NEVER } = new AbortController();
const NO_STORE = "this broker has no object store; set remote.storage.url and restart it";

export interface RefillsOptions {
  readonly host: Pick<Host, "clock" | "codecs" | "random">;
  readonly image: ClusterImage;
  /** The memory for objects that are downloaded and not written yet. */
  readonly downloadBytes: number;
  /** Null without remote.storage.url. */
  readonly store: ObjectStore | null;
  controllerLink(): Pick<ControllerLink, "command">;
}

interface Shared extends RefillsOptions {
  readonly slots: Limiter;
  readonly downloads: Downloads;
  /** Null without a store. */
  readonly paced: PacedDownloads | null;
}

type Salvaged = Awaited<ReturnType<Salvage["partition"]>> & { readonly store: ObjectStore };

/**
 * Starts refills. If an elected replica lacks records that were uploaded, it must download them from the object store before it may lead.
 * That download is called a refill (B15).
 */
export class Refills implements PartitionRefills {
  readonly #shared: Shared;

  constructor(options: RefillsOptions) {
    const paced = options.store && new PacedDownloads(options.store, options.host.clock);
    this.#shared = { ...options, slots: new Limiter(LOGS_AT_ONCE), downloads: new Downloads({ maxBytes: options.downloadBytes }), paced };
  }

  startIfNeeded(replica: Replica, leaderEpoch: number, onDone: () => void): PartitionRefill | null {
    const { remoteLog, log } = replica;
    if (remoteLog === undefined) return null;
    if (lacksRemoteLog(remoteLog, log) && !hasLaterHistory(remoteLog, log)) return new Refill(replica, leaderEpoch, this.#shared, onDone);
    examineLost(replica, leaderEpoch, this.#shared);
    return null;
  }
}

class Refill implements PartitionRefill {
  pendingLogChange: Promise<void> | null = null;
  whyWaiting = "it is copying lost records back from the object store";
  readonly #replica: Replica;
  readonly #leaderEpoch: number;
  readonly #shared: Shared;
  readonly #stop = new AbortController();
  /**
   * The result of the last search for lost objects: their offsets, and the local log's end offset at that time. Null before the first
   * search, and while the store fails.
   */
  #missing: { readonly ranges: Ranges; readonly logEnd: number } | null = null;
  /** How many attempts in a row the store has failed since an operator gave up all offsets that the log lacks. */
  #failuresAfterGivingUp = 0;
  #reported = "";

  constructor(replica: Replica, leaderEpoch: number, shared: Shared, onDone: () => void) {
    this.#replica = replica;
    this.#leaderEpoch = leaderEpoch;
    this.#shared = shared;
    void this.#run().then(() => this.#stop.signal.aborted || onDone());
  }

  end(): void {
    this.#stop.abort(new Error("the replica no longer leads"));
  }

  /** Resolves when the log is refilled, or the refill has been ended. */
  async #run(): Promise<void> {
    const { environment, name, log } = this.#replica;
    const { signal } = this.#stop;
    const about = { partition: name, fromEnd: log.endOffset };
    environment.logger.warn(
      about,
      `This broker's log of ${name} lacks records that were uploaded to the object store. The broker is downloading them, and the partition is unavailable until the download has finished`,
    );
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        await this.#shared.slots.run(() => this.#attempt());
        examineLost(this.#replica, this.#leaderEpoch, this.#shared);
        environment.logger.warn(
          { ...about, toEnd: log.endOffset },
          `This broker has finished restoring its log of ${name} from the object store; the log continues at offset ${log.endOffset}`,
        );
        return;
      } catch (error) {
        if (signal.aborted) return;
        await this.#reportFailure(error, failures === 0).catch(() => {});
      }
      await delay(environment.clock, doublingMs(failures + 1, { firstMs: FIRST_RETRY_MS, maxMs: MAX_RETRY_MS }), signal).catch(() => {});
    }
  }

  async #attempt(): Promise<void> {
    this.#stop.signal.throwIfAborted();
    const filled = this.#fill();
    this.pendingLogChange = filled.catch(() => {});
    await filled.finally(() => (this.pendingLogChange = null));
  }

  async #fill(): Promise<void> {
    const { store } = this.#shared;
    const { remoteLog } = this.#replica;
    // There is no remote log if the topic is being deleted, or if the backup starts again in another store.
    if (remoteLog === undefined) return;
    try {
      await this.#fillFrom(store, remoteLog, remoteLog.upload).catch(async (error: unknown) => {
        if (store === null || !isLost(error)) throw error;
        await this.#fillWithGaps(store, remoteLog, error);
      });
    } catch (error) {
      if (isLost(error)) this.#failuresAfterGivingUp = 0;
      else if (store === null || error instanceof ObjectStoreError) return await this.#fillWithoutStore(remoteLog, error);
      throw error;
    }
  }

  async #fillFrom(store: ObjectStore | null, remoteLog: pb.RemoteLogRecord, upload: pb.RemoteUpload | undefined): Promise<void> {
    const { signal } = this.#stop;
    const replica = this.#replica;
    const { log } = replica;
    // `store` may be the read-only view that a `Salvage` offers of a damaged backup. That view has additional objects, which exist only in
    // memory. `#shared.paced` downloads from the real store, so the view needs a separate `PacedDownloads`.
    const paced = store === this.#shared.store ? this.#shared.paced : store && new PacedDownloads(store, this.#shared.host.clock);
    const read = paced?.reader(signal) ?? (() => Promise.reject(new Error(NO_STORE)));
    await refillLog(replica, remoteLog, { upload, read, downloads: this.#shared.downloads, signal });
    assert(
      !lacksRemoteLog(remoteLog, log),
      `the refilled log of ${replica.name}, which ends at ${log.endOffset}, lacks its remote log (B15)`,
    );
    replica.clampHighWatermark();
    replica.raiseHighWatermark(remoteLog.upload?.endOffset ?? 0);
  }

  /**
   * Refills the log without the lost objects, if an operator has given up all their offsets (B18).
   * @throws `cause` if some of the lost offsets are not given up
   */
  async #fillWithGaps(store: ObjectStore, remoteLog: pb.RemoteLogRecord, cause: unknown): Promise<void> {
    const { endOffset } = this.#replica.log;
    // The search for lost objects downloads everything, so it is not repeated in every attempt.
    if (this.#missing?.logEnd === endOffset && !isGivenUp(remoteLog, this.#missing.ranges)) throw cause;
    const salvaged = await this.#salvage(store, remoteLog, remoteLog.startOffset);
    this.#missing = { ranges: salvaged.dropped, logEnd: endOffset };
    if (!isGivenUp(remoteLog, salvaged.dropped)) throw cause;
    await this.#fillFromSalvaged(remoteLog, salvaged);
  }

  /**
   * Refills the log although the store fails. An operator who has given up all offsets that the log lacks wants the partition back, even if
   * the store is gone for good.
   * @throws `cause` until those offsets are given up and `ATTEMPTS_BEFORE_DROPPING` further attempts have failed
   */
  async #fillWithoutStore(remoteLog: pb.RemoteLogRecord, cause: unknown): Promise<void> {
    this.#missing = null;
    if (!isGivenUp(remoteLog, [this.#lacking(remoteLog)]) || ++this.#failuresAfterGivingUp <= ATTEMPTS_BEFORE_DROPPING) throw cause;
    const store = failuresAsMissing(this.#shared.store, this.#stop.signal);
    const salvaged = await this.#salvage(store, remoteLog, this.#neededFrom(remoteLog));
    await this.#fillFromSalvaged(remoteLog, salvaged);
  }

  async #salvage(store: ObjectStore, remoteLog: pb.RemoteLogRecord, startOffset: number): Promise<Salvaged> {
    const { host, image } = this.#shared;
    const { topicId, index, name } = this.#replica;
    assert(remoteLog.upload !== undefined, `the store was read for ${name}, which has no upload`);
    const salvage = new Salvage(store, host, this.#stop.signal, image.backup?.ownership?.foreignTo);
    const result = await salvage.partition(topicId, index, remoteLog.upload, startOffset, this.#neededFrom(remoteLog));
    return { ...result, store: salvage.store };
  }

  #neededFrom({ upload, startOffset, tiered }: pb.RemoteLogRecord): number {
    const { log } = this.#replica;
    const { endOffset = 0, stableOffset = 0 } = upload ?? {};
    const kept = tiered && log.sizeBytes === 0 ? stableOffset - 1 : log.startOffset;
    return Math.max(startOffset, Math.min(kept, stableOffset - 1, endOffset - 1));
  }

  async #fillFromSalvaged(remoteLog: pb.RemoteLogRecord, { store, upload, dropped, abortedFrom }: Salvaged): Promise<void> {
    await this.#fillFrom(store, remoteLog, upload);
    const { name, environment } = this.#replica;
    if (dropped.length > 0)
      environment.logger.error(
        { partition: name, dropped },
        `The log of ${name} was restored from the object store without ${dropped.map(formatRange).join(", ")}, which an operator gave up${abortedText(abortedFrom)}`,
      );
  }

  /** The uploaded offsets that the log lacks. The range always includes the last uploaded offset. */
  #lacking({ upload, startOffset, tiered }: pb.RemoteLogRecord): pb.OffsetRange {
    const { endOffset: until = 0, stableOffset = 0 } = upload ?? {};
    const from = Math.max(startOffset, this.#replica.log.endOffset, tiered ? stableOffset : 0);
    return { from: Math.max(Math.min(from, until - 1), 0), until };
  }

  /** Reports the missing offsets to the controllers, so that `ottla backup status` names them and an operator can give them up. */
  async #reportFailure(error: unknown, isFirst: boolean): Promise<void> {
    const { remoteLog, name, environment } = this.#replica;
    const why = `it cannot copy lost records back from the object store: ${messageOf(error)}`;
    if (isFirst)
      environment.logger.error({ partition: name, err: error }, `Broker ${environment.nodeId} cannot lead ${name} yet, because ${why}`);
    this.whyWaiting = why;
    if (remoteLog?.upload === undefined || this.#replica.refusesWrites) return;
    const lacking = this.#lacking(remoteLog);
    const lost = [...(this.#missing?.ranges ?? [lacking])];
    if (JSON.stringify(lost) === this.#reported) return;
    // If the store could be searched, the report also lists the offsets that the log lacks but the store has. They are sent as `examined`,
    // which tells the controllers to stop counting them as lost or given up.
    const examined = this.#missing === null ? [] : without([lacking], lost);
    await report(this.#replica, this.#leaderEpoch, this.#shared, { examined, lost, suspect: [] }, this.#stop.signal);
    this.#reported = JSON.stringify(lost);
  }
}

/**
 * Asks the new leader to try again to repair the offsets that were reported as lost, by marking those offsets as suspect. The new leader's
 * log may have the records, or the objects may be back in the store.
 */
function examineLost(replica: Replica, leaderEpoch: number, shared: Shared): void {
  const suspect = replica.remoteLog?.damage?.lost ?? [];
  // A failure is ignored, because `ottla backup repair` has the same effect.
  if (suspect.length > 0) report(replica, leaderEpoch, shared, { examined: [], lost: [], suspect }).catch(() => {});
}

async function report(replica: Replica, leaderEpoch: number, shared: Shared, damage: pb.DamageReport, signal = NEVER): Promise<void> {
  await changeRemoteLog(shared.controllerLink(), replica, { leaderEpoch, damage }, COMMAND_TIMEOUT_MS, signal);
}

function isGivenUp({ damage }: pb.RemoteLogRecord, ranges: Ranges): boolean {
  return ranges.every((range) => covers(damage?.givenUp ?? [], range));
}

function failuresAsMissing(store: ObjectStore | null, signal: AbortSignal): ObjectStore {
  const missing = (cause?: unknown): never => {
    signal.throwIfAborted();
    throw new ObjectStoreError("missing", cause === undefined ? NO_STORE : messageOf(cause), { cause });
  };
  return {
    url: store?.url ?? "",
    get: async (key, range, stop) => (await store?.get(key, range, stop).catch(missing)) ?? missing(),
    async *list(prefix, after, stop) {
      try {
        yield* store?.list(prefix, after, stop) ?? [];
      } catch {
        signal.throwIfAborted();
      }
    },
    put: async () => missing(),
    remove: async () => missing(),
    close: () => {},
  };
}
