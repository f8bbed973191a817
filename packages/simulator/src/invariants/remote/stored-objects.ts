import assert from "node:assert";
import { getOrCreate, memoryCodecs } from "@ottla/host";
import { crc32c, pb } from "@ottla/protocol";
import { batchesOfWrite, type WrittenBatch } from "../../disk/replica-log.ts";
import { Violation } from "../violation.ts";

const POINT_HEADER_BYTES = 16;

/** The part of a remote log from an offset on. */
export interface RemoteContent {
  /** The keys of the objects that it needs. */
  readonly keys: ReadonlySet<string>;
  readonly batches: readonly WrittenBatch[];
  /** Whether those objects also have batches below the offset. */
  readonly hasEarlierBatches: boolean;
  readonly endOffset: number;
}

/** Reads the object store within one step of the simulation, and without the product's code. */
export class StoredObjects {
  readonly byKey = new Map<string, Uint8Array>();
  readonly #batches = new Map<string, readonly WrittenBatch[]>();

  /** @param who what needs the remote log, for the message
   * @throws Violation if an object is missing or damaged */
  content(who: string, upload: pb.RemoteUpload | undefined, from: number): RemoteContent {
    const keys = new Set<string>();
    const read = (blob: pb.BlobRef | undefined): Uint8Array => {
      if (blob === undefined || blob.length === 0) return new Uint8Array(0);
      keys.add(blob.key);
      const bytes = this.byKey.get(blob.key)?.subarray(blob.position, blob.position + blob.length);
      if (bytes === undefined) throw new Violation("B10", `${who} needs the object ${blob.key}, which is not in the store`);
      if (crc32c(bytes) !== blob.crc) throw new Violation("B9", `${who} has a wrong checksum for ${blob.key} at ${blob.position}`);
      return bytes;
    };
    const batchesOf = (extents: readonly pb.Extent[] = []): WrittenBatch[] =>
      extents.flatMap(({ level, blob, aborted, endOffset }) => {
        if (endOffset <= from) return [];
        const bytes = read(blob);
        if (level > 0) return batchesOf(pb.ExtentPage.decode(bytes).extents);
        read(aborted);
        return this.#parse(`${blob?.key} ${blob?.position} ${blob?.length}`, bytes);
      });
    const { log, replacement } = pb.Manifest.decode(read(upload?.manifest));
    batchesOf(replacement?.extents);
    const all = batchesOf(log?.extents);
    const batches = all.filter(({ lastOffset }) => lastOffset >= from);
    return { keys, batches, hasEarlierBatches: batches.length < all.length, endOffset: log?.endOffset ?? 0 };
  }

  #parse(id: string, bytes: Uint8Array): readonly WrittenBatch[] {
    return getOrCreate(this.#batches, id, () => batchesOfWrite(id, 0, [bytes]));
  }
}

export function decodePoint(bytes: Uint8Array): pb.RestorePoint {
  const body = memoryCodecs.decompressSync("gzip", bytes.subarray(POINT_HEADER_BYTES), 1 << 30);
  assert(body !== null, "gzip must be synchronous");
  return pb.RestorePoint.decode(body);
}
