import { type Clock, type Codecs, Limiter, type ObjectStore, ObjectStoreError, type Random } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import {
  type BlobReader,
  blobReader,
  EarlierManifests,
  listOwnership,
  type Manifest,
  ObjectWriter,
  readManifest,
  unlessLost,
} from "@ottla/remote";
import type { Leader } from "../partition/leader/leader.ts";
import { type PartitionUpload, type UploadGoal, uploadPartition } from "./partition-upload.ts";
import { Renewals } from "./renewals.ts";
import { type KnownManifest, lostManifestError, suspectsOf } from "./repair.ts";

/** A round is committed with one command to the controllers. These limits keep a round short, so that a failure wastes little work. */
const PARTITIONS_PER_ROUND = 5000;
const OBJECTS_PER_ROUND = 32;
const PARTITIONS_AT_ONCE = 4;
/**
 * Many manifests are read at once, because they are small, and a broker that has just become the leader of many partitions needs them all.
 */
const MANIFESTS_AT_ONCE = 32;

export interface UploaderOptions {
  readonly store: ObjectStore;
  /** The hash of this broker's remote.storage.url. */
  readonly place: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly objectBytes: number;
  readonly signal: AbortSignal;
  commit(command: pb.ChangeRemoteLogsCommand): Promise<pb.ChangeRemoteLogsReply>;
}

export interface UploadFailure {
  readonly goal: UploadGoal;
  readonly error: unknown;
}

/** Uploads partitions in rounds, one round at a time. The partitions of a round share objects, and one command that commits them. */
export class Uploader {
  readonly renewals: Renewals;
  readonly #options: UploaderOptions;
  readonly #read: BlobReader;
  /** The last manifest that each leader has read or committed. */
  readonly #manifests = new WeakMap<Leader, { readonly version: number; readonly key: string; readonly manifest: Manifest }>();
  /** The last round in which each leader had its turn. */
  readonly #turns = new WeakMap<Leader, number>();
  #round = 0;
  #verifiedStoreId = "";

  constructor(options: UploaderOptions) {
    this.#options = options;
    this.renewals = new Renewals(options.clock);
    this.#read = blobReader(options.store, options.signal);
  }

  /** Whether the leader is in the middle of uploading its compacted log again, to replace the earlier upload. */
  isReplacing(leader: Leader): boolean {
    return this.#manifests.get(leader)?.manifest.replacement !== undefined;
  }

