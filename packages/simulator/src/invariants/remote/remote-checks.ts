import { type pb, uuidFromBytes } from "@ottla/protocol";
import type { Ledger } from "../ledger.ts";
import { Violation } from "../violation.ts";
import { GroupOffsets, logOf } from "./group-offsets.ts";
import { openTransactions, remoteDifference } from "./remote-records.ts";
import { type Barrier, checkPoint, type GroupRoles } from "./restore-points.ts";
import { decodePoint, StoredObjects } from "./stored-objects.ts";

export interface RemoteChecksOptions extends GroupRoles {
  /** The setting remote.backup.retention.ms. */
  readonly retentionMs: number;
  /** The time of all wall clocks; null if some are wrong. */
  wallMs(): number | null;
  /** The true time. */
  monotonicMs(): number;
}

/** A restore point that is in the store. */
export interface StoredPoint {
  readonly point: pb.RestorePoint;
  readonly barrier: Barrier;
  /** When it was first stored, by the true time. */
  readonly storedMs: number;
  /** The objects that it needs. */
  readonly keys: ReadonlySet<string>;
}

/** Checks each change of the object store, and what the controllers commit about it (see docs/internals/invariants.md). */
export class RemoteChecks {
  readonly objects = new StoredObjects();
  /** By key. */
  readonly points = new Map<string, StoredPoint>();
  /** The newest record of the backup's progress. */
  backup: pb.BackupRecord | null = null;
  /** The newest barrier that was completed, with or without a new point. */
  completedBarrier = 0;
  /** How many objects were written, without those that say who owns the store. */
  uploads = 0;
  readonly #ledger: Ledger;
  readonly #options: RemoteChecksOptions;
  readonly #barriers = new Map<number, Barrier>();
  readonly #offsets = new GroupOffsets();
  /** The node that wrote each object, and its bytes. Removed objects stay. */
  readonly #written = new Map<string, { readonly nodeId: number; readonly bytes: Uint8Array }>();
  /** By log, as of the record that is being replayed: a later one in the same entry may change it. */
  readonly #leaders = new Map<string, number>();
  /** Compaction makes committed batches plain ones, so those below these offsets are uploaded without their transactions. */
  readonly #compactedBeforeBackup = new Map<string, number>();
  /** By producer id, the epoch and number of the transaction whose markers are being written. */
  readonly #ending = new Map<number, string>();
  /** The objects that each present manifest needs; null after a change. */
  #needed: Map<string, string> | null = null;

  constructor(ledger: Ledger, options: RemoteChecksOptions) {
    this.#ledger = ledger;
    this.#options = options;
  }

  /** Called once for each committed entry of the controllers' log. */
  onEntry(index: number, records: readonly pb.MetadataRecord[]): void {
    const before = this.backup;
    for (const each of records) {
      this.#offsets.replay(each);
      const { record } = each;
      if (record.case === "backup") this.#onBackup(record.value);
      else if (record.case === "markers") this.#onMarkers(index, record.value);
      else if (record.case === "removeMarkers") this.#ending.delete(record.value.producerId);
      else if (record.case === "remoteLog") this.#onRemoteLog(record.value);
      else if (record.case === "partition") this.#leaders.set(logOf(record.value), record.value.leader);
      else if (record.case === "removeTopic") this.#needed = null;
    }
    if (this.backup !== null && this.backup.barrier > (before?.barrier ?? 0))
      this.#barriers.set(this.backup.barrier, this.#barrierAt(index));
  }

