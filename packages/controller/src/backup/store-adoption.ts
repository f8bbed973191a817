import type { ObjectStore } from "@ottla/host";
import { pb, uuidFromBytes } from "@ottla/protocol";
import {
  audit,
  type AuditFinding,
  BackupError,
  listOwnership,
  listPoints,
  LOGS,
  type Ownership,
  PACKS,
  readPoint,
  unlessLost,
  without,
  writeClaim,
} from "@ottla/remote";
import { writeEvent } from "../cluster/events.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { commit } from "./commit.ts";
import { BackupDelayedError, IncompleteStoreError, leaderlessPartitions, problem, StoreConflictError, USE_NEW_PREFIX } from "./problems.ts";
import { giveUpCommand, missingProblems } from "./remote-damage.ts";
import type { StoreClaimOptions } from "./store-claim.ts";
import type { Survey } from "./store-survey.ts";

export interface Adoption {
  readonly listed: Ownership;
  readonly found: Survey;
  readonly place: number;
  readonly watchMs: number;
  /** Whether an operator has run `ottla backup take-over`. */
  readonly takesOver: boolean;
  /** Whether a copy of this cluster has written to the store. */
  readonly isForeign: boolean;
}

/**
 * Makes a store the cluster's own by writing a claim, an empty object whose name has the cluster id and a random store id. That happens
 * with the cluster's first store, after a change of remote.storage.url, and in a take-over. The store id is new each time, so that brokers
 * that still have the previous URL cannot commit uploads.
 */
export class StoreAdoption {
  readonly #options: StoreClaimOptions;
  /** Kept for retries, so that a request whose response was lost leaves no second claim. */
  #newStoreId: string | null = null;

  constructor(options: StoreClaimOptions) {
    this.#options = options;
  }

  /** @throws StoreConflictError */
  rejectClaimOfOther({ claims }: Ownership): void {
    const other = claims.find(({ clusterId }) => clusterId !== this.#options.replica.clusterId);
    if (other !== undefined) throw this.#conflict(`cluster ${other.clusterId} has claimed it; ${USE_NEW_PREFIX}`);
  }

  /**
   * Rejects a store whose newest restore point belongs to another cluster. Call it if the store has no claims. Such a store may still hold
   * a backup, because claims are empty objects, which some tools leave out when they copy a store.
   * @throws StoreConflictError, ObjectStoreError
   */
  async rejectBackupOfOther(): Promise<void> {
    const { host, store, replica, signal } = this.#options;
    const newest = (await listPoints(store, signal)).at(-1);
    const point = newest && (await unlessLost(readPoint(store, host.codecs, newest, signal)));
    if (point && point.clusterId !== replica.clusterId)
      throw this.#conflict(`it has the backup of cluster ${point.clusterId}; ${USE_NEW_PREFIX}`);
  }

  /** @returns the barrier from which the backup continues
   * @throws StoreConflictError, ObjectStoreError */
  async adopt(adoption: Adoption): Promise<number> {
    const { host, logger, store, replica, signal } = this.#options;
    const { listed, found } = adoption;
    const { state, proposer } = replica;
    const logs = [...state.remoteLogs.all()];
    const findings = found.store === "same" ? [] : await audit({ store, random: host.random, logs, sampleBytes: 0 }, signal);
    this.#requireOnlyCopies(findings);
    const manifests = logs.filter(({ upload }) => upload?.manifest !== undefined).length;
    const hasManifests = findings.filter(({ isManifestLost }) => isManifestLost).length < manifests;
    const points = await listPoints(store, signal);
    if (!adoption.takesOver && listed.claims.length === 0) {
      const traces = listed.owners.length + points.length;
      // A directory with a single owner object or point may still be unmounted, because a write that was under way during the unmount ends
      // up in the mount point.
      if (traces <= 1) this.#rejectUnmountedDirectory(adoption.place);
      if (traces === 0 && !hasManifests) await this.#rejectUnknownObjects();
    }
    const continues = found.store === "same" || hasManifests;
    // A store that cannot continue the earlier backup is not adopted while a partition has no leader. That partition may have lost its
    // replicas and need the previous store, without having reported the loss yet.
    const leaderless = continues || manifests === 0 ? [] : leaderlessPartitions(state);
    if (leaderless.length > 0) throw new BackupDelayedError(leaderless);

    const claim = await this.#writeClaim();
    const outcome = await commit(proposer, signal, (entry) => {
      const former = entry.state.backup;
      const startsAgain = former !== null && !continues && ![...entry.state.remoteLogs.all()].some(({ tiered }) => tiered);
      if (startsAgain) entry.write({ case: "removeRemoteLogs", value: {} });
      const barrier = Math.max(former?.barrier ?? 0, points.at(-1)?.barrier ?? 0);
      const value = pb.BackupRecord.create({
        storeId: claim.storeId,
        barrier,
        oldestPointMs: points[0]?.timeMs ?? 0,
        storedBytes: startsAgain ? 0 : (former?.storedBytes ?? 0),
        minFloor: barrier + 1,
        ownership: ownershipAfter(entry, adoption, claim.modifiedMs, barrier),
      });
      entry.write({ case: "backup", value });
      const how = found.store === "same" ? ", which it has taken over" : startsAgain ? AGAIN : "";
      const text = `The cluster is backed up to ${store.url}${how}`;
      writeEvent(entry, "backup", {}, text);
      return { barrier, text };
    });
    // The id is forgotten, so that the next adoption gets a new id, even if it adopts the same store after that store was emptied.
    this.#newStoreId = null;
    logger.info({ event: "backup" }, outcome.text);
    // A failure to remove the old claims is ignored. They do no harm, and the next adoption tries again.
    const replaced = listed.claims.filter(({ storeId }) => storeId !== claim.storeId).map(({ key }) => key);
    if (replaced.length > 0) void store.remove(replaced, signal).catch(() => {});
    return outcome.barrier;
  }

  /**
   * Rejects a new store that lacks records which no broker can upload again: the older records of tiered partitions, and the records of a
   * partition that has lost its replicas (B16).
   */
  #requireOnlyCopies(findings: readonly AuditFinding[]): void {
    const { store, replica } = this.#options;
    const missing = findings
      .map((finding) => ({ ...finding, ranges: without(finding.ranges, finding.log.damage?.givenUp ?? []) }))
      .filter(({ log, ranges }) => (log.tiered || (log.damage?.lost.length ?? 0) > 0) && ranges.length > 0);
    if (missing.length === 0) return;
    const partitions = `${missing.length} ${missing.every(({ log }) => log.tiered) ? "tiered " : ""}${missing.length === 1 ? "partition" : "partitions"}`;
    const reason = `Cannot back up to ${store.url}: it lacks records of ${partitions}; ${isDirectory(store) ? "make sure that it is mounted, " : ""}set remote.storage.url to the previous store, or copy all of its objects to this one`;
    const advice = (topic: string): string =>
      `if no store has these records any more, you can keep those that the leader has and give up the rest with ${giveUpCommand(topic)}`;
    const problems = missing.flatMap(({ log, ranges }) => missingProblems(replica.state, log, ranges, advice));
    throw new IncompleteStoreError(reason, [problem(reason), ...problems], missing);
  }

