import type { DiskFault, DiskOperation } from "@ottla/host";
import type { Node } from "@ottla/node";
import { seeded } from "../support/seeded.ts";
import { Journal } from "./journal.ts";
import { ObservedClient } from "./observed-client.ts";
import { scriptedLoad } from "./scripted-load.ts";
import { observedDisk } from "./observed-disk.ts";
import type { World } from "./world.ts";
import { WrittenLog } from "./written-log.ts";

/** Builds that lose data when the power fails: one whose syncs do nothing, and one whose syncs are reported before they are done. */
export const BROKEN_BUILDS = ["sync-is-a-lie", "answer-before-sync"] as const;
export type BrokenBuild = (typeof BROKEN_BUILDS)[number];

/** The operations that change the disk. Trials cut the power in the middle of these, or let them fail. */
const changing = new Set<DiskOperation>([
  "write",
  "truncate",
  "sync",
  "makeDirectory",
  "remove",
  "removeDirectory",
  "rename",
  "syncDirectory",
  "store open",
  "store batch",
  "store remove",
  "store rename",
]);

export function changesDisk(operation: DiskOperation): boolean {
  return changing.has(operation);
}

/** What happened during a load. */
export interface PlayedLoad {
  readonly journal: Journal;
  readonly written: WrittenLog;
  /** Why the node ended before the load did; null if it did not. */
  readonly endedWith: Error | null;
  /** Writes and syncs of files after a sync of them had failed. There must be none (S1). */
  readonly afterFailedSync: readonly string[];
}

/** Starts a node and runs the scripted load, until the load or the node has ended.
 * @param fault lets disk operations fail */
export async function playLoad(
  world: World,
  seed: number,
  sabotage: BrokenBuild | null,
  fault: (journal: Journal) => DiskFault,
): Promise<PlayedLoad> {
  const journal = new Journal();
  const written = new WrittenLog(journal);
  const random = seeded(seed);
  const latency = seeded(seed + 1_000_000);
  const { clock, disk } = world.machine;
  disk.latencyMs = (operation) => (operation.startsWith("sync") ? 0.2 + latency(8) / 10 : operation === "write" ? latency(3) / 20 : 0);
  disk.fault = fault(journal);
  const afterFailedSync: string[] = [];
  const onAfterFailedSync = (operation: string, path: string): void => void afterFailedSync.push(`"${operation}" of ${path}`);
  // Each start gets a new observer, because S1 holds for one process. After a restart, recovery has to deal with syncs that had failed
  // before.
  const start = (): Promise<Node> =>
    world.startNode(observedDisk(disk, { clock, written, answersBeforeSync: sabotage === "answer-before-sync", onAfterFailedSync }));
  let node: Node;
  try {
    node = await start();
  } catch (error) {
    return { journal, written, afterFailedSync, endedWith: error instanceof Error ? error : new Error(String(error)) };
  }
  let endedWith: Error | null = null;
  const ending = new Promise<void>((resolve) => {
    const watch = (watched: Node): void =>
      void watched.closed.then((error) => {
        if (error === null) return;
        endedWith = error;
        resolve();
      });
    watch(node);
    const restartNode = async (): Promise<void> => {
      await node.close();
      node = await start();
      watch(node);
    };
    const failed = (error: unknown): void => {
      endedWith ??= error instanceof Error ? error : new Error(String(error));
      resolve();
    };
    scriptedLoad({ connect: () => new ObservedClient(world.connect(), journal), clock, random, restartNode }).then(resolve, failed);
  });
  await ending;
  return { journal, written, afterFailedSync, endedWith };
}
