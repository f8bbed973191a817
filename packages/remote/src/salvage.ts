import { type Codecs, forEachConcurrently, type ObjectStore, type Random } from "@ottla/host";
import { crc32c, pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { blobReader, unlessLost } from "./blobs.ts";
import { stableOffsetOf } from "./describe-extent.ts";
import { EarlierManifests } from "./earlier-manifests.ts";
import { readManifest, sizeFrom } from "./extents.ts";
import { newDataKey, PACKS } from "./keys.ts";
import { mendChain, type Mended } from "./mend.ts";
import { topicsOf } from "./point-topics.ts";
import { cutOf } from "./points.ts";

const PARTITIONS_AT_ONCE = 8;
const EVERYTHING = [{ from: 0, until: Infinity }];

/** A range of offsets whose records the backup has lost. */
export interface MissingOffsets {
  readonly topic: string;
  readonly partition: number;
  readonly fromOffset: number;
  /** Exclusive. */
  readonly untilOffset: number;
  /** The first offsets of earlier transactions that are presumed aborted, because their markers were among these offsets. */
  readonly abortedFrom: readonly number[];
}

/**
 * A view of a damaged backup that can be read without errors, because the offsets whose objects are lost appear to have no records. The new
 * manifests and pages of the view exist only in memory, and the backup is not changed. To find what is lost, the salvage downloads the
 * records once.
 */
export class Salvage {
  /** A read-only view of the backup's store that also has the new manifests and pages, which exist only in memory. */
  readonly store: ObjectStore;
  readonly #objects = new Map<string, Uint8Array>();
  readonly #earlier: EarlierManifests;
  readonly #random: Random;
  readonly #signal: AbortSignal;

  /** @param afterBarrier a lost manifest is replaced only from restore points with a higher number */
  constructor(
    source: ObjectStore,
    { codecs, random }: { readonly codecs: Codecs; readonly random: Random },
    signal: AbortSignal,
    afterBarrier = 0,
  ) {
    this.#earlier = new EarlierManifests(source, codecs, afterBarrier, signal);
    this.#random = random;
    this.#signal = signal;
    this.store = {
      url: source.url,
      get: async (key, range, stop) => {
        const bytes = this.#objects.get(key);
        if (bytes === undefined) return await source.get(key, range, stop);
        return range === null ? bytes.slice() : bytes.slice(range.position, range.position + range.length);
      },
      list: (prefix, after, stop) => source.list(prefix, after, stop),
      put: () => Promise.reject(new Error("A backup that is being salvaged is only read")),
      remove: () => Promise.reject(new Error("A backup that is being salvaged is only read")),
      close: () => source.close(),
    };
  }

  /**
   * @param isWanted selects the topics to salvage; the others are left as they are
   * @throws ObjectStoreError if the store fails
   */
  async point(
    point: pb.RestorePoint,
    isWanted: (topic: string) => boolean = () => true,
  ): Promise<{ readonly point: pb.RestorePoint; readonly missing: MissingOffsets[] }> {
    const partitions = topicsOf(point).flatMap(({ name, partitions: all }) =>
      all.flatMap(({ stored }) => (stored !== undefined && isWanted(name) ? { topic: name, stored, missing: [] as MissingOffsets[] } : [])),
    );
    const salvaged = new Map<pb.PointPartition, pb.PointPartition>();
    await forEachConcurrently(partitions, PARTITIONS_AT_ONCE, async ({ topic, stored, missing }) => {
      if (stored.upload === undefined) return;
      const { topicId, partition, startOffset } = cutOf(stored);
      const result = await this.partition(uuidFromBytes(topicId), partition, stored.upload, startOffset);
      salvaged.set(stored, { ...stored, upload: result.upload });
      let previousFrom = -1;
      for (const { from, until } of result.dropped) {
        const abortedFrom = result.abortedFrom.filter((offset) => previousFrom <= offset && offset < from);
        missing.push({ topic, partition, fromOffset: from, untilOffset: until, abortedFrom });
        previousFrom = from;
      }
    });
    return {
      point: { ...point, partitions: point.partitions.map((each) => salvaged.get(each) ?? each) },
      missing: partitions.flatMap(({ missing }) => missing),
    };
  }

  /**
   * @param neededFrom the extents that end at or below this offset are neither read nor changed
   * @throws ObjectStoreError if the store fails
   */
  async partition(
    topicId: Uuid,
    partition: number,
    upload: pb.RemoteUpload,
    startOffset: number,
    neededFrom = startOffset,
  ): Promise<Pick<Mended, "dropped" | "abortedFrom"> & { readonly upload: pb.RemoteUpload }> {
    const read = blobReader(this.store, this.#signal);
    const manifest = await unlessLost(readManifest(read, upload));
    const before = manifest?.log ?? (await this.#earlier.recover(topicId, partition, upload, startOffset)).chain;
    const write = (blobs: readonly Uint8Array[]): Promise<pb.BlobRef[]> => Promise.resolve(blobs.map((bytes) => this.#keep(bytes)));
    const all = { suspect: [{ from: neededFrom, until: Infinity }], givenUp: EVERYTHING, maxExtents: Infinity };
    const { chain, isChanged, dropped, abortedFrom } = await mendChain(before, { read, startOffset, ...all, copy: null, write });
    if (!isChanged && manifest !== null && manifest.replacement === undefined) return { upload, dropped, abortedFrom };
    const salvaged: pb.RemoteUpload = {
      ...upload,
      manifest: this.#keep(pb.Manifest.encode({ log: chain, replacement: undefined })),
      stableOffset: stableOffsetOf(chain),
      lastEpoch: chain.extents.at(-1)?.lastEpoch ?? -1,
      sizeBytes: await sizeFrom(read, chain.extents, neededFrom),
    };
    return { upload: salvaged, dropped, abortedFrom };
  }

  #keep(bytes: Uint8Array): pb.BlobRef {
    const key = newDataKey(PACKS, 0, this.#random);
    this.#objects.set(key, new Uint8Array(bytes));
    return { key, position: 0, length: bytes.length, crc: crc32c(bytes) };
  }
}
