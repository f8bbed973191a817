import { delay } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import { DATA_DIRECTORY } from "../machine/machine.ts";
import type { Fault, FaultContext } from "./fault.ts";

const POLL_EVERY_MS = 20;
/** The timeout of `waitFor`. Its conditions are usually met at once. */
const TIMEOUT_MS = 4_000;

/**
 * Restores an old copy of a node's whole data directory, including its ids, as from a backup. The cluster must notice this: the broker must
 * not count as in sync until it has caught up, and the controller must be replaced by a new voter.
 */
export async function restoreStaleDisk(fault: Fault, context: FaultContext): Promise<void> {
  const { node, forMs } = fault;
  const { cluster, clock, random, mayLoseData } = context;
  const machine = cluster.machine(node);
  if (!machine.serving) return;
  const voters = votersOf(cluster, node);
  // The copy is taken while the node is stopped or has just been killed.
  if (random.below(2) === 0) await machine.stop();
  else machine.kill();
  // Another fault may have cut the power during the stop. The record of the batches would not match a copy taken now.
  if (machine.hasLostPower) return await cluster.start(node);
  const snapshot = machine.host.disk.takeSnapshot();
  // The simulator's own record of the batches on this disk must be restored together with the disk.
  const logs = machine.logs.copy();
  await cluster.start(node);
  await waitFor(context, () => machine.serving);
  await delay(clock, random.below(8_000));
  // Go on only if the node is one of three unchanged voters, and the other nodes have all of its data.
  if (voters === null || votersOf(cluster, node) !== voters || !mayLoseData(node)) return;
  const term = machine.controller?.inspect()?.term ?? 0;
  const committed = Math.max(...cluster.machines.map(({ controller }) => controller?.inspect()?.commitIndex ?? 0));
  machine.kill();
  // Restoring the copy makes the voter forget entries and votes. That is harmless only if all other voters have the entries that it helped
  // to commit, and know the terms in which it voted. They do once they have committed something without it.
  const others = cluster.machines.filter((other) => other.nodeId !== node);
  const isHarmless = await waitFor(context, () =>
    others.every(({ controller }) => {
      const quorum = controller?.inspect() ?? null;
      return quorum?.voters.length === 3 && quorum.term >= term && quorum.commitIndex > committed;
    }),
  );
  await delay(clock, forMs);
  // The callback prepares the disk before the node starts.
  await cluster.start(node, async ({ disk }) => {
    if (!isHarmless) return;
    disk.restoreSnapshot(snapshot);
    machine.keepsDeletedLogs = true;
    machine.logs.clear();
    await machine.logs.loadFromDisk(disk, `${DATA_DIRECTORY}/log`, logs);
  });
}

/** @returns whether the condition was reached in time */
async function waitFor({ clock }: FaultContext, reached: () => boolean): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < TIMEOUT_MS; waitedMs += POLL_EVERY_MS) {
    if (reached()) return true;
    await delay(clock, POLL_EVERY_MS);
  }
  return reached();
}

/** The voters that the node knows, if there are three and the node is one of them; null otherwise. */
function votersOf(cluster: Cluster, node: number): string | null {
  const quorum = cluster.machine(node).controller?.inspect() ?? null;
  if (quorum?.voters.length !== 3) return null;
  const self = quorum.voters.find(({ nodeId }) => nodeId === node);
  if (self?.directoryId !== quorum.directoryId) return null;
  return quorum.voters.map(({ nodeId, directoryId }) => `${nodeId} ${directoryId}`).join(", ");
}
