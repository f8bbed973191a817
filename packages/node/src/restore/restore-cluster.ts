import { dirname, join, resolve } from "node:path";
import { restoreLogs } from "@ottla/broker";
import { newClusterId, type RestoredPartition, RestoredState } from "@ottla/controller";
import { type Address, getOrCreate, type Host, type Logger, nodeHost, type ObjectStore, ObjectStoreError, silentLogger } from "@ottla/host";
import { type pb, resolveMinFreeBytes, uuidFromBytes } from "@ottla/protocol";
import {
  BackupError,
  blobReader,
  PacedDownloads,
  choosePoint,
  type MissingOffsets,
  openObjectStore,
  outcomesAt,
  readPoint,
  retryingStore,
  Salvage,
  sharedStoreWarnings,
  writeClaim,
} from "@ottla/remote";
import { loadNodeConfig, memoryLimitOf, type NodeConfig, restorePauseMs } from "@ottla/settings";
import { CONTROLLER, lockDirectory, LOG } from "../data-directory.ts";
import { writeMetaProperties } from "../meta-properties.ts";
import { checkNewStore, copyObjects, objectsOf, skipCopied } from "./new-store.ts";
import { overlapOf } from "./overlap.ts";
import { planLogs, type PlannedLog } from "./plan-logs.ts";
import { markRestoreFinished, readUnfinishedRestore, type UnfinishedRestore, writeUnfinishedRestore } from "./restore-file.ts";
import { markIfSecured, securityWarnings } from "./source-security.ts";

export interface RestoreOptions {
  /** The URL of the backup. Nothing is written there. */
  readonly from: string;
  /** Must be empty, or hold an unfinished restore with the same options. */
  readonly dataDir: string;
  /** The node that will run on `dataDir`, as controller and broker. */
  readonly nodeId: number;
  /** Where other nodes reach its node listener. */
  readonly address: Address;
  /** The ids of all controllers, including this node. The others start empty, and become voters by themselves. */
  readonly voters: readonly number[];
  /** The ids of all brokers, including this node; by default the voters. */
  readonly brokers?: readonly number[] | undefined;
  /** Restores the newest restore point at or before this time; by default the newest of all. */
  readonly untilMs?: number | undefined;
  /** Restores the restore point with this number instead. */
  readonly point?: number | undefined;
  /** Leaves out the records whose objects are missing or damaged, instead of failing. To find them, it downloads everything twice. */
  readonly acceptLoss?: boolean | undefined;
  /** An empty store for the new cluster. Tiered records are copied there instead of to the disk. */
  readonly remoteStorageUrl?: string | undefined;
  /** The node's settings, for the defaults of topics and the limits of the disk. */
  readonly config?: NodeConfig;
  /** The machine to run on; the real one by default. */
  readonly host?: Host;
  readonly logger?: Logger;
  /** Stops the restore, which can be continued later. */
  readonly signal?: AbortSignal;
  /** Called before the first download, and after each. */
  onProgress?(progress: RestoreProgress): void;
}

export interface RestoreProgress {
  readonly point: RestoredCluster["point"];
  /** Whether an earlier attempt is being continued. */
  readonly isResumed: boolean;
  /** What this attempt has downloaded, and what it has to download in all. */
  readonly doneBytes: number;
  readonly totalBytes: number;
  readonly donePartitions: number;
  readonly totalPartitions: number;
}

export interface RestoredCluster {
  readonly clusterId: string;
  readonly sourceClusterId: string;
  readonly point: { readonly barrier: number; readonly timeMs: number };
  readonly topics: number;
  readonly partitions: number;
  /** The size of the records in the data directory. */
  readonly bytes: number;
  /** The size of the objects that were copied to `remoteStorageUrl`. */
  readonly tieredBytes: number;
  /** With `acceptLoss`: the offsets that have no records, because the backup has lost them. */
  readonly missing: readonly MissingOffsets[];
  /** What differs from the source, or will once the node runs. */
  readonly warnings: readonly string[];
}

