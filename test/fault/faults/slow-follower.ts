import { setTimeout as delay } from "node:timers/promises";
import { memoryBudgets } from "../../rigs/faulty/faulty-cluster.ts";
import type { Fault, Scene } from "./fault.ts";

const recordBytes = 32 << 10;
const records = 8 << 10;
/** What is on its way to each of two followers (two frames and two reads of 1 MiB), and what the collector lets come together: buffers of
 * 64 MiB before it looks for those that are free, and its young generation. */
const allowanceBytes = (8 + 64 + 32) << 20;
/** Requests that are still arriving may take half as much again as those that have come. */
const boundBytes = 1.5 * memoryBudgets["queued.max.request.bytes"] + memoryBudgets["log.cache.bytes"] + allowanceBytes;

/** What the node says of itself. */
async function residentBytes({ rig: { cluster } }: Scene, nodeId: number): Promise<number> {
  const node = cluster.node(nodeId);
  if (node.hasEnded) throw new Error(`Node ${nodeId} ended while another was slow:\n${node.errors.slice(-2_000)}`);
  const response = await fetch(`http://${node.http}/metrics`, { signal: AbortSignal.timeout(10_000) });
  return Number(/^process_resident_memory_bytes (\d+)$/m.exec(await response.text())?.[1]);
}

/** The most by which one of them grew, until it is aborted. */
async function mostGrown(scene: Scene, nodeIds: readonly number[], signal: AbortSignal): Promise<number> {
  const look = (): Promise<number[]> => Promise.all(nodeIds.map((nodeId) => residentBytes(scene, nodeId)));
  const before = await look();
  let most = 0;
  while (!signal.aborted) {
    await delay(200, undefined, { signal }).catch(() => {});
    for (const [at, bytes] of (await look()).entries()) most = Math.max(most, bytes - (before[at] ?? bytes));
  }
  return most;
}

async function write({ ottla }: Scene, topic: string, partitions: number): Promise<void> {
  await using producer = ottla.producer({ deliveryTimeoutMs: 120_000 });
  const value = Buffer.alloc(recordBytes, "slow");
  await Promise.all(Array.from({ length: records }, (_, at) => producer.send(topic, { value, partition: at % partitions })));
}

export const slowFollowerFault: Fault = {
  name: "slow-follower",
  needs: "network",
  alone: true,
  async happen(scene) {
    const { rig, ottla, random, victim } = scene;
    const { cluster, network } = rig;
    if (!network) throw new Error("This machine gives no network of its own");
    const leaders = cluster.nodeIds.filter((nodeId) => nodeId !== victim);
    const topic = `slow-${random(1_000_000)}`;
    const assignments = leaders.map((leader) => [leader, ...cluster.nodeIds.filter((nodeId) => nodeId !== leader)]);
    await ottla.admin().createTopic({ name: topic, assignments });
    const frozen = random(2) === 0;
    // So slow that it cannot hold up the writers for longer than it may lag.
    const rate = 20_000 + random(60_000);
    const written = new AbortController();
    let most: number;
    try {
      if (frozen) cluster.node(victim).freeze();
      else await network.starve(victim, rate);
      [most] = await Promise.all([
        mostGrown(scene, leaders, written.signal),
        write(scene, topic, assignments.length).finally(() => written.abort()),
      ]);
    } finally {
      if (frozen) cluster.node(victim).thaw();
      else await network.heal(victim);
    }
    await ottla.admin().deleteTopics([topic]);
    const sentMiB = (records * recordBytes) >> 20;
    const text = `${sentMiB} MiB written while node ${victim} ${frozen ? "was frozen" : `took ${rate} bytes/s`}; the others grew by ${most >> 20} MiB at most`;
    if (most > boundBytes) throw new Error(`${text}, their budgets allow ${boundBytes >> 20} MiB`);
    return text;
  },
};
