import { BoundedMap, type Codecs, type ObjectStore } from "@ottla/host";
import { type pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { blobReader, unlessLost } from "./blobs.ts";
import { emptyChain, readManifest } from "./extents.ts";
import { parseDataKey, type PointName } from "./keys.ts";
import { cutOf, listPoints, readPoint } from "./points.ts";

const MAX_POINTS_READ = 8;

export interface RecoveredChain {
  /**
   * The chain to use in place of the lost manifest's, with the same end offset. If the earlier manifest ends before that, one more extent
   * covers the remaining offsets, and refers to no readable blob.
   */
  readonly chain: pb.ExtentChain;
  /** The chain of the earlier manifest; `emptyChain` if none was found. */
  readonly known: pb.ExtentChain;
  /** The barrier of the restore point that has the earlier manifest; 0 if none was found. */
  readonly barrier: number;
}

/**
 * Finds an earlier manifest in the restore points to replace a lost one. The objects with the records are probably still there, but only a
 * manifest says where. The points that were read are cached, because one lost object usually held the manifests of many partitions.
 */
export class EarlierManifests {
  readonly #store: ObjectStore;
  readonly #codecs: Codecs;
  readonly #signal: AbortSignal;
  readonly #afterBarrier: number;
  #points: Promise<PointName[]> | null = null;
  readonly #uploads = new BoundedMap<number, Promise<Map<string, pb.RemoteUpload | undefined> | null>>(MAX_POINTS_READ);

  /** @param afterBarrier only later restore points are used */
  constructor(store: ObjectStore, codecs: Codecs, afterBarrier: number, signal: AbortSignal) {
    this.#store = store;
    this.#codecs = codecs;
    this.#afterBarrier = afterBarrier;
    this.#signal = signal;
  }

  /** @throws ObjectStoreError if the store fails */
  async recover(topicId: Uuid, partition: number, lost: pb.RemoteUpload, startOffset: number): Promise<RecoveredChain> {
    const { known, barrier } = (await this.#find(`${topicId}-${partition}`, lost)) ?? { known: emptyChain, barrier: 0 };
    if (known.endOffset === lost.endOffset) return { chain: known, known, barrier };
    const isContinued = known !== emptyChain && known.endOffset >= startOffset;
    const rest: pb.Extent = {
      level: 0,
      // No single byte has the checksum 0, so this extent stays unreadable even if the lost manifest's object comes back.
      blob: lost.manifest && { ...lost.manifest, length: 1, crc: 0 },
      baseOffset: isContinued ? known.endOffset : Math.min(startOffset, lost.endOffset),
      endOffset: lost.endOffset,
      sizeBytes: 0,
      maxTimestamp: -1,
      newestMs: known.extents.at(-1)?.newestMs ?? 0,
      uploadedMs: undefined,
      lastEpoch: lost.lastEpoch,
      abortedFrom: 0,
      aborted: undefined,
      open: isContinued ? known.open : [],
    };
    const extents = [...(isContinued ? known.extents : []), rest];
    return { chain: { ...known, extents, endOffset: lost.endOffset, open: [] }, known, barrier };
  }

  async #find(name: string, lost: pb.RemoteUpload): Promise<Omit<RecoveredChain, "chain"> | null> {
    const points = await (this.#points ??= listPoints(this.#store, this.#signal, this.#afterBarrier));
    let latest = generationOf(lost);
    for (let count = 0; count < MAX_POINTS_READ; count++) {
      const point = points.findLast(({ barrier }) => barrier <= latest);
      if (point === undefined) return null;
      latest = point.barrier - 1;
      const uploads = await this.#uploadsAt(point);
      if (uploads === null) continue;
      const upload = uploads.get(name);
      if (upload === undefined) return null;
      const isEarlier = upload.version < lost.version && upload.endOffset <= lost.endOffset;
      const manifest = isEarlier ? await unlessLost(readManifest(blobReader(this.#store, this.#signal), upload)) : null;
      if (manifest !== null) return { known: manifest.log, barrier: point.barrier };
      // This manifest cannot be used. All points since its upload refer to the same manifest, so they are skipped.
      latest = Math.min(latest, generationOf(upload));
    }
    return null;
  }

  #uploadsAt(point: PointName): Promise<Map<string, pb.RemoteUpload | undefined> | null> {
    const read = async (): Promise<Map<string, pb.RemoteUpload | undefined>> => {
      const { partitions } = await readPoint(this.#store, this.#codecs, point, this.#signal);
      return new Map(partitions.map((each) => [`${uuidFromBytes(cutOf(each).topicId)}-${cutOf(each).partition}`, each.upload]));
    };
    const uploads = this.#uploads.get(point.barrier) ?? unlessLost(read());
    this.#uploads.set(point.barrier, uploads);
    return uploads;
  }
}

function generationOf({ manifest }: pb.RemoteUpload): number {
  return parseDataKey(manifest?.key ?? "")?.generation ?? 0;
}