/**
 * Creates the data directory of a new cluster's first node from a backup. After an error or a crash, a call with the same options continues
 * the work.
 * @throws BackupError that names the problem and its fix, or the signal's reason
 */
export async function restoreCluster(options: RestoreOptions): Promise<RestoredCluster> {
  const { nodeId, voters, brokers = voters, remoteStorageUrl = "", host = nodeHost(), logger = silentLogger } = options;
  const { signal = new AbortController().signal, config: configured = loadNodeConfig({}).config } = options;
  const config = { ...configured, nodeMemoryBytes: memoryLimitOf(configured, host.memory?.limitBytes) };
  for (const [role, ids] of Object.entries({ voters, brokers }))
    if (!ids.includes(nodeId))
      throw new BackupError("INVALID_OPTIONS", `Cannot restore onto node ${nodeId}: it must be among the ${role} (${ids.join(", ")})`);
  if (options.untilMs !== undefined && options.point !== undefined)
    throw new BackupError("INVALID_OPTIONS", "Cannot restore: give untilMs or point, not both");
  const stores: ObjectStore[] = [];
  const open = (url: string): ObjectStore | null => {
    const store = openObjectStore(host, url);
    if (store !== null) stores.push(store);
    return store && retryingStore(store, host.clock, logger);
  };
  try {
    const source = open(options.from);
    if (source === null)
      throw new BackupError("INVALID_OPTIONS", "Cannot restore: the URL of the backup is empty; give one such as s3://backups/shop");
    const store = open(remoteStorageUrl);
    const dataDir = resolve(options.dataDir);
    return await new Restore({ ...options, host, logger, signal, config, dataDir, brokers: [...new Set(brokers)] }, source, store).run();
  } finally {
    for (const store of stores) store.close();
    if (options.host === undefined) await host.network.close();
  }
}

type Resolved = RestoreOptions & Required<Pick<RestoreOptions, "host" | "logger" | "signal" | "config">> & { brokers: readonly number[] };

/** One attempt. It checks all that it can before it writes anything. */
class Restore {
  readonly #options: Resolved;
  #source: ObjectStore;
  /** The store of the new cluster. */
  readonly #store: ObjectStore | null;

  constructor(options: Resolved, source: ObjectStore, store: ObjectStore | null) {
    this.#options = options;
    this.#source = source;
    this.#store = store;
  }

