import { type MemoryHost, SeededRandom } from "@ottla/host";
import { batchCrcMatches, tryReadBatchHeader } from "@ottla/protocol";
import type { Cluster } from "../cluster/cluster.ts";
import type { WrittenBatch } from "../disk/replica-log.ts";
import type { Health } from "../health.ts";
import type { Machine } from "../machine/machine.ts";
import type { Trace } from "../trace.ts";

/** The limit of S7. A node with little data begins to read its files 20 s after its start. */
const REPAIRED_WITHIN_MS = 45_000;

/**
 * Restarts one node of an idle, healthy cluster with wrong bytes or a bad sector in a replica, and waits until all its files are whole,
 * although no client reads them. It takes the node whose files earlier faults have damaged, or else any node for one seed in four.
 * @throws Violation S7
 */
export async function checkHiddenDamage(
  seed: number,
  { cluster, trace, health }: { cluster: Cluster; trace: Trace; health: Health },
): Promise<void> {
  const random = new SeededRandom(seed ^ 0x5c2b).fork();
  const { machines } = cluster;
  const machine = machines.find(({ damaged }) => damaged) ?? machines[random.below(4 * machines.length)];
  if (machine === undefined || !health.healthy || !health.mayLoseData(machine.nodeId)) return;
  await machine.stop();
  machine.damaged = true;
  await cluster.start(machine.nodeId, async ({ disk }: MemoryHost) => {
    const batches = copiedBatches(machine, cluster);
    const chosen = batches[random.below(Math.max(1, batches.length))];
    if (chosen === undefined) return;
    const at = chosen.position + random.below(chosen.sizeBytes);
    const isUnreadable = random.below(2) === 0;
    trace.note(`byte ${at} of ${chosen.path} at node ${machine.nodeId} becomes ${isUnreadable ? "unreadable" : "wrong"}`);
    if (isUnreadable) disk.makeUnreadable(chosen.path, at);
    else disk.flipBit(chosen.path, at, random.below(8));
  });
  let broken: WrittenBatch | undefined;
  const isRepaired = (): boolean => {
    // One broken batch is enough to go on waiting, and looking at all of them each time would be slow.
    if (!health.recovered || (broken !== undefined && !isIntact(machine, broken) && isListed(machine, broken))) return false;
    broken = copiedBatches(machine, cluster).find((batch) => !isIntact(machine, batch));
    return broken === undefined;
  };
  const missing = (): string => (broken ? `offset ${broken.baseOffset} in ${broken.path} is still damaged` : "a replica is not in sync");
  const ms = await health.until("S7", REPAIRED_WITHIN_MS, `the start of node ${machine.nodeId} with damaged files`, isRepaired, missing);
  trace.note(`the files of node ${machine.nodeId} are whole ${Math.round(ms)} ms after its start`);
}

/** The batches on a machine's disk that the leader of their partition, or another replica, has not deleted. */
function copiedBatches(machine: Machine, cluster: Cluster): WrittenBatch[] {
  const others = cluster.allMachines.filter((other) => other !== machine).flatMap(({ broker }) => broker?.inspect().replicas ?? []);
  return [...machine.logs.logs].flatMap(([name, { batches }]) => {
    const copies = others.filter(({ log }) => log.name === name);
    return copies.length === 0 ? [] : batches.filter(({ baseOffset }) => copies.every(({ log }) => baseOffset >= log.startOffset));
  });
}

function isListed({ logs }: Machine, batch: WrittenBatch): boolean {
  return logs.logs.values().some((log) => log.batches[log.indexOf(batch.baseOffset)] === batch);
}

function isIntact({ host }: Machine, { path, position, sizeBytes, baseOffset, leaderEpoch }: WrittenBatch): boolean {
  const file = host.disk.content.find(path);
  if (file?.kind !== "file" || file.isUnreadable(position, sizeBytes)) return false;
  const bytes = new Uint8Array(sizeBytes);
  file.cached.read(bytes, position);
  const header = batchCrcMatches(bytes) ? tryReadBatchHeader(bytes) : null;
  return header?.magic === 2 && header.baseOffset === baseOffset && header.leaderEpoch === leaderEpoch;
}
