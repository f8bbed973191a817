import { isMissing, removeIfExists } from "@ottla/host";
import { removeIndexFiles } from "../segment/index-files.ts";
import type { Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";
import { clipDamage } from "./damage.ts";

/**
 * Deletes the files of segments. They are renamed durably at once and removed in the background. Reads in progress go on with the open
 * files.
 */
export async function deleteSegments(core: LogCore, segments: readonly Segment[]): Promise<void> {
  const { disk, files, indexes } = core.resources;
  const renamed: string[] = [];
  for (const segment of segments) {
    indexes.release(segment);
    const path = core.filePath(segment);
    // The saved state does not say whether an empty segment has a file.
    if (!segment.onDisk && !(segment.sizeBytes === 0 && (await disk.exists(path)))) continue;
    files.closeWithoutSync(path);
    try {
      await disk.rename(path, `${path}.deleted`);
      renamed.push(`${path}.deleted`);
    } catch (error) {
      // Somebody else has deleted the file, perhaps to free space.
      if (!isMissing(error)) throw error;
    }
    await removeIndexFiles(disk, core.path, segment.base);
  }
  if (renamed.length === 0) return;
  await disk.syncDirectory(core.path);
  core.inBackground("remove deleted segments", removeAll(core, renamed));
}

async function removeAll(core: LogCore, paths: readonly string[]): Promise<void> {
  for (const path of paths) await removeIfExists(core.resources.disk, path);
}

/** Advances the log start offset, durably, and then deletes the segments below it, except the active one.
 * @returns the deleted segments */
export async function raiseStart(core: LogCore, offset: number): Promise<Segment[]> {
  const { active } = core;
  const deleted = core.segments.filter((segment) => segment !== active && segment.endOffset <= offset);
  core.startOffset = offset;
  core.epochs.raiseStart(offset); // the leader epoch cache
  core.segments = core.segments.filter((segment) => !deleted.includes(segment));
  core.damage = clipDamage(core.damage, core.segments, offset, Infinity); // the ranges of offsets that cannot be read
  core.version++; // makes reads in progress retry
  core.notifyProgress(); // tells the log's owner that its offsets have changed
  await core.saveState();
  core.durableStart = Math.max(core.durableStart, offset);
  core.notifyProgress();
  await deleteSegments(core, deleted);
  return deleted;
}
