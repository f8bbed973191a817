import { isMissing } from "@ottla/host";
import type { DirectoryResources } from "../directory/directory-resources.ts";
import { EpochCache } from "../log/epoch-cache.ts";
import { compactedBaseOf, compactedName, segmentBaseOf, segmentName } from "../segment/segment.ts";
import { SegmentSource, UnreadableSegmentError } from "./segment-source.ts";

/**
 * Finishes segment swaps that a crash interrupted. In a swap, compaction replaces old segments by one compacted file. The saved state of
 * the log normally records a swap in progress; this function is for when that state is damaged or outdated.
 *
 * A compacted file is used if some of the old segments are missing, because those are removed only after the file is complete. If all old
 * segments still exist, they are kept, because the compacted file may be incomplete.
 */
export async function recoverSwapsWithoutState(resources: DirectoryResources, path: string): Promise<void> {
  const { disk, logger } = resources;
  const names = await disk.list(path).catch((error: unknown) => {
    if (isMissing(error)) return [];
    throw error;
  });
  const bases = names.map(segmentBaseOf).filter((base) => base !== null);
  for (const base of names.map(compactedBaseOf)) {
    const next = base === null ? undefined : bases.find((each) => each > base);
    // Only a gap between the old segment at `base` and the next segment file shows that the swap had begun to remove old segments.
    if (base === null || next === undefined || (await endOf(resources, `${path}/${segmentName(base)}`, base)) >= next) continue;
    const end = await endOf(resources, `${path}/${compactedName(base)}`, base);
    // A complete compacted file ends where one of the remaining segments begins.
    if (!bases.includes(end)) continue;
    for (const former of bases) if (former > base && former < end) await disk.remove(`${path}/${segmentName(former)}`);
    await disk.syncDirectory(path);
    await disk.rename(`${path}/${compactedName(base)}`, `${path}/${segmentName(base)}`);
    logger.warn(
      { path, base, end },
      "A crash interrupted the compaction of a log, and the saved state of the log is damaged. The compacted segment was complete, so it replaces the old segments. No action is needed",
    );
  }
}

/** The offset after the last batch of a file; -1 if there is no file. */
async function endOf({ disk }: DirectoryResources, path: string, base: number): Promise<number> {
  try {
    // The file is read to its end, without known leader epochs and without any damaged ranges that were accepted as lost.
    const source = await SegmentSource.open(disk, path, { base, sizeBytes: Infinity }, new EpochCache([]), []);
    try {
      await source.skipTo(Infinity);
      return source.offset;
    } finally {
      await source.close();
    }
  } catch (error) {
    if (error instanceof UnreadableSegmentError) return -1;
    throw error;
  }
}
