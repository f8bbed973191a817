import type { DiskOperation, MachineImage } from "@ottla/host";
import type { Journal } from "./journal.ts";
import { changesDisk, playLoad, type BrokenBuild } from "./play-load.ts";
import { World } from "./world.ts";
import type { WrittenLog } from "./written-log.ts";

/** The state of the machine in the middle of one disk operation: the change is in the page cache, and nothing of it is durable yet. */
export interface CutPoint {
  /** The number of the operation, from 1. */
  readonly n: number;
  readonly operation: DiskOperation;
  readonly path: string;
  /** The time in the journal. */
  readonly moment: number;
  readonly image: MachineImage;
}

export interface RecordedLoad {
  readonly journal: Journal;
  readonly written: WrittenLog;
  readonly cutPoints: readonly CutPoint[];
}

/** Runs the scripted load once and keeps an image of the machine in the middle of every disk operation. A power failure at any of them can
 * then be simulated many times without running the load again. */
export async function recordLoad(seed: number, sabotage: BrokenBuild | null): Promise<RecordedLoad> {
  const world = World.create(seed);
  const cutPoints: CutPoint[] = [];
  const { disk } = world.machine;
  disk.ignoreSyncs = sabotage === "sync-is-a-lie";
  const play = playLoad(world, seed, sabotage, (journal) => {
    let at: Omit<CutPoint, "image"> | null = null;
    disk.onPowerCut = () => {
      if (at !== null) cutPoints.push({ ...at, image: world.machine.image() });
    };
    return (operation, path) => {
      if (!changesDisk(operation)) return undefined;
      at = { n: cutPoints.length + 1, operation, path, moment: journal.tick() };
      return "crash";
    };
  });
  const { journal, written, endedWith } = await world.run(play);
  if (endedWith !== null) throw new Error(`The node ended during the load of seed ${seed}, although nothing failed`, { cause: endedWith });
  const deleted = new Set(
    journal.changes.filter(({ kind }) => kind === "delete topic").map(({ topic }) => journal.partitionNumber(topic, 0)),
  );
  const unanswered = journal.sends.find(({ outcome, partition }) => outcome !== "ok" && !deleted.has(partition));
  const undone = journal.changes.find(({ outcome }) => outcome !== "ok");
  if (unanswered)
    throw new Error(
      `The load of seed ${seed} lost a send, although nothing failed: ${unanswered.value} to ${journal.partitionName(unanswered.partition)}`,
    );
  if (undone) throw new Error(`The load of seed ${seed} was refused "${undone.kind}" of ${undone.topic}, although nothing failed`);
  const trimsJournal = cutPoints.some(({ operation, path }) => operation === "truncate" && /writes-\d\.journal$/.test(path));
  if (world.journalBytes > 0 && !trimsJournal) throw new Error(`The load of seed ${seed} has not used the write journal`);
  return { journal, written, cutPoints };
}
