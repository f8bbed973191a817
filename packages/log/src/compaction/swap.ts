import { type Disk, isMissing, removeIfExists } from "@ottla/host";
import type { DirectoryResources } from "../directory/directory-resources.ts";
import type { Mark } from "../directory/mark.ts";
import type { LogCore } from "../log/core.ts";
import type { DamageRange } from "../log/damage.ts";
import { removeIndexFiles } from "../segment/index-files.ts";
import { compactedName, type Segment, segmentBaseOf, segmentName } from "../segment/segment.ts";
import type { CompactionState } from "./compaction-state.ts";

/** The other parts of a log's state that change together with a swap. */
export interface SwapChanges {
  readonly compaction: Omit<CompactionState, "swap">;
  readonly damage: DamageRange[];
  /**
   * The synced mark is the byte position up to which the log is synced. If the mark is in the rewritten segment, its position changes, and
   * this is the new mark. Null leaves the mark as it is.
   */
  readonly syncedMark: Mark | null;
}

/**
 * Replaces `oldSegments` by the new `segment` that was compacted from them. The swap takes effect when the state of the log is saved: a
 * power failure before that leaves the old segments, and one after it leaves the new segment. The new file has a temporary name. The caller
 * must have synced the file and its directory.
 */
export async function swapSegments(
  core: LogCore,
  oldSegments: readonly Segment[],
  segment: Segment,
  { compaction, damage, syncedMark }: SwapChanges,
): Promise<void> {
  const { disk, indexes, cache } = core.resources;
  const { base, endOffset } = segment;
  for (const each of oldSegments) await removeIndexFiles(disk, core.path, each.base);
  // From here on readers use the new file.
  segment.hasTemporaryName = true;
  core.segments = core.segments.flatMap((each) => (each === oldSegments[0] ? segment : oldSegments.includes(each) ? [] : each));
  core.damage = damage;
  if (syncedMark !== null) core.syncedMark = syncedMark;
  core.compaction = { ...compaction, swap: { base, endOffset } };
  // A reader that sees the version change during a read retries.
  core.version++;
  // The cached batches up to `endOffset` are those from before the compaction.
  cache.evictUpTo(core.cached, endOffset);
  for (const each of oldSegments) {
    indexes.release(each);
    each.index = null;
  }
  await core.saveState();
  await finishSwap(core);
}

/**
 * Removes the files of the old segments and renames the new one from its temporary name to that of a segment. Does nothing if no swap was
 * begun.
 */
export async function finishSwap(core: LogCore): Promise<void> {
  const { disk, files } = core.resources;
  const { swap } = core.compaction;
  if (swap === null) return;
  const segment = core.segments.find(({ base, hasTemporaryName }) => base === swap.base && hasTemporaryName);
  for (const base of await laterOldBases(disk, core.path, swap)) {
    const path = `${core.path}/${segmentName(base)}`;
    files.closeWithoutSync(path);
    await disk.remove(path);
  }
  // The removals must be durable before the rename, because `recoverSwap` removes old files only while the new file has its temporary name.
  await disk.syncDirectory(core.path);
  const path = `${core.path}/${segmentName(swap.base)}`;
  // `path` is still the first old file, which the rename normally overwrites. But retention, for example, may have deleted the new segment
  // since the swap began. Then there is nothing to rename, so remove the old file.
  if (segment === undefined) await removeIfExists(disk, path);
  else {
    const from = core.filePath(segment);
    // Windows cannot replace an open file.
    await files.forgetAfterPendingOpen(path);
    // The file stays open, so that readers find it while its name changes.
    const open = await files.acquire(from, "write");
    try {
      await disk.rename(from, path);
      // A read that began before the swap may have opened the old file again in the meantime.
      await files.forgetAfterPendingOpen(path);
      segment.hasTemporaryName = false;
      core.version++;
    } finally {
      files.release(open);
      files.closeWithoutSync(from);
    }
  }
  await disk.syncDirectory(core.path);
  core.compaction = { ...core.compaction, swap: null };
  await core.saveState();
}

/** The base offsets of the old segment files that the compacted one replaces, except the first, which the rename overwrites. */
async function laterOldBases(disk: Disk, path: string, { base, endOffset }: { base: number; endOffset: number }): Promise<number[]> {
  const names = await disk.list(path);
  return names.map(segmentBaseOf).filter((each) => each !== null && each > base && each < endOffset) as number[];
}

/** Finishes the swap that a crash has interrupted, before the log is opened. */
export async function recoverSwap({ disk }: DirectoryResources, path: string, swap: NonNullable<CompactionState["swap"]>): Promise<void> {
  const compacted = `${path}/${compactedName(swap.base)}`;
  if (await disk.exists(compacted)) {
    for (const base of await laterOldBases(disk, path, swap)) await disk.remove(`${path}/${segmentName(base)}`);
    await disk.syncDirectory(path);
    await disk.rename(compacted, `${path}/${segmentName(swap.base)}`);
  }
  await removeIndexFiles(disk, path, swap.base);
  await disk.syncDirectory(path).catch((error: unknown) => {
    if (!isMissing(error)) throw error;
  });
}
