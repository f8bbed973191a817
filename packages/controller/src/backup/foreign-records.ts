import { type Codecs, forEachConcurrently, type ObjectStore } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import {
  type BlobReader,
  blobReader,
  cutOf,
  extentsFrom,
  type ListedPoint,
  listPoints,
  readManifest,
  readPoint,
  topicsOf,
  unlessLost,
} from "@ottla/remote";
import type { State } from "../state/state.ts";

const PARTITIONS_AT_ONCE = 16;

/**
 * Finds the records that a take-over would lose: the records in the store's newest restore point that this cluster has not uploaded (B15).
 */
export class ForeignRecords {
  readonly #store: ObjectStore;
  readonly #codecs: Codecs;
  /** The newest point is cached, because a cluster that has found another owner of the store retries every few seconds. */
  #newest: pb.RestorePoint | null = null;
  /**
   * The results of {@link continues} for the uploads in `#newest`. They stay valid, because this cluster uploads nothing during the
   * conflict.
   */
  readonly #isContinued = new WeakMap<pb.RemoteUpload, boolean>();

  constructor(store: ObjectStore, codecs: Codecs) {
    this.#store = store;
    this.#codecs = codecs;
  }

  /**
   * @returns a description, for the operator, of the records that a take-over would lose; null if there are none
   * @throws ObjectStoreError
   */
  async describe(state: State, signal: AbortSignal): Promise<string | null> {
    const name = await this.#newestName(signal);
    if (name === undefined) return null;
    if (name.barrier !== this.#newest?.barrier) this.#newest = await unlessLost(readPoint(this.#store, this.#codecs, name, signal));
    // We do not fall back to an earlier point, because the unreadable point may have had more records.
    if (this.#newest === null)
      return `any records that only the other cluster has, which are unknown because restore point ${name.barrier} cannot be read`;
    const partitions = partitionsOf(this.#newest, state);
    const ahead = partitions.filter(({ endOffset, own }) => endOffset > (own?.endOffset ?? 0));
    const isOwnPoint = name.barrier === state.backup?.point && name.timeMs === state.backup.pointMs;
    const diverged = isOwnPoint ? [] : await this.#diverged(partitions, signal);
    const [first, ...others] = [...ahead, ...diverged];
    if (first === undefined) return null;
    const more = others.length > 0 ? ` and ${others.length} more partitions` : "";
    return `the records of ${first.name}${more} that only the other cluster ${ahead.length > 0 ? "has" : "may have"}`;
  }

  /** The partitions in which this cluster has uploaded at least as far as the other cluster, but perhaps different records. */
  async #diverged(partitions: readonly Compared[], signal: AbortSignal): Promise<Compared[]> {
    const read = blobReader(this.#store, signal);
    await forEachConcurrently(partitions, PARTITIONS_AT_ONCE, async ({ endOffset, own, theirs }) => {
      if (own === undefined || endOffset > own.endOffset || this.#isContinued.has(theirs)) return;
      this.#isContinued.set(theirs, (await unlessLost(continues(read, own, theirs))) === true);
    });
    return partitions.filter(({ theirs }) => this.#isContinued.get(theirs) === false);
  }

  async #newestName(signal: AbortSignal): Promise<ListedPoint | undefined> {
    const recent = this.#newest === null ? [] : await listPoints(this.#store, signal, this.#newest.barrier - 1);
    return recent.at(-1) ?? (await listPoints(this.#store, signal)).at(-1);
  }
}

/** A partition that has records in a restore point. */
interface Compared {
  readonly name: string;
  readonly endOffset: number;
  readonly theirs: pb.RemoteUpload;
  readonly own: pb.RemoteUpload | undefined;
}

function partitionsOf(point: pb.RestorePoint, { remoteLogs }: State): Compared[] {
  return topicsOf(point).flatMap(({ name, partitions }) =>
    partitions.flatMap(({ stored }) => {
      if (stored?.upload === undefined) return [];
      const { topicId, partition, startOffset, endOffset } = cutOf(stored);
      const own = remoteLogs.get(uuidFromBytes(topicId), partition)?.upload;
      return endOffset > startOffset ? { name: `${name}-${partition}`, endOffset, theirs: stored.upload, own } : [];
    }),
  );
}

/**
 * Whether both clusters have uploaded the same bytes for the extent that holds the other cluster's last offset. Comparing leader epochs
 * would prove nothing, because two copies of a cluster can choose the same epoch. An extent that has since been merged or compacted counts
 * as different.
 */
async function continues(read: BlobReader, own: pb.RemoteUpload, theirs: pb.RemoteUpload): Promise<boolean> {
  if (own.manifest?.key === theirs.manifest?.key) return true;
  const blobAtEnd = async (upload: pb.RemoteUpload): Promise<pb.BlobRef | undefined> => {
    const { log } = await readManifest(read, upload);
    for await (const { blob } of extentsFrom(read, log.extents, theirs.endOffset - 1)) return blob;
    return undefined;
  };
  const [one, other] = await Promise.all([blobAtEnd(own), blobAtEnd(theirs)]);
  return one !== undefined && one.length === other?.length && one.crc === other.crc;
}
