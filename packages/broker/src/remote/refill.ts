import { delay, type Host, Limiter, messageOf, type ObjectStore, ObjectStoreError } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { assert, type pb } from "@ottla/protocol";
import { blobReader, overlaps, Salvage } from "@ottla/remote";
import type { NodeConfig } from "@ottla/settings";
import type { ControllerLink } from "../membership/link.ts";
import type { PartitionRefill, PartitionRefills } from "../partition/environment.ts";
import type { Replica } from "../partition/replica.ts";
import { Downloads } from "../restore/downloads.ts";
import { changeRemoteLog } from "./change-remote-log.ts";
import { hasLaterHistory, lacksRemoteLog } from "./divergence.ts";
import { refillLog } from "./refill-log.ts";

const LOGS_AT_ONCE = 32;
const FIRST_RETRY_MS = 250;
const MAX_RETRY_MS = 4000;
const COMMAND_TIMEOUT_MS = 10_000;
const NO_STORE = "this broker has no object store; set remote.storage.url and restart it";

export interface RefillsOptions {
  readonly host: Pick<Host, "codecs" | "random">;
  readonly config: NodeConfig;
  readonly image: ClusterImage;
  /** Null without remote.storage.url. */
  readonly store: ObjectStore | null;
  controllerLink(): Pick<ControllerLink, "command">;
}

interface Shared extends RefillsOptions {
  readonly slots: Limiter;
  readonly downloads: Downloads;
}

/** Keeps a replica that has lost uploaded records from leading until it has them back from the object store (B15). */
export class Refills implements PartitionRefills {
  readonly #shared: Shared;

  constructor(options: RefillsOptions) {
    this.#shared = { ...options, slots: new Limiter(LOGS_AT_ONCE), downloads: new Downloads() };
  }

  startIfNeeded(replica: Replica, leaderEpoch: number, onDone: () => void): PartitionRefill | null {
    const { config, image, store } = this.#shared;
    const { remoteLog, log, environment } = replica;
    if (remoteLog === undefined || !lacksRemoteLog(remoteLog, log) || hasLaterHistory(remoteLog, log)) return null;
    // The remote logs of a backup that was turned off stay in the metadata.
    const isAbandoned = environment.clock.wallMs() - (image.backup?.completeToMs ?? 0) > config.remoteBackupRetentionMs;
    if (store === null && isAbandoned && !remoteLog.tiered) return null;
    return new Refill(replica, leaderEpoch, this.#shared, onDone);
  }
}

class Refill implements PartitionRefill {
  pendingLogChange: Promise<void> | null = null;
  whyWaiting = "it is copying lost records back from the object store";
  readonly #replica: Replica;
  readonly #leaderEpoch: number;
  readonly #shared: Shared;
  readonly #stop = new AbortController();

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
    environment.logger.warn(about, `The log of ${name} lacks records that were uploaded. It leads once it has them from the object store`);
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        await this.#shared.slots.run(() => this.#attempt());
        // If this fails, the next check of the store has the same effect.
        this.#reportSuccess().catch(() => {});
        environment.logger.warn(
          { ...about, toEnd: log.endOffset },
          `The log of ${name} continues from the object store at offset ${log.endOffset}`,
        );
        return;
      } catch (error) {
        if (signal.aborted) return;
        await this.#reportFailure(error, failures === 0).catch(() => {});
      }
      await delay(environment.clock, Math.min(FIRST_RETRY_MS * 2 ** failures, MAX_RETRY_MS), signal).catch(() => {});
    }
  }

  async #attempt(): Promise<void> {
    this.#stop.signal.throwIfAborted();
    const filled = this.#fill();
    this.pendingLogChange = filled.catch(() => {});
    await filled.finally(() => (this.pendingLogChange = null));
  }

  async #fill(): Promise<void> {
    const { host, downloads } = this.#shared;
    const { signal } = this.#stop;
    const replica = this.#replica;
    const { remoteLog, log, topicId, index } = replica;
    // The topic is being deleted, or the backup starts again in another store.
    if (remoteLog === undefined) return;
    let { store } = this.#shared;
    let { upload } = remoteLog;
    if (upload !== undefined && overlaps(remoteLog.damage?.givenUp ?? [], this.#lacking(remoteLog))) {
      const salvage = new Salvage(failuresAsMissing(store, signal), host, signal);
      const kept = remoteLog.tiered && log.endOffset < upload.stableOffset ? upload.stableOffset - 1 : log.startOffset;
      const from = Math.max(remoteLog.startOffset, Math.min(kept, upload.endOffset - 1));
      ({ upload } = await salvage.partition(topicId, index, upload, from));
      ({ store } = salvage);
    }
    const read = store === null ? () => Promise.reject(new Error(NO_STORE)) : blobReader(store, signal);
    await refillLog(replica, remoteLog, { upload, read, downloads, signal });
    assert(
      !lacksRemoteLog(remoteLog, log),
      `the refilled log of ${replica.name}, which ends at ${log.endOffset}, lacks its remote log (B15)`,
    );
    replica.clampHighWatermark();
    replica.raiseHighWatermark(remoteLog.upload?.endOffset ?? 0);
  }

  /** The uploaded offsets that the log lacks, or at least the last one. */
  #lacking({ upload, startOffset, tiered }: pb.RemoteLogRecord): pb.OffsetRange {
    const { endOffset: until = 0, stableOffset = 0 } = upload ?? {};
    const from = Math.max(startOffset, this.#replica.log.endOffset, tiered ? stableOffset : 0);
    return { from: Math.max(Math.min(from, until - 1), 0), until };
  }

  /** The status then names the offsets, and an operator can give them up. */
  async #reportFailure(error: unknown, isFirst: boolean): Promise<void> {
    const { remoteLog, name, environment } = this.#replica;
    const why = `it cannot copy lost records back from the object store: ${messageOf(error)}`;
    if (isFirst)
      environment.logger.error({ partition: name, err: error }, `Broker ${environment.nodeId} cannot lead ${name} yet, because ${why}`);
    this.whyWaiting = why;
    if (remoteLog?.upload === undefined || this.#replica.refusesWrites) return;
    const lacking = this.#lacking(remoteLog);
    if (!overlaps(remoteLog.damage?.lost ?? [], lacking)) await this.#report({ examined: [], lost: [lacking], suspect: [] });
  }

  /** The leader will find out which of the lost offsets the store has. */
  async #reportSuccess(): Promise<void> {
    const lost = this.#replica.remoteLog?.damage?.lost ?? [];
    if (lost.length > 0) await this.#report({ examined: [], lost: [], suspect: lost });
  }

  #report(damage: pb.DamageReport): Promise<void> {
    const link = this.#shared.controllerLink();
    return changeRemoteLog(link, this.#replica, { leaderEpoch: this.#leaderEpoch, damage }, COMMAND_TIMEOUT_MS, this.#stop.signal);
  }
}

/** An operator who has given up the records wants the partition back, even if the store is gone for good. */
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
