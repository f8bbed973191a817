import { setTimeout as delay } from "node:timers/promises";
import type { Fault, Scene } from "./faults/fault.ts";
import { founders, type FaultyCluster } from "../rigs/faulty/faulty-cluster.ts";
import { allInSync, allVoting } from "../rigs/faulty/in-sync.ts";
import type { Load } from "./load.ts";

const mendedWithinMs = 90_000;
const progressWithinMs = 60_000;

/** One round. @returns what to say of it */
export async function play(
  chosen: readonly Fault[],
  rig: FaultyCluster,
  load: Load,
  random: (bound: number) => number,
  print: (line: string) => void,
): Promise<string> {
  const { cluster } = rig;
  const victim = 1 + random(founders);
  const { inFlight, acknowledged } = load;
  load.takeLongestGapMs();
  const scenes = await scenesOf(chosen, rig, load, random, victim);
  // What has ended in a fault that is over is started again at once: the one beside it may wait for that.
  const over = new Set<number>();
  const done = new AbortController();
  const supervised = supervise(rig, chosen, over, done.signal, print);
  const happening = Promise.all(
    scenes.map(async ({ fault, ...scene }) => {
      const said = await fault.happen(scene);
      over.add(scene.victim);
      return said;
    }),
  );
  let mendedMs = 0;
  const mended = happening.then(async (said) => {
    mendedMs = performance.now();
    for (const nodeId of cluster.nodeIds) over.add(nodeId);
    await settled(load, cluster.nodeIds);
    return said;
  });
  const told = await Promise.race([mended, supervised.then(() => mended)]).finally(() => done.abort());
  await supervised;
  return `${told.join(" + ")}: ${inFlight} sends in flight, ${load.acknowledged - acknowledged} acknowledged, longest gap ${seconds(load.takeLongestGapMs())}, in sync ${seconds(performance.now() - mendedMs)} after it was mended`;
}

async function settled(load: Load, voters: readonly number[]): Promise<void> {
  await withTimeout(load.progress(100), progressWithinMs, "No send was acknowledged");
  await allInSync(load.ottla, founders, mendedWithinMs);
  await allVoting(load.ottla, voters, mendedWithinMs);
}

/**
 * Starts those of the nodes again that have ended by a fault that may end them, until it is aborted; of any other it is a failure of the
 * run.
 */
async function supervise(
  { cluster }: FaultyCluster,
  chosen: readonly Fault[],
  nodeIds: ReadonlySet<number>,
  signal: AbortSignal,
  print: (line: string) => void,
): Promise<void> {
  while (!signal.aborted) {
    for (const nodeId of nodeIds) {
      if (!cluster.isRunning(nodeId) || !cluster.node(nodeId).hasEnded) continue;
      const [last = ""] = cluster.node(nodeId).errors.trimEnd().split("\n").slice(-1);
      if (!chosen.some(({ mayEnd }) => mayEnd === true)) throw new Error(`Node ${nodeId} ended by itself: ${last}`);
      print(`node ${nodeId} had ended and is started again: ${last.slice(0, 300)}`);
      await cluster.reviveIfEnded(nodeId);
    }
    await delay(200, undefined, { signal }).catch(() => {});
  }
}

const bags = new WeakMap<readonly Fault[], Fault[]>();

/** Every kind once in a random order before any comes again; a second one beside it in some rounds. */
export function choose(possible: readonly Fault[], random: (bound: number) => number, round: number, pairs: boolean): Fault[] {
  const bag = bags.get(possible) ?? [];
  bags.set(possible, bag);
  if (bag.length === 0) bag.push(...possible.toSorted((a, b) => a.name.localeCompare(b.name)));
  const [first] = bag.splice(random(bag.length), 1);
  if (!first) throw new Error(`Nothing to choose in round ${round}`);
  const beside = possible.filter(
    (fault) => fault.alone !== true && !bothAre("destroys", fault, first) && !bothAre("changesMembers", fault, first),
  );
  const second = first.alone !== true && beside.length > 0 && (random(3) === 0 || pairs) ? beside[random(beside.length)] : undefined;
  return second ? [first, second] : [first];
}

function bothAre(what: "destroys" | "changesMembers", a: Fault, b: Fault): boolean {
  return a[what] === true && b[what] === true;
}

/** Each fault with a victim of its own: the one it aims at, unless another has it. */
async function scenesOf(
  chosen: readonly Fault[],
  rig: FaultyCluster,
  load: Load,
  random: (bound: number) => number,
  drawn: number,
): Promise<(Scene & { fault: Fault })[]> {
  const scenes: (Scene & { fault: Fault })[] = [];
  for (const fault of chosen) {
    const isFree = (nodeId: number): boolean => nodeId >= 1 && nodeId <= founders && scenes.every(({ victim }) => victim !== nodeId);
    const at = (victim: number): Scene & { fault: Fault } => ({
      rig,
      load,
      ottla: load.ottla,
      random,
      victim,
      fault,
      other: 1 + (victim % founders),
      beside: chosen.length > 1,
    });
    const wanted = (await fault.aim?.(at(drawn))) ?? drawn;
    scenes.push(at([wanted, drawn, 1 + (drawn % founders)].find(isFree) ?? drawn));
  }
  return scenes;
}

async function withTimeout<T>(work: Promise<T>, ms: number, what: string): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} within ${ms / 1000} s after everything was mended`)), ms);
  });
  return Promise.race([work, late]).finally(() => clearTimeout(timer));
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;
