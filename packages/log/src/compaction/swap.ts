import { type Disk, isMissing, removeIfExists } from "@ottla/host";
import type { Shared } from "../directory/open-shared.ts";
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
  /** The new durable mark (the position up to which the log is synced) if it is in the rewritten segment, where byte positions have changed;
   * otherwise null. */
  readonly durable: Mark | null;
}

/** Replaces segments by the compacted one that was made from them. The swap takes effect when the state of the log is saved: a power failure before that
 * leaves the old segments, and one after it leaves the new segment. The new file, which has a temporary name, and its directory must be synced already. */
export async function swapSegments(
  core: LogCore,
  former: readonly Segment[],
  segment: Segment,
  { compaction, damage, durable }: SwapChanges,
): Promise<void> {
  const { disk, indexes, cache } = core.shared;
  const { base, endOffset } = segment;
  for (const each of former) await removeIndexFiles(disk, core.path, each.base);
  // From here on readers use the new file. `isCompacted` means that it still has its temporary name.
  segment.isCompacted = true;
  core.segments = core.segments.flatMap((each) => (each === former[0] ? segment : former.includes(each) ? [] : each));
  core.damage = damage;
  if (durable !== null) core.durable = durable;
  core.compaction = { ...compaction, swap: { base, endOffset } };
  // A reader that sees the version change during a read retries.
  core.version++;
  // The cached batches up to `endOffset` are those from before the compaction.
  cache.forget(core.cached, endOffset);
  for (const each of former) {
    indexes.release(each);
    each.index = null;
  }
  await core.saveState();
  await finishSwap(core);
}

/** Removes the files of the old segments and renames the new one from its temporary name to that of a segment. Does nothing if no swap was begun. */
export async function finishSwap(core: LogCore): Promise<void> {
  // `files` is the cache of open files. Its `forget` closes a file once the last user has released it.
  const { disk, files } = core.shared;
  const { swap } = core.compaction;
  if (swap === null) return;
  const segment = core.segments.find(({ base, isCompacted }) => base === swap.base && isCompacted);
  for (const base of await formerSegments(disk, core.path, swap)) {
    const path = `${core.path}/${segmentName(base)}`;
    files.forget(path);
    await disk.remove(path);
  }
  // A power failure must not leave the new file beside those that it replaces.
  await disk.syncDirectory(core.path);
  const path = `${core.path}/${segmentName(swap.base)}`;
  // If the new segment has left the log since the swap began, such as by retention, no rename overwrites the first old file, so it is removed.
  if (segment === undefined) await removeIfExists(disk, path);
  else {
    const from = core.filePath(segment);
    // Windows cannot replace an open file.
    await files.forgetAfterPendingOpen(path);
    // The file stays open, so that readers find it while its name changes.
    const open = await files.acquire(from, "write");
    try {
      await disk.rename(from, path);
      await files.forgetAfterPendingOpen(path);
      segment.isCompacted = false;
      core.version++;
    } finally {
      files.release(open);
      files.forget(from);
    }
  }
  await disk.syncDirectory(core.path);
  core.compaction = { ...core.compaction, swap: null };
  await core.saveState();
}

/** The base offsets of the old segment files that the compacted one replaces, except the first, which the rename overwrites. */
async function formerSegments(disk: Disk, path: string, { base, endOffset }: { base: number; endOffset: number }): Promise<number[]> {
  const names = await disk.list(path);
  return names.map(segmentBaseOf).filter((each) => each !== null && each > base && each < endOffset) as number[];
}

/** Finishes the swap that a crash has interrupted, before the log is opened. */
export async function recoverSwap({ disk }: Shared, path: string, swap: NonNullable<CompactionState["swap"]>): Promise<void> {
  const compacted = `${path}/${compactedName(swap.base)}`;
  if (await disk.exists(compacted)) {
    for (const base of await formerSegments(disk, path, swap)) await disk.remove(`${path}/${segmentName(base)}`);
    await disk.syncDirectory(path);
    await disk.rename(compacted, `${path}/${segmentName(swap.base)}`);
  }
  await removeIndexFiles(disk, path, swap.base);
  await disk.syncDirectory(path).catch((error: unknown) => {
    if (!isMissing(error)) throw error;
  });
}
