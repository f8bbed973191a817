import type { Logger, ObjectStore, Random } from "@ottla/host";
import { uuidFromBytes } from "@ottla/protocol";
import { type Claim, listClaims, listPoints, writeClaim } from "@ottla/remote";
import { writeEvent } from "../cluster/events.ts";
import type { Replica } from "../replica.ts";
import type { State } from "../state/state.ts";
import { commit } from "./commit.ts";
import { StoreConflictError } from "./problems.ts";

const USE_NEW_PREFIX = "give this cluster a new prefix in remote.storage.url";

/** Makes sure, for one leadership, that this cluster is the only one that writes to the object store. */
export class StoreClaim {
  readonly #store: ObjectStore;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #replica: Replica;
  readonly #signal: AbortSignal;
  /** This cluster has written no point at a later barrier, not even by a request that seemed to fail. */
  #ownPointsTo: number;
  /** Kept for retries, so that a request whose response was lost leaves no second claim. */
  #newStoreId: string | null = null;

  constructor(store: ObjectStore, random: Random, logger: Logger, replica: Replica, signal: AbortSignal) {
    this.#store = store;
    this.#random = random;
    this.#logger = logger;
    this.#replica = replica;
    this.#signal = signal;
    this.#ownPointsTo = replica.state.backup?.barrier ?? 0;
  }

  beforeWritingPoint(barrier: number): void {
    this.#ownPointsTo = barrier;
  }

  /** @returns false if the store does not have the claim that the BackupRecord names
   * @throws StoreConflictError, ObjectStoreError */
  async check(clusterId: string): Promise<boolean> {
    return await this.#isHeld(await this.#listClaims(clusterId));
  }

  /** Claims the store unless this cluster has. In another store than before, the backup starts again.
   * @throws StoreConflictError, ObjectStoreError */
  async acquire(clusterId: string): Promise<void> {
    const { state, proposer } = this.#replica;
    const { url } = this.#store;
    const claims = await this.#listClaims(clusterId);
    if (await this.#isHeld(claims)) return;
    const conflict = this.#tieredConflict(state);
    if (conflict) throw conflict;
    // This is a copy of the data directory from before the backup was turned on, if the claim has points.
    if (claims.length > 0 && state.backup === null) await this.#rejectLaterPoints();
    const storeId = claims[0]?.storeId ?? (await this.#writeClaim(clusterId));
    const points = await listPoints(this.#store, this.#signal);
    const again = state.backup === null ? "" : ", which does not have its earlier backup; everything is uploaded again";
    const text = `The cluster is backed up to ${url}${again}`;
    const outcome = await commit(proposer, this.#signal, (entry) => {
      const lateConflict = this.#tieredConflict(entry.state);
      if (lateConflict) return lateConflict;
      const former = entry.state.backup;
      const barrier = Math.max(former?.barrier ?? 0, points.at(-1)?.barrier ?? 0);
      if (former !== null) entry.write({ case: "removeRemoteLogs", value: {} });
      const nothing = { point: 0, pointMs: 0, fingerprint: new Uint8Array(0), completeToMs: 0, storedBytes: 0, collectedMs: 0 };
      entry.write({ case: "backup", value: { storeId, barrier, pending: false, ...nothing, oldestPointMs: points[0]?.timeMs ?? 0 } });
      writeEvent(entry, "backup", {}, text);
      return barrier;
    });
    if (outcome instanceof Error) throw outcome;
    this.#ownPointsTo = outcome;
    this.#logger.info({ event: "backup" }, text);
  }

  /** This cluster can have several claims, if a former active controller was writing one too. */
  async #listClaims(clusterId: string): Promise<Claim[]> {
    const claims = await listClaims(this.#store, this.#signal);
    const other = claims.find((claim) => claim.clusterId !== clusterId);
    if (other === undefined) return claims;
    throw new StoreConflictError(
      `Cannot back up cluster ${clusterId} to ${this.#store.url}: cluster ${other.clusterId} has claimed it; ${USE_NEW_PREFIX}`,
    );
  }

  async #isHeld(claims: readonly Claim[]): Promise<boolean> {
    if (!claims.some(({ storeId }) => storeId === this.#replica.state.backup?.storeId)) return false;
    await this.#rejectLaterPoints();
    return true;
  }

  async #rejectLaterPoints(): Promise<void> {
    const listed = await listPoints(this.#store, this.#signal, this.#ownPointsTo);
    // A point may have been written during the listing.
    const newest = listed.findLast(({ barrier }) => barrier > this.#ownPointsTo);
    if (newest === undefined) return;
    throw new StoreConflictError(
      `Cannot back up to ${this.#store.url}: it has a restore point (number ${newest.barrier}) that these controllers did not make, so their data directories are an old copy or a clone; ${USE_NEW_PREFIX}`,
    );
  }

  async #writeClaim(clusterId: string): Promise<string> {
    const storeId = (this.#newStoreId ??= uuidFromBytes(this.#random.uuid()));
    await writeClaim(this.#store, { clusterId, storeId }, this.#signal);
    // Of two clusters that claim the store at the same time, at least one sees the other here. The other does before its first point.
    await this.#listClaims(clusterId);
    // A store that is emptied later must get another id.
    this.#newStoreId = null;
    return storeId;
  }

  #tieredConflict({ remoteLogs }: State): StoreConflictError | null {
    const count = [...remoteLogs.all()].filter(({ tiered }) => tiered).length;
    if (count === 0) return null;
    return new StoreConflictError(
      `Cannot back up to ${this.#store.url}: it is not the object store that has the records of ${count} tiered ${count === 1 ? "partition" : "partitions"}; set remote.storage.url to the previous store, or copy all of its objects to this one`,
    );
  }
}
