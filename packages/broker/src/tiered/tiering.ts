import {
  type Clock,
  coalescedTimer,
  counter,
  gauge,
  Limiter,
  type Logger,
  messageOf,
  type Metric,
  type ObjectStore,
  type Timer,
} from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import type { pb, Uuid } from "@ottla/protocol";
import { PacedDownloads } from "@ottla/remote";
import type { NodeConfig } from "@ottla/settings";
import { ClientWarnings } from "../client-warnings.ts";
import type { ControllerLink } from "../membership/link.ts";
import type { PartitionTiering } from "../partition/environment.ts";
import type { Leader } from "../partition/leader/leader.ts";
import type { Partition } from "../partition/partition.ts";
import { BlobCache, type BlobSource } from "./blob-cache.ts";
import { localLimits, localStartAfterRetention } from "../partition/cleanup/tiered-retention.ts";
import { TieredLeader, type TieredLeaderComponents } from "./tiered-leader.ts";

/** The disk is freed soon after an upload: a busy partition would fill it between two regular checks of retention. */
const CHECK_EVERY_MS = 1000;
const WARN_EVERY_MS = 60_000;
/** Limit on the partitions on which each kind of job works at the same time. */
const JOBS_MAX = 16;

export interface TieringComponents {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly config: NodeConfig;
  readonly image: ClusterImage;
  /** Null without remote.storage.url. */
  readonly store: ObjectStore | null;
  controllerLink(): Pick<ControllerLink, "command">;
  partitions(): readonly Partition[];
}

/** Runs at most one job for each partition. */
interface Jobs {
  readonly slots: Limiter;
  readonly running: Map<Partition, Promise<void>>;
}

/** The tiered partitions of a broker: their retention, and the cache through which they are read. */
export class Tiering implements PartitionTiering {
  readonly #components: TieringComponents;
  readonly #shared: TieredLeaderComponents;
  readonly #leaders = new WeakMap<Leader, TieredLeader>();
  /** Separate, so that a store that hangs does not keep the disk from being freed. */
  readonly #localJobs: Jobs = { slots: new Limiter(JOBS_MAX), running: new Map() };
  readonly #retentionJobs: Jobs = { slots: new Limiter(JOBS_MAX), running: new Map() };
  readonly #stop = new AbortController();
  #timer: Timer | null = null;
  /** The replicas that keep segments past their local retention, because those are not uploaded. */
  #overdue: readonly Partition[] = [];

