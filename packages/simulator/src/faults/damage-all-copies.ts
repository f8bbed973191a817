import { type Clock, delay, type MemoryHost, type SeededRandom } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import type { WrittenBatch } from "../disk/replica-log.ts";

/** Adjacent batches that are damaged in every replica. */
export interface DamagedRange {
  /** The name of the partition's log. */
  readonly log: string;
  readonly fromOffset: number;
  /** Exclusive. */
  readonly untilOffset: number;
}

const MAX_BATCHES = 3;

/** Chooses a few adjacent committed batches that every replica has. Null when there are none.
 * @param copies the batches on the disk of each replica */
export function drawDamagedRange(
  log: string,
  committed: { readonly startOffset: number; readonly highWatermark: number },
  copies: readonly (readonly WrittenBatch[])[],
  random: SeededRandom,
): DamagedRange | null {
  const [first = [], ...others] = copies;
  const common = first.filter(
    (batch) =>
      batch.baseOffset >= committed.startOffset &&
      batch.lastOffset < committed.highWatermark &&
      others.every((copy) => copy.some((other) => other.baseOffset === batch.baseOffset && other.lastOffset === batch.lastOffset)),
  );
  if (common.length === 0) return null;
  const at = random.below(common.length);
  const chosen = common.slice(at, at + 1 + random.below(MAX_BATCHES));
  return { log, fromOffset: chosen[0]?.baseOffset ?? 0, untilOffset: (chosen.at(-1)?.lastOffset ?? 0) + 1 };
}

/** Stops all nodes, flips bits of the same batches in every replica, and starts the nodes again. */
export async function damageAllCopies(
  { log, fromOffset, untilOffset }: DamagedRange,
  replicas: readonly number[],
  { cluster, clock }: { readonly cluster: Cluster; readonly clock: Clock },
  random: SeededRandom,
): Promise<void> {
  for (const machine of cluster.allMachines) machine.kill();
  await delay(clock, 100 + random.below(1_000));
  for (const nodeId of replicas) {
    const machine = cluster.machine(nodeId);
    const chosen = (machine.logs.logs.get(log)?.batches ?? []).filter(
      ({ baseOffset }) => baseOffset >= fromOffset && baseOffset < untilOffset,
    );
    machine.damaged = true;
    // The callback runs before the node starts.
    await cluster.start(nodeId, async ({ disk }: MemoryHost) => {
      for (const { path, position, sizeBytes } of chosen) disk.flipBit(path, position + random.below(sizeBytes), random.below(8));
    });
  }
}