  /** Called when a PUT takes effect. */
  onPut(nodeId: number, key: string, bytes: Uint8Array): void {
    if (!key.startsWith("claims/")) this.uploads += 1;
    this.objects.byKey.set(key, bytes);
    this.#ledger.runCheck(() => {
      const former = this.#written.get(key);
      if (former !== undefined && Buffer.compare(former.bytes, bytes) !== 0)
        throw new Violation("B9", `node ${nodeId} overwrote the object ${key}, which node ${former.nodeId} had written`);
      this.#written.set(key, { nodeId, bytes });
      if (key.startsWith("points/")) this.#onPoint(key, decodePoint(bytes));
    });
  }

  /** Called when a removal takes effect. */
  onRemoved(key: string): void {
    if (!this.objects.byKey.has(key)) return;
    this.#ledger.runCheck(() => (key.startsWith("points/") ? this.#onPointRemoved(key) : this.#checkUnneeded(key)));
    this.objects.byKey.delete(key);
  }

  /** The objects that are older than every restore point and that none needs (B11). */
  orphans(): string[] {
    const points = [...this.points.values()];
    const oldest = Math.min(...points.map(({ point }) => point.barrier));
    return [...this.objects.byKey.keys()].filter(
      (key) => Number(/^(?:packs|logs\/.*)\/(\d+)-/.exec(key)?.[1]) < oldest && !points.some(({ keys }) => keys.has(key)),
    );
  }

  /** Whether a restore point needs a shared object, or an object with a batch below the start of its log (B19). */
  mayKeepDeletedRecords(): boolean {
    return [...this.points.values()].some(
      ({ point, keys }) =>
        [...keys].some((key) => key.startsWith("packs/")) ||
        point.partitions.some(
          ({ upload, cut }) => this.objects.content("a restore point", upload, cut?.startOffset ?? 0).hasEarlierBatches,
        ),
    );
  }

  #barrierAt(index: number): Barrier {
    const partitions = Array.from(this.#ledger.metadata.partitions, ([log, { record }]) => {
      const { highWatermark, logStartOffset } = this.#ledger.committedLog(log);
      return [log, { leaderEpoch: record.leaderEpoch, highWatermark, startOffset: logStartOffset }] as const;
    });
    return { index, partitions: new Map(partitions), offsets: new Map(this.#offsets.all) };
  }

  #onBackup(backup: pb.BackupRecord): void {
    const before = this.backup;
    this.backup = backup;
    if (backup.completeToMs !== (before?.completeToMs ?? 0)) this.completedBarrier = backup.barrier;
    if (backup.point !== (before?.point ?? 0) && ![...this.points.values()].some(({ point }) => point.barrier === backup.point))
      throw new Violation("B1", `the controllers committed the restore point ${backup.point}, which is not in the store`);
  }

  #onMarkers(index: number, { producerId, producerEpoch, number, committed, partitions }: pb.MarkersRecord): void {
    // The record is written again as partitions confirm their markers.
    if (this.#ending.get(producerId) === `${producerEpoch} ${number}`) return;
    this.#ending.set(producerId, `${producerEpoch} ${number}`);
    for (const { topicId, partitions: indexes } of partitions)
      for (const partition of indexes)
        this.#ledger.committedLog(`${uuidFromBytes(topicId)}-${partition}`).onDecided(producerId, { index, committed });
  }

  #onRemoteLog(record: pb.RemoteLogRecord): void {
    const log = logOf(record);
    const committed = this.#ledger.committedLog(log);
    const { upload, startOffset } = record;
    const isNewUpload = upload?.version !== this.#ledger.remoteLogs.get(log)?.upload?.version;
    this.#ledger.remoteLogs.set(log, record);
    this.#needed = null;
    committed.logStartOffset = Math.max(committed.logStartOffset, startOffset, record.tiered ? 0 : committed.startOffset);
    if (upload === undefined || !isNewUpload) return;
    const where = `the manifest ${upload.version} of ${committed.name}`;
    const uploader = this.#written.get(upload.manifest?.key ?? "")?.nodeId;
    const leader = this.#leaders.get(log);
    const content = this.objects.content(where, upload, committed.logStartOffset);
    if (uploader !== undefined && uploader !== leader)
      throw new Violation("B7", `${where} was committed for node ${uploader}, but the leader is ${leader}`);
    if (upload.version === 1) this.#compactedBeforeBackup.set(log, committed.compactedTo);
    if (committed.lastLossEpoch >= 0) return;
    const difference = remoteDifference(committed, content, committed.logStartOffset, upload.endOffset);
    if (difference !== null) throw new Violation("B7", `${where}: ${difference}`);
    const checkedFrom = Math.max(committed.logStartOffset, this.#compactedBeforeBackup.get(log) ?? 0);
    for (const { baseOffset } of openTransactions(committed, upload.endOffset).values())
      if (baseOffset >= checkedFrom && baseOffset < upload.stableOffset)
        throw new Violation("B7", `${where} has the stable offset ${upload.stableOffset}, but a transaction is open from ${baseOffset}`);
  }

  #onPoint(key: string, point: pb.RestorePoint): void {
    // A former controller's PUT may take effect after the point has expired.
    if (point.barrier < (this.backup?.point ?? 0) && ![...this.points.values()].some((kept) => kept.point.barrier < point.barrier)) return;
    const barrier = this.#barriers.get(point.barrier);
    if (barrier === undefined) throw new Violation("B2", `the restore point ${point.barrier} was written before its barrier was committed`);
    const keys = checkPoint(point, { ledger: this.#ledger, objects: this.objects, barrier, groups: this.#options });
    this.points.set(key, { point, barrier, keys, storedMs: this.points.get(key)?.storedMs ?? this.#options.monotonicMs() });
  }

  #onPointRemoved(key: string): void {
    const barrier = this.points.get(key)?.point.barrier;
    if (barrier === undefined) return;
    this.points.delete(key);
    const untilMs = (this.#options.wallMs() ?? Infinity) - this.#options.retentionMs;
    if (![...this.points.values()].some(({ point }) => point.barrier > barrier && point.timeMs <= untilMs))
      throw new Violation("B10", `the restore point ${barrier} was removed, but no later one is as old as the retention time`);
    // The store's clock counts whole milliseconds.
    const storedUntilMs = this.#options.monotonicMs() - this.#options.retentionMs + 1;
    if (![...this.points.values()].some(({ point, storedMs }) => point.barrier > barrier && storedMs <= storedUntilMs))
      throw new Violation("B17", `the restore point ${barrier} was removed, but no later one has been stored for the retention time`);
  }

  #checkUnneeded(key: string): void {
    for (const { point, keys } of this.points.values())
      if (keys.has(key)) throw new Violation("B10", `the object ${key} was removed, but the restore point ${point.barrier} needs it`);
    this.#needed ??= this.#neededByManifests();
    const name = this.#needed.get(key);
    if (name !== undefined) throw new Violation("B10", `the object ${key} was removed, but the manifest of ${name} needs it`);
  }

  #neededByManifests(): Map<string, string> {
    const needed = new Map<string, string>();
    for (const [log, { upload }] of this.#ledger.remoteLogs) {
      if (!this.#ledger.metadata.partitions.has(log)) continue;
      const { name, logStartOffset } = this.#ledger.committedLog(log);
      for (const key of this.objects.content(`the manifest of ${name}`, upload, logStartOffset).keys) needed.set(key, name);
    }
    return needed;
  }
}
