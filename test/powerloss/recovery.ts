import type { KeepUnsynced, MemoryHost } from "@ottla/host";
import type { Node } from "@ottla/node";
import type { Journal } from "./journal.ts";
import { ObservedClient } from "./observed-client.ts";
import { changesDisk } from "./play-load.ts";
import { loadAfterRecovery } from "./scripted-load.ts";
import { readServed, type ServedPartition } from "./served.ts";
import { observedDisk } from "./observed-disk.ts";
import { type Finding, findingsOf } from "./findings.ts";
import { World } from "./world.ts";
import { WrittenLog } from "./written-log.ts";

/** A node after a power failure. */
export interface CrashedNode {
  /** The machine with what is left on its disk. */
  readonly machine: MemoryHost;
  /** What the clients knew at the power failure. */
  readonly journal: Journal;
  readonly written: WrittenLog;
  /** The time of the power failure in the journal. */
  readonly moment: number;
}

/** The power failures that follow the first one. */
export interface LaterCuts {
  /** The disk operation of the recovery at which the power fails again; null for none. */
  readonly duringRecovery: number | null;
  /** The disk operation of the new load, after the recovery, at which the power fails. */
  readonly duringLoad: number;
  /** What the disk keeps of its unsynced data at these power failures. */
  readonly keep: KeepUnsynced;
}

/** Restarts a node after a power failure and checks everything that it serves. Then cuts its power again during a new load, restarts it,
 * waits until the client has all answers, and checks everything again.
 * @returns what is wrong */
export async function tryRecovery(survivor: CrashedNode, { duringRecovery, duringLoad, keep }: LaterCuts): Promise<Finding[]> {
  const { journal } = survivor;
  try {
    const machine = duringRecovery === null ? survivor.machine : await cutRecovery(survivor.machine, duringRecovery, keep);
    const first = await recoveredNode(machine, survivor);
    const client = new ObservedClient(first.world.connect(), journal);
    const { served, findings } = await checkServed(first, client, survivor.written, survivor.moment);
    if (findings.length > 0) return findings.map(({ kind, text }) => ({ kind, text: `first recovery: ${text}` }));
    recordServed(journal, served, "first");
    const topics = partitionCounts(served);
    if (topics.size === 0) {
      await first.world.run(client.createTopic("after", 1, {}));
      topics.set("after", 1);
    }
    let answered = false;
    const load = loadAfterRecovery(client, "first", topics).finally(() => (answered = true));
    cutAt(machine, duringLoad, keep);
    await first.world.client.clock.runUntil(() => answered || machine.crashed, 120_000);
    if (!machine.crashed && first.endedWith !== null)
      return [{ kind: "died", text: `The recovered node ended: ${describe(first.endedWith)}` }];
    machine.crash({ keep });
    const second = await recoveredNode(machine.restart(), { journal, written: first.written, moment: journal.tick() });
    await second.world.run(load);
    const refused = journal.sends.find(({ producer, outcome }) => producer === "renewed-first" && outcome !== "ok");
    if (refused)
      return [{ kind: "no service", text: `${refused.value} to ${journal.partitionName(refused.partition)} was not acknowledged` }];
    const again = await checkServed(second, new ObservedClient(second.world.connect(), journal), second.written, journal.tick());
    return again.findings.map(({ kind, text }) => ({ kind, text: `second recovery: ${text}` }));
  } catch (error) {
    return [{ kind: "no recovery", text: describe(error) }];
  }
}

interface RecoveredNode {
  readonly world: World;
  /** The batches that the node has written, including those from before the restart. */
  readonly written: WrittenLog;
  endedWith: Error | null;
  readonly journal: Journal;
}

async function recoveredNode(machine: MemoryHost, { journal, written, moment }: Omit<CrashedNode, "machine">): Promise<RecoveredNode> {
  const world = new World(machine);
  const allWritten = new WrittenLog(journal, { log: written, moment });
  const disk = observedDisk(machine.disk, {
    clock: machine.clock,
    written: allWritten,
    answersBeforeSync: false,
    onAfterFailedSync: () => {},
  });
  const node = await world.run(world.startNode(disk));
  const recovered: RecoveredNode = { world, written: allWritten, endedWith: null, journal };
  void node.closed.then((error) => (recovered.endedWith = error));
  return recovered;
}

async function checkServed(
  { world, journal }: RecoveredNode,
  client: ObservedClient,
  written: WrittenLog,
  moment: number,
): Promise<{ served: ServedPartition[]; findings: Finding[] }> {
  const { served, configs } = await world.run(inspect(world, client));
  return { served, findings: findingsOf({ journal, served, configs, written, moment }) };
}

/** Reads all records, settings and committed offsets that the node serves. */
async function inspect(world: World, client: ObservedClient): Promise<{ served: ServedPartition[]; configs: Map<string, Set<string>> }> {
  const served = await readServed(world, client.ottla);
  const topics = [...partitionCounts(served).keys()];
  const described = topics.length === 0 ? [] : await client.ottla.admin().describeConfigs(topics.map((topic) => ({ topic })));
  const configs = new Map(
    described.map(({ configs }, at) => [topics[at]!, new Set(configs.map(({ name, value }) => `${name}=${value ?? ""}`))]),
  );
  if (topics.includes("orders")) for (const partition of [0, 1]) await client.fetchCommitted("orders", partition);
  return { served, configs };
}

/** Notes in the journal what the node has served. It must still serve that after the next power failure. */
function recordServed(journal: Journal, served: readonly ServedPartition[], reader: string): void {
  for (const { topic, partition, startOffset, records } of served) {
    journal.change({ kind: "observe start", topic, partition })("ok", startOffset);
    const number = journal.partitionNumber(topic, partition);
    for (const { offset, value } of records) journal.read({ reader, assignment: 1, partition: number, offset, value });
  }
}

function partitionCounts(served: readonly ServedPartition[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { topic } of served) counts.set(topic, (counts.get(topic) ?? 0) + 1);
  return counts;
}

/** Starts the node and cuts the power at the given disk operation of its recovery, unless the recovery has fewer operations. */
async function cutRecovery(machine: MemoryHost, againAt: number, keep: KeepUnsynced): Promise<MemoryHost> {
  const world = new World(machine);
  cutAt(machine, againAt, keep);
  let over = false;
  const start: Promise<Node> = world.startNode();
  start.then(
    () => (over = true),
    () => (over = true),
  );
  await world.client.clock.runUntil(() => over || machine.crashed, 60_000);
  if (!machine.crashed) await start;
  return machine.restart();
}

/** Cuts the power in the middle of the n-th operation from now that changes the disk. */
function cutAt({ disk }: MemoryHost, n: number, keep: KeepUnsynced): void {
  let count = 0;
  disk.keepAtFault = keep;
  disk.fault = (operation) => {
    if (!changesDisk(operation)) return undefined;
    count += 1;
    return count === n ? "crash" : undefined;
  };
}

/** The message of an error, with those of its causes. */
export function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}; because ${describe(error.cause)}`;
}
