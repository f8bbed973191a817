import { doublingMs } from "@ottla/host";
import type { Segment } from "../segment/segment.ts";
import { isBadSector } from "../segment/unreadable.ts";
import type { LogCore } from "./core.ts";
import { damageAfterRestore, isRestorable } from "./restored-files.ts";
import { uncachedFile } from "./uncached-file.ts";

const BACKOFF = { firstMs: 10_000, maxMs: 3_600_000 };
/** A disk gets this long to recover before a replica gives up the bytes that it cannot read. */
const DISK_RECOVERY_MS = 5 * 60_000;

/** Reads the damaged bytes of a log again from time to time, until none are left. A disk that has failed to read them may recover. */
export function recheckDamageLater(core: LogCore, attempt = 1): void {
  core.recheckTimer?.cancel();
  if (core.closed || !core.damage.some(isRestorable)) return;
  if (attempt === 1) core.damageFoundMs = core.resources.clock.monotonicMs();
  core.recheckTimer = core.resources.clock.after(doublingMs(attempt, BACKOFF), () => {
    const done = core.exclusive(async () => {
      for (const segment of core.segments) await recheck(core, segment);
    });
    core.inBackground(
      "read the damaged bytes of a log again",
      done.finally(() => recheckDamageLater(core, attempt + 1)),
    );
  });
}

/** Reads the damaged bytes at an offset again. True if they are back, or if the disk fails to read them and may still recover. */
export function mayBecomeReadable(core: LogCore, offset: number): Promise<boolean> {
  return core.exclusive(async () => {
    const outcome = await recheck(core, core.segmentAt(offset));
    if (!core.damage.some(({ from, until }) => from <= offset && offset < until)) return true;
    return outcome === "unreadable" && core.resources.clock.monotonicMs() - core.damageFoundMs < DISK_RECOVERY_MS;
  });
}

async function recheck(core: LogCore, segment: Segment): Promise<"read" | "unreadable"> {
  const { damage } = core;
  if (!damage.some((range) => range.segmentBase === segment.base && isRestorable(range))) return "read";
  const found = await damageAfterRestore(uncachedFile(core, segment), segment, damage, core.epochs).catch((error: unknown) => {
    if (isBadSector(error)) return { left: null, hasReadErrors: true };
    throw error;
  });
  if (found.left !== null && core.damage === damage && !core.closed) {
    const file = core.filePath(segment);
    // The file may also be a copy that an operator has put in the place of the open one, or of a missing one.
    core.resources.files.closeAfterSync(file);
    segment.onDisk = core.onDisk = true;
    core.setDamage(found.left);
    core.resources.logger.warn({ log: core.name, file }, "Offsets that were damaged can be read again. Check this node's disk");
  }
  return found.hasReadErrors ? "unreadable" : "read";
}
