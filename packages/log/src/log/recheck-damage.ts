import { doublingMs } from "@ottla/host";
import type { LogCore } from "./core.ts";
import { damageAfterRestore, isRestorable } from "./restored-files.ts";
import { uncachedFile } from "./uncached-file.ts";

const BACKOFF = { firstMs: 10_000, maxMs: 3_600_000 };

/** Reads the damaged bytes of a log again from time to time, until none are left. A disk that has failed to read them may recover. */
export function recheckDamageLater(core: LogCore, attempt = 1): void {
  core.recheckTimer?.cancel();
  if (core.closed || !core.damage.some(isRestorable)) return;
  core.recheckTimer = core.resources.clock.after(doublingMs(attempt, BACKOFF), () => {
    const done = core.exclusive(() => recheck(core)).finally(() => recheckDamageLater(core, attempt + 1));
    core.inBackground("read the damaged bytes of a log again", done);
  });
}

async function recheck(core: LogCore): Promise<void> {
  const bases = new Set(core.damage.filter(isRestorable).map(({ segmentBase }) => segmentBase));
  for (const segment of core.segments.filter(({ base, onDisk }) => onDisk && bases.has(base))) {
    const { damage } = core;
    const left = await damageAfterRestore(uncachedFile(core, segment), segment, damage, core.epochs);
    if (left === null || core.damage !== damage || core.closed) continue;
    const file = core.filePath(segment);
    // The file may also be a copy that an operator has put in the place of the open one.
    core.resources.files.closeAfterSync(file);
    core.setDamage(left);
    core.resources.logger.warn({ log: core.name, file }, "Offsets that were damaged can be read again. Check this node's disk");
  }
}