  async run(): Promise<RestoredCluster> {
    const { host, dataDir, config, signal } = this.#options;
    if (overlapOf(dataDir, this.#source.url) === "inside")
      throw new BackupError(
        "UNUSABLE_TARGET",
        `Cannot restore into ${dataDir}: it is inside the backup ${this.#source.url}; give a directory outside of it`,
      );
    const earlier = await readUnfinishedRestore(host.disk, dataDir);
    if (earlier !== null) this.#checkSameOptions(earlier);
    const stored = await this.#readPoint(earlier);
    if (this.#store !== null) await checkNewStore(this.#store, this.#source, earlier?.clusterId ?? null, signal);
    const storeWarnings = await sharedStoreWarnings(this.#source, signal);
    const { point, missing } = this.#options.acceptLoss === true ? await this.#salvage(stored) : { point: stored, missing: [] };
    const state = new RestoredState(host, point, this.#options);
    const logs = await planLogs(state.partitions, (each) => this.#staysTiered(each), config, blobReader(this.#source, signal), signal);
    const bytes = logs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    if (earlier === null) await this.#checkSpace(bytes, state);
    const lock = await lockDirectory(host.disk, dataDir);
    try {
      if ((await readUnfinishedRestore(host.disk, dataDir))?.clusterId !== earlier?.clusterId)
        throw new BackupError("UNUSABLE_TARGET", `Cannot restore into ${dataDir}: another restore has begun there meanwhile`);
      const { clusterId, storeId } = earlier ?? (await this.#begin(point));
      const tieredBytes = await this.#write({ point, state, logs, clusterId, storeId, isResumed: earlier !== null });
      return {
        clusterId,
        sourceClusterId: point.clusterId,
        point: { barrier: point.barrier, timeMs: point.timeMs },
        topics: state.topicCount,
        partitions: logs.length,
        bytes,
        tieredBytes,
        missing,
        warnings: [...storeWarnings, ...state.warnings, ...securityWarnings(point, config)],
      };
    } finally {
      await lock.release();
    }
  }

  #salvage(point: pb.RestorePoint): ReturnType<Salvage["point"]> {
    const salvage = new Salvage(this.#source, this.#options.host, this.#options.signal);
    this.#source = salvage.store;
    return salvage.point(point);
  }

  #staysTiered({ tiered, upload }: RestoredPartition): boolean {
    return tiered && upload !== undefined && this.#store !== null;
  }

  #checkSameOptions({ from, nodeId, remoteStorageUrl }: UnfinishedRestore): void {
    if (overlapOf(from, this.#source.url) !== "same") throw this.#cannotContinue(`it is from ${from}, not from ${this.#source.url}`);
    if (nodeId !== this.#options.nodeId) throw this.#cannotContinue(`it is for node ${nodeId}, not for node ${this.#options.nodeId}`);
    if (remoteStorageUrl !== (this.#store?.url ?? ""))
      throw this.#cannotContinue(
        remoteStorageUrl === ""
          ? "it was started without --remote-storage-url"
          : `it was started with --remote-storage-url ${remoteStorageUrl}`,
      );
  }

  #cannotContinue(why: string, fix = "repeat the command that started it, or remove the directory to start again"): Error {
    return new BackupError("UNFINISHED_RESTORE", `Cannot continue the unfinished restore in ${this.#options.dataDir}: ${why}; ${fix}`);
  }

  /** An attempt that continues another keeps its point, even if the source has made newer ones. */
  async #readPoint(earlier: UnfinishedRestore | null): Promise<pb.RestorePoint> {
    const { host, untilMs, point: number, signal } = this.#options;
    const choose = (): ReturnType<typeof choosePoint> => choosePoint(this.#source, { untilMs, number }, signal);
    if (earlier === null) return await readPoint(this.#source, host.codecs, await choose(), signal);
    // oxlint-disable-next-line no-restricted-globals -- it only formats a stored time
    const time = new Date(earlier.timeMs).toISOString();
    const point = await readPoint(this.#source, host.codecs, earlier, signal).catch((error: unknown) => {
      if (!(error instanceof ObjectStoreError) || error.kind !== "missing") throw error;
      throw this.#cannotContinue(`its restore point of ${time} has been deleted`, "remove the directory to start again");
    });
    if ((untilMs ?? number) !== undefined && (await choose()).barrier !== earlier.barrier)
      throw this.#cannotContinue(`it was started from another restore point, with the time ${time}`);
    return point;
  }

  async #checkSpace(bytes: number, { partitions }: RestoredState): Promise<void> {
    const { host, dataDir, config } = this.#options;
    let existing = dataDir;
    while (dirname(existing) !== existing && !(await host.disk.exists(existing))) existing = dirname(existing);
    const { freeBytes, totalBytes } = await host.disk.space(existing);
    const spareBytes = resolveMinFreeBytes(config.logMinFreeBytes, totalBytes);
    if (bytes + spareBytes <= freeBytes) return;
    const mayStayTiered = this.#store === null && partitions.some(({ tiered }) => tiered);
    throw new BackupError(
      "NOT_ENOUGH_SPACE",
      `Cannot restore into ${dataDir}: it needs ${mebibytes(bytes)} for records and ${mebibytes(spareBytes)} to spare (log.min.free.bytes), but ${mebibytes(freeBytes)} are free; use a larger disk${mayStayTiered ? ", or keep tiered records off the disk with --remote-storage-url and a new prefix" : ""}`,
    );
  }

  async #begin({ barrier, timeMs }: pb.RestorePoint): Promise<UnfinishedRestore> {
    const { host, dataDir, nodeId } = this.#options;
    const ids = { nodeId, clusterId: newClusterId(host.random), storeId: uuidFromBytes(host.random.uuid()) };
    const restore = { from: this.#source.url, barrier, timeMs, remoteStorageUrl: this.#store?.url ?? "", ...ids };
    await writeUnfinishedRestore(host.disk, dataDir, restore);
    await host.disk.syncDirectory(dirname(dataDir));
    return restore;
  }

  /** @returns the size of the objects in the new store */
  async #write({ point, state, logs, clusterId, storeId, isResumed }: Plan): Promise<number> {
    const { host, config, logger, dataDir, nodeId, signal } = this.#options;
    const [source, store] = [this.#source, this.#store];
    const tiered = state.partitions.filter((each) => this.#staysTiered(each));
    const objects = await objectsOf(source, tiered, signal);
    let storedBytes = store === null ? 0 : await skipCopied(store, objects, signal);
    const { barrier, timeMs } = point;
    const progress = {
      point: { barrier, timeMs },
      isResumed,
      doneBytes: 0,
      totalBytes: 0,
      donePartitions: 0,
      totalPartitions: logs.length,
    };
    const advance = (counter: "doneBytes" | "totalBytes" | "donePartitions", by: number): void => {
      progress[counter] += by;
      this.#options.onProgress?.({ ...progress });
    };
    // A store that cannot be written should fail before hours of downloads.
    if (store !== null) await writeClaim(store, { clusterId, storeId }, signal);
    const exceeded = new Map<string, { limits: Set<string>; pauseMs: number }>();
    const identity = await restoreLogs({
      host,
      config,
      logger,
      signal,
      logs,
      directory: join(dataDir, LOG),
      isCommitted: outcomesAt(point),
      brokerEpoch: RestoredState.brokerEpoch,
      reader: (stop) => new PacedDownloads(source, host.clock).reader(stop),
      onPlanned: async (missingBytes) => {
        if (isResumed) await this.#checkSpace(missingBytes, state);
        advance("totalBytes", missingBytes + lengthOf([...objects.values()].flat()));
      },
      onWritten: (bytes) => advance("doneBytes", bytes),
      onLogRestored: ({ topic, settings }, limits) => {
        for (const limit of limits)
          getOrCreate(exceeded, topic, () => ({ limits: new Set<string>(), pauseMs: restorePauseMs(settings) })).limits.add(limit);
        advance("donePartitions", 1);
      },
    });
    if (store !== null) storedBytes += await copyObjects(source, store, objects, signal, (blobs) => advance("doneBytes", lengthOf(blobs)));
    for (const [topic, { limits, pauseMs }] of [...exceeded].toSorted(([one], [other]) => (one < other ? -1 : 1)))
      state.pauseRetention(topic, [...limits].toSorted(), pauseMs);
    const directory = join(dataDir, CONTROLLER);
    await state.install({ directory, clusterId, from: source.url, logs: identity, store: store && { storeId, storedBytes } });
    await markIfSecured(host.disk, dataDir, point);
    await writeMetaProperties(host.disk, dataDir, { nodeId, clusterId });
    await markRestoreFinished(host.disk, dataDir);
    return storedBytes;
  }
}

interface Plan extends Pick<UnfinishedRestore, "clusterId" | "storeId"> {
  readonly point: pb.RestorePoint;
  readonly state: RestoredState;
  readonly logs: readonly PlannedLog[];
  readonly isResumed: boolean;
}

function lengthOf(blobs: readonly pb.BlobRef[]): number {
  return blobs.reduce((sum, { length }) => sum + length, 0);
}

function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20).toLocaleString("en-US")} MiB`;
}
