import type { MemoryBucket } from "@ottla/host";
import { crc32c, pb, uuidFromBytes } from "@ottla/protocol";
import { unionOf } from "@ottla/remote";
import { decodePoint } from "../invariants/remote/stored-objects.ts";

/** What a store has of one remote log. */
export interface StoredLog {
  /** The objects that it needs, as far as that can be read. */
  readonly keys: ReadonlySet<string>;
  /** If so, `unreadable` has all its offsets. */
  readonly isManifestLost: boolean;
  readonly unreadable: readonly pb.OffsetRange[];
}

export const isWhole = ({ isManifestLost, unreadable }: StoredLog): boolean => !isManifestLost && unreadable.length === 0;

export const rangesText = (ranges: readonly pb.OffsetRange[]): string =>
  ranges.map(({ from, until }) => `${from} to ${until - 1}`).join(", ") || "nothing";

/** Reads a remote log from an offset on, within one step and without the product's reader. */
export function storedLog(bucket: MemoryBucket, upload: pb.RemoteUpload | undefined, from: number): StoredLog {
  const keys = new Set<string>();
  const read = (blob: pb.BlobRef | undefined): Uint8Array | null => {
    if (blob === undefined || blob.length === 0) return new Uint8Array(0);
    keys.add(blob.key);
    const bytes = bucket.get(blob.key)?.subarray(blob.position, blob.position + blob.length);
    return bytes !== undefined && crc32c(bytes) === blob.crc ? bytes : null;
  };
  const unreadableOf = (extents: readonly pb.Extent[] = []): pb.OffsetRange[] =>
    extents.flatMap(({ level, blob, aborted, baseOffset, endOffset }) => {
      if (endOffset <= from) return [];
      const bytes = read(blob);
      if (bytes === null || read(aborted) === null) return [{ from: Math.max(baseOffset, from), until: endOffset }];
      return level > 0 ? unreadableOf(pb.ExtentPage.decode(bytes).extents) : [];
    });
  const manifest = read(upload?.manifest);
  const unreadable =
    manifest === null ? [{ from, until: upload?.endOffset ?? 0 }] : unreadableOf(pb.Manifest.decode(manifest).log?.extents);
  return { keys, isManifestLost: manifest === null, unreadable: unionOf(unreadable) };
}

/** The logs of the restore point with the highest number, by the names of their partitions; null if there is no point to be read. */
export function newestPoint(bucket: MemoryBucket): { readonly barrier: number; readonly logs: ReadonlyMap<string, StoredLog> } | null {
  const point = readPoint(bucket.get(bucket.keys("points/").at(-1) ?? ""));
  if (point === null) return null;
  const topics = new Map(
    point.facts.flatMap(({ record }) => (record.case === "topic" ? [[uuidFromBytes(record.value.topicId), record.value.name]] : [])),
  );
  const logs = point.partitions.flatMap(({ cut, upload }): [string, StoredLog][] =>
    cut === undefined ? [] : [[`${topics.get(uuidFromBytes(cut.topicId))}-${cut.partition}`, storedLog(bucket, upload, cut.startOffset)]],
  );
  return { barrier: point.barrier, logs: new Map(logs) };
}

function readPoint(bytes: Uint8Array | undefined): pb.RestorePoint | null {
  try {
    return bytes === undefined ? null : decodePoint(bytes);
  } catch {
    // The checksum of its compression is wrong.
    return null;
  }
}
