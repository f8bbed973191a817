import { type DiskFile, isMissing } from "@ottla/host";
import type { Segment } from "../segment/segment.ts";
import type { ReadableFile } from "../segment/unreadable.ts";
import type { LogCore } from "./core.ts";

/**
 * The file of a segment as the disk has it, past the page cache. It is open only during a read, so a slow scan keeps no deleted file on
 * the disk. It is empty if it is missing, or once the log no longer has the segment.
 */
export function uncachedFile(core: LogCore, segment: Segment): ReadableFile {
  const use = async (operation: (file: DiskFile) => Promise<number>): Promise<number> => {
    if (!core.has(segment)) return 0;
    const result = core.resources.disk.open(core.filePath(segment), "read", { uncached: true }).then(
      (file) => operation(file).finally(() => file.close()),
      (error: unknown) => {
        if (isMissing(error)) return 0;
        throw error;
      },
    );
    // Closing the log waits for this, because Windows cannot remove a directory with an open file.
    core.inBackground("read a segment", Promise.allSettled([result]));
    return result;
  };
  return { size: () => use((file) => file.size()), read: (into, position) => use((file) => file.read(into, position)) };
}