  /**
   * @param endsEarly returns true if the extents that have not been started should be left to a later round
   * @returns the partitions that have failed for a reason of their own
   * @throws when the store or the controllers fail
   */
  async runRound(
    wanted: readonly UploadGoal[],
    { storeId, barrier: generation, ownership }: pb.BackupRecord,
    endsEarly = (): boolean => false,
  ): Promise<UploadFailure[]> {
    const { store, clock, random, codecs, objectBytes, signal, commit } = this.#options;
    // A copy of the store has the same claim, so only the URL tells the two apart.
    if (ownership !== undefined && ownership.place !== this.#options.place) throw otherStoreError(store);
    await this.#verifyStore(
      storeId,
      wanted.some((goal) => suspectsOf(goal).length > 0),
    );
    const turnOf = ({ leader }: UploadGoal): number => this.#turns.get(leader) ?? 0;
    const goals = wanted.toSorted((a, b) => turnOf(a) - turnOf(b)).slice(0, PARTITIONS_PER_ROUND);
    const objects = new ObjectWriter({ store, random, generation, objectBytes, signal });
    const earlier = ownership === undefined ? null : new EarlierManifests(store, codecs, ownership.foreignTo, signal);
    const [manifestSlots, uploadSlots] = [new Limiter(MANIFESTS_AT_ONCE), new Limiter(PARTITIONS_AT_ONCE)];
    const uploads: (PartitionUpload & { readonly goal: UploadGoal })[] = [];
    const failures: UploadFailure[] = [];
    // After the first failure of the store, the remaining partitions are skipped. Otherwise each of them would wait for its own timeout.
    let outage: unknown = null;
    this.#round++;
    const upload = async (goal: UploadGoal): Promise<void> => {
      const { leader } = goal;
      try {
        const manifest = await manifestSlots.run(async () => (outage === null ? this.#manifestOf(goal) : null));
        await uploadSlots.run(async () => {
          if (manifest === null || outage !== null || objects.sizeBytes >= OBJECTS_PER_ROUND * objectBytes || endsEarly()) return;
          this.#turns.set(leader, this.#round);
          const keepsReplacement = this.renewals.isUnderWay(leader);
          const round = { objects, objectBytes, clock, read: this.#read, earlier, keepsReplacement, endsEarly };
          const done = await uploadPartition(goal, manifest, round);
          const { upload: uploaded, damage } = done.change;
          if (done.manifest === null) failures.push({ goal, error: lostManifestError(goal) });
          // A renewal that has found nothing to do has nothing to commit.
          if (goal.renewal !== undefined && uploaded === undefined && damage === undefined) this.renewals.onProgress(goal, done.renewsFrom);
          else if (done.manifest !== null || damage !== undefined) uploads.push({ goal, ...done });
        });
      } catch (error) {
        const isOfStore = error instanceof ObjectStoreError;
        // A renewal reads old objects, which a working store may refuse, for example after it has archived them. That must not waste the
        // uploads of the other partitions.
        if (signal.aborted || (isOfStore && goal.renewal === undefined)) outage ??= error;
        else failures.push({ goal, error });
        if (!isOfStore) this.renewals.onFailed(goal);
      }
    };
    await Promise.all(goals.map(upload));
    // A manifest is committed only after everything that it refers to is stored.
    await objects.finish();
    if (outage !== null) throw outage;
    if (uploads.length === 0) return failures;
    const { outcomes } = await commit({
      storeId,
      generation,
      uploadedBytes: objects.sizeBytes,
      changes: uploads.map(({ change }) => change),
    });
    for (const [at, { goal, change, manifest, renewsFrom }] of uploads.entries()) {
      const { errorCode = 0, errorMessage } = outcomes[at] ?? {};
      if (errorCode !== 0) failures.push({ goal, error: new Error(errorMessage) });
      else if (change.upload !== undefined && manifest !== null) this.#remember(goal.leader, change.upload, manifest);
      if (change.damage !== undefined) this.renewals.onFailed(goal);
      else if (errorCode === 0) this.renewals.onProgress(goal, renewsFrom);
    }
    return failures;
  }

  async #manifestOf(goal: UploadGoal): Promise<KnownManifest> {
    const { leader, remote } = goal;
    const upload = remote?.upload;
    const known = this.#manifests.get(leader);
    const remembered =
      known !== undefined && known.version === upload?.version && known.key === upload.manifest?.key ? known.manifest : null;
    if (remembered !== null && suspectsOf(goal).length === 0) return { manifest: remembered, isLost: false };
    const manifest = await unlessLost(readManifest(this.#read, upload));
    if (manifest !== null) this.#remember(leader, upload, manifest);
    return { manifest: manifest ?? remembered, isLost: manifest === null };
  }

  #remember(leader: Leader, upload: pb.RemoteUpload | undefined, manifest: Manifest): void {
    this.#manifests.set(leader, { version: upload?.version ?? 0, key: upload?.manifest?.key ?? "", manifest });
  }

  /**
   * Checks that this broker uses the same store as the controllers. Objects in another store would be in no restore point.
   * @param isRepair check again even if an earlier check passed, because a store that has been swapped or unmounted since would make every
   * object seem lost
   */
  async #verifyStore(storeId: string, isRepair: boolean): Promise<void> {
    const { store, signal } = this.#options;
    if (this.#verifiedStoreId === storeId && !isRepair) return;
    if (!(await listOwnership(store, signal)).claims.some((claim) => claim.storeId === storeId)) throw otherStoreError(store);
    this.#verifiedStoreId = storeId;
  }
}

function otherStoreError({ url }: ObjectStore): Error {
  return new Error(
    `${url} is not the object store that the controllers use: give all nodes the same remote.storage.url, and if it is a directory, one that they share`,
  );
}
