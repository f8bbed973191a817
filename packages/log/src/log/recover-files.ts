import { isMissing, removeIfExists, withFile } from "@ottla/host";
import type { Mark } from "../directory/mark.ts";
import type { DirectoryResources } from "../directory/directory-resources.ts";
import { removeIndexFiles } from "../segment/index-files.ts";
import { compactedBaseOf, type Segment, segmentBaseOf, segmentName } from "../segment/segment.ts";
import { rewriteInPlace } from "./damaged-file.ts";

// File operations for the recovery of a log.

/**
 * Lists the base offsets of a log's segment files in order. Returns null if the log has no directory. Also removes files of interrupted
 * deletions and compactions.
 */
export async function listSegmentBases(resources: DirectoryResources, path: string): Promise<number[] | null> {
  const names = await resources.disk.list(path).catch((error: unknown) => {
    if (isMissing(error)) return null;
    throw error;
  });
  if (names === null) return null;
  const leftovers = names.filter((name) => name.endsWith(".deleted") || compactedBaseOf(name) !== null);
  for (const name of leftovers) await removeIfExists(resources.disk, `${path}/${name}`);
  const bases = names.map(segmentBaseOf).filter((base) => base !== null);
  return bases.sort((a, b) => a - b);
}

export async function measureSegment(
  resources: DirectoryResources,
  directory: string,
  base: number,
): Promise<{ path: string; bytes: number }> {
  const path = `${directory}/${segmentName(base)}`;
  return { path, bytes: await withFile(resources.disk, path, "read", (file) => file.size()) };
}

export async function removeSegments(resources: DirectoryResources, directory: string, bases: readonly number[]): Promise<void> {
  const { disk, files } = resources;
  for (const base of bases) {
    const path = `${directory}/${segmentName(base)}`;
    // Drops the file from the cache of open files, which closes it without a sync.
    files.closeWithoutSync(path);
    await disk.remove(path);
    await removeIndexFiles(disk, directory, base);
  }
  if (bases.length > 0) await disk.syncDirectory(directory);
}

/**
 * Syncs all batches beyond `mark`, the position up to which the log is known to be synced. They are written again first: after an earlier
 * failed sync the kernel may count them as written although they never reached the disk.
 */
export async function makeDurable(
  resources: DirectoryResources,
  directory: string,
  segments: readonly Segment[],
  mark: Mark,
): Promise<void> {
  for (const segment of segments) {
    if (!segment.onDisk || segment.base < mark.segmentBase) continue;
    const open = await resources.files.acquire(`${directory}/${segmentName(segment.base)}`, "write");
    try {
      await rewriteInPlace(open.file, segment.base === mark.segmentBase ? mark.position : 0, segment.writtenBytes);
      await open.file.sync();
    } finally {
      resources.files.release(open);
    }
  }
  await resources.disk.syncDirectory(directory);
  // Syncs the data directory too, so that the name of the log's own directory survives a power failure.
  await resources.syncRootDirectory();
}
