import { DiskError } from "@ottla/host";
import { changesDisk, playLoad } from "./play-load.ts";
import { describe, tryRecovery } from "./recovery.ts";
import type { Finding } from "./findings.ts";
import { World } from "./world.ts";

/** The second power failure comes at one of the first so many operations of the new load. */
const LATER_OPERATIONS = 30;

export const CODES = ["EIO", "ENOSPC"] as const;
export type FailureCode = (typeof CODES)[number];

/** Runs the load on a disk whose n-th operation fails once, and then cuts the power. Everything that was acknowledged before or after the
 * failed operation must be there after the restart (S1). Data whose sync has failed never becomes durable on this disk. */
export async function tryDiskFailure(seed: number, n: number, code: FailureCode): Promise<{ findings: Finding[]; acknowledged: number }> {
  const world = World.create(seed);
  let count = 0;
  try {
    const { journal, written, afterFailedSync } = await world.run(
      playLoad(world, seed, null, () => (operation, path) => {
        if (!changesDisk(operation)) return undefined;
        count += 1;
        return count === n ? new DiskError(operation, path, code) : undefined;
      }),
    );
    const findings: Finding[] = afterFailedSync.map((what) => ({ kind: "S1", text: `${what}, although a sync of it had failed` }));
    const moment = journal.tick();
    world.client.crash();
    world.machine.crash({ keep: "none" });
    findings.push(
      ...(await tryRecovery(
        { machine: world.machine.restart(), journal: journal.at(moment), written, moment },
        { duringRecovery: null, duringLoad: 1 + (n % LATER_OPERATIONS), keep: "none" },
      )),
    );
    return { findings, acknowledged: journal.acknowledged };
  } catch (error) {
    return { findings: [{ kind: "hangs", text: `after the failed operation: ${describe(error)}` }], acknowledged: 0 };
  }
}