  constructor(components: TieringComponents) {
    const { clock, logger, config, store, controllerLink } = components;
    const { signal } = this.#stop;
    const downloads = store && new PacedDownloads(store, clock);
    const download: BlobSource = (blob, isAwaited) =>
      downloads?.reader(signal, isAwaited)(blob) ??
      Promise.reject(new Error("this broker has no object store; set remote.storage.url and restart it"));
    this.#components = components;
    this.#shared = {
      cache: new BlobCache(clock, download, config.remoteStorageCacheBytes),
      warnings: new ClientWarnings(clock, logger, WARN_EVERY_MS),
      counts: { readBytes: 0 },
      controllerLink,
      image: components.image,
      signal,
    };
    if (store !== null) this.#checkLater();
  }

  remoteLog(topicId: Uuid, index: number): pb.RemoteLogRecord | undefined {
    return this.#components.image.remoteLog(topicId, index);
  }

  of(leader: Leader): TieredLeader {
    let tiered = this.#leaders.get(leader);
    if (tiered === undefined) this.#leaders.set(leader, (tiered = new TieredLeader(leader, this.#shared)));
    return tiered;
  }

  get whyDiskFills(): string | null {
    const [first] = this.#overdue;
    if (first === undefined) return null;
    const others = this.#overdue.length > 1 ? ` and ${this.#overdue.length - 1} more` : "";
    return `partition ${first.index} of the tiered topic ${first.topicName}${others} cannot be deleted locally, because the uploads to the object store are behind or a transaction is still open; see ottla backup status`;
  }

  /** Starts to apply retention.ms and retention.bytes to a tiered partition that this broker leads.
   * @param onDeleted called if records were deleted */
  startRetention(partition: Partition, onDeleted: () => void): void {
    const { clock, logger, store } = this.#components;
    this.#startLocalJob(partition);
    if (store === null) return;
    this.#start(this.#retentionJobs, partition, "apply retention to", async (leader) => {
      if (!partition.isTiered || !(await this.of(leader).applyRetention(clock.wallMs()))) return;
      const { topicName: topic, index, startOffset } = partition;
      logger.info(
        { topic, partition: index, startOffset },
        `Retention deleted the records of ${leader.replica.name} below offset ${startOffset}`,
      );
      onDeleted();
    });
  }

  samples(): Metric[] {
    if (this.#components.store === null) return [];
    const { cache, counts } = this.#shared;
    return [
      counter("ottla_tiered_read_bytes_total", "Bytes of records that were read from tiered storage for clients", counts.readBytes),
      counter("ottla_tiered_downloaded_bytes_total", "Bytes that were downloaded for tiered topics", cache.counts.downloadedBytes),
      counter("ottla_tiered_downloads_total", "Downloads from the object store for tiered topics", cache.counts.requests),
      counter("ottla_tiered_failed_downloads_total", "Downloads for tiered topics that failed", cache.counts.failedRequests),
      gauge("ottla_tiered_cache_bytes", "Memory of cached and running downloads; at most remote.storage.cache.bytes", cache.usedBytes),
      gauge("ottla_tiered_queued_downloads", "Downloads that wait for room in the cache", cache.queuedCount),
      gauge("ottla_tiered_overdue_partitions", "Replicas that exceed their local retention until more is uploaded", this.#overdue.length),
    ];
  }

  async stop(): Promise<void> {
    const reason = new Error("the broker is shutting down");
    this.#timer?.cancel();
    this.#stop.abort(reason);
    this.#shared.cache.close(reason);
    await Promise.all([...this.#localJobs.running.values(), ...this.#retentionJobs.running.values()]);
  }

  #checkLater(): void {
    const { clock, config } = this.#components;
    this.#timer = coalescedTimer(clock, Math.min(CHECK_EVERY_MS, config.logRetentionCheckIntervalMs), () => {
      this.#checkLater();
      const all = this.#components.partitions();
      for (const partition of all) this.#startLocalJob(partition);
      this.#overdue = all.filter((partition) => partition.isTiered && this.#isOverdue(partition));
    });
  }

  #isOverdue({ log, settings, topicId, index }: Partition): boolean {
    const due = localStartAfterRetention(log.segmentSummaries(), localLimits(settings), this.#components.clock.wallMs(), log.endOffset);
    return due > Math.max(log.startOffset, this.remoteLog(topicId, index)?.upload?.stableOffset ?? 0);
  }

  #startLocalJob(partition: Partition): void {
    const { clock, image, store } = this.#components;
    const { leader, settings, isTiered, log } = partition;
    if (leader === null || !(settings.remoteStorageEnable || leader.mayBeTiered)) return;
    // Until the cluster has claimed its store, the partition stays as it is, with its usual retention.
    const mayChange = settings.remoteStorageEnable ? !isTiered && store !== null && image.backup !== null : leader.mayBeTiered;
    if (!mayChange && this.of(leader).localStartDue(clock.wallMs()) <= log.startOffset) return;
    this.#start(this.#localJobs, partition, "apply the settings of tiered storage to", async (current) => {
      await this.of(current).applyLocalRetention(clock.wallMs(), () => partition.isLedBy(current));
      if (mayChange && partition.isLedBy(current)) await this.of(current).applySetting();
    });
  }

  #start({ slots, running }: Jobs, partition: Partition, action: string, job: (leader: Leader) => Promise<void>): void {
    const { signal } = this.#stop;
    if (running.has(partition) || signal.aborted) return;
    const run = async (): Promise<void> => {
      const { leader, topicName: topic, index } = partition;
      if (leader === null || !partition.isLedBy(leader) || signal.aborted) return;
      try {
        await job(leader);
      } catch (error) {
        if (signal.aborted || !partition.isLedBy(leader)) return;
        const text = `Cannot ${action} ${leader.replica.name}; trying again at the next check: ${messageOf(error)}`;
        this.#shared.warnings.warn(action, { topic, partition: index }, text);
      }
    };
    running.set(
      partition,
      slots.run(run).finally(() => running.delete(partition)),
    );
  }
}