  /**
   * Rejects a directory that has lost this cluster's claim, as after an unmount. Otherwise the backup would go to the local disk, and be
   * hidden by the next mount.
   */
  #rejectUnmountedDirectory(place: number): void {
    const { store, replica } = this.#options;
    if (isDirectory(store) && replica.state.backup?.ownership?.place === place)
      throw this.#conflict(
        "the directory no longer has this cluster's backup; mount its file system, or if the backup is gone for good, begin a new backup with ottla backup take-over",
      );
  }

  /**
   * Rejects a store that has objects but no claim. The objects may be the tiered records of a restored cluster that has not been started
   * yet. This cluster would delete them, because none of its restore points refers to them.
   */
  async #rejectUnknownObjects(): Promise<void> {
    const { store, signal } = this.#options;
    for (const prefix of [LOGS, PACKS])
      for await (const { key } of store.list(prefix, "", signal))
        throw this.#conflict(
          `it has objects of an unknown cluster, such as ${key}; ${USE_NEW_PREFIX}, or let them be deleted with ottla backup take-over`,
        );
  }

  async #writeClaim(): Promise<Ownership["claims"][number]> {
    const { host, store, replica, signal } = this.#options;
    const storeId = (this.#newStoreId ??= uuidFromBytes(host.random.uuid()));
    await writeClaim(store, { clusterId: replica.clusterId ?? "", storeId }, signal);
    // If two clusters claim the store at the same time, at least one of them sees the other's claim in this listing. A cluster that misses
    // the other's claim here sees it when it lists the claims again, before it writes its first point.
    const listed = await listOwnership(store, signal);
    this.rejectClaimOfOther(listed);
    const claim = listed.claims.find((each) => each.storeId === storeId);
    if (claim === undefined)
      throw new BackupError(
        "UNUSABLE_STORE",
        `Cannot use ${store.url}: it does not list an object that was just written; use a store that does`,
      );
    return claim;
  }

  #conflict(why: string): StoreConflictError {
    const { store, replica } = this.#options;
    return new StoreConflictError(`Cannot back up cluster ${replica.clusterId} to ${store.url}: ${why}`);
  }
}

function isDirectory({ url }: ObjectStore): boolean {
  return url.startsWith("file:");
}

const AGAIN = ", which does not have its earlier backup; everything is uploaded again";

function ownershipAfter({ state }: PendingEntry, adoption: Adoption, claimMs: number | undefined, barrier: number): pb.StoreOwnership {
  const { found, place, watchMs, takesOver, isForeign } = adoption;
  const former = state.backup?.ownership ?? pb.StoreOwnership.create({ watchMs });
  const overruled = (takesOver || found.store === "copy") && { number: found.lastNumber, takenOverAt: found.lastNumber + 1 };
  const mayHaveForeignPoints = isForeign || found.hasRival;
  return { ...former, place, claimMs: claimMs ?? 0, ...overruled, foreignTo: mayHaveForeignPoints ? barrier : former.foreignTo };
}
