// The work of `ottla partition repair`: each damaged replica is removed and added again, so that it copies a repaired replica.
import { setTimeout as sleep } from "node:timers/promises";
import type { Admin, TopicPartition } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { assert } from "@ottla/protocol";
import type { CommandContext } from "../invocation.ts";
import { WaitingLine } from "../output/waiting-line.ts";
import { type DamagedPartition, partitionsWithLogs } from "./damaged-partitions.ts";
import { nextStep, type Recopy } from "./next-step.ts";

const POLL_INTERVAL_MS = 500;
const DELETION_POLL_INTERVAL_MS = 20;
const DELETION_TIMEOUT_MS = 5_000;

type RepairAdmin = Pick<Admin, "describeCluster" | "describeTopics" | "describeLogDirs" | "reassignPartitions">;

export interface Repair extends TopicPartition {
  /**
   * The replicas that the partition had before the repair. If the command is killed after it has removed a replica, the next run finds out
   * from this list which replica to add again.
   */
  readonly replicas: readonly number[];
  /** Whether to replace a damaged replica even if it may hold intact records that the operator has given up on the repaired replica. */
  readonly acceptLoss: boolean;
  /** Bytes per second for each copy. */
  readonly rate?: number;
}

/**
 * Replaces the damaged replicas one at a time. Before it deletes a replica, it checks again that this is safe, because the operator may run
 * the command long after `ottla cluster status` printed it.
 * @throws Error if no replica can be replaced safely
 */
export async function repairPartition(
  admin: RepairAdmin,
  repair: Repair,
  { terminal, signal }: Pick<CommandContext, "terminal" | "signal">,
): Promise<void> {
  const name = `${repair.topic}-${repair.partition}`;
  const refuse = (why: string): Error => new Error(`Cannot repair ${name}: ${why}. Run ottla cluster status for the next step`);
  const replaced = new Set<number>();
  using line = new WaitingLine(terminal);
  for (; ; await sleep(POLL_INTERVAL_MS, undefined, { signal })) {
    const { state, draining } = await describe(admin, repair, signal);
    const { replicas, adding, removing, logs } = state;
    if (removing.length > 0) throw refuse("it is being moved to other brokers");
    if (replicas.some((nodeId) => !repair.replicas.includes(nodeId)))
      throw refuse(`its replicas are ${replicas.join(",")}, but --replicas is ${repair.replicas.join(",")}`);
    if (replicas.length < repair.replicas.length) {
      await reassign(admin, repair, [...replicas, ...repair.replicas.filter((nodeId) => !replicas.includes(nodeId))]);
      continue;
    }
    if (adding.length === 0 && logs.length === replicas.length && logs.every(({ damaged }) => damaged.length === 0))
      return await reassign(admin, repair, repair.replicas);
    const step = nextStep(state, draining);
    if (adding.length > 0 || step.kind === "wait") {
      const obstacles = logs.flatMap(({ nodeId, hindered }) => (hindered ? `; node ${nodeId} is held up: ${hindered}` : []));
      line.show(`Waiting until all replicas of ${name} are in sync${obstacles.join("")}`);
      continue;
    }
    if (step.kind === "start") throw refuse(`the replica on node ${step.nodeIds.join(", ")} does not respond`);
    if (step.kind === "cancel-drain") throw refuse(`node ${step.nodeId} is being drained`);
    if (step.kind === "decide" || step.kind === "resolve") throw refuse("no replica is repaired yet");
    if (step.kind === "repeat" && !repair.acceptLoss)
      throw refuse(`node ${step.nodeId} may have records that were given up on node ${step.sourceId}`);
    if (replaced.has(step.nodeId)) throw refuse(`node ${step.nodeId} still has damaged records after it was removed and added again`);
    replaced.add(step.nodeId);
    line.clear();
    const source = replaced.has(step.sourceId) ? "whose replica this command has already repaired" : "which has a repaired replica";
    terminal.error(
      `Replacing the replica of ${name} on node ${step.nodeId} with a copy from node ${step.sourceId}, ${source}. If this command is interrupted, run it again\n`,
    );
    signal.throwIfAborted();
    await replaceReplica(admin, repair, state, step);
  }
}

async function describe(
  admin: RepairAdmin,
  { topic, partition }: TopicPartition,
  signal: AbortSignal,
): Promise<{ state: DamagedPartition; draining: number[] }> {
  const [{ nodes }, topics, directories] = await Promise.all([
    admin.describeCluster({ signal }),
    admin.describeTopics([topic], { signal }),
    admin.describeLogDirs({ signal }),
  ]);
  const state = partitionsWithLogs(topics, directories).find((each) => each.partition === partition);
  if (state === undefined) throw new Error(`Topic "${topic}" has no partition ${partition}`);
  return { state, draining: nodes.filter((node) => node.draining).map(({ nodeId }) => nodeId) };
}

/**
 * Removes the damaged replica and adds it again. This function ignores Ctrl-C: stopping between the two steps would leave the partition
 * with one replica fewer, and `ottla cluster status` would not report that as a problem.
 */
async function replaceReplica(
  admin: RepairAdmin,
  repair: Repair,
  { topicId, logs }: DamagedPartition,
  { nodeId, withoutNode }: Recopy,
): Promise<void> {
  // If the preferred leader is another damaged replica, we keep the repaired replica first in the list for now. Otherwise the damaged
  // replica could become the leader, and the new replica would copy a log that lacks the damaged records.
  const isPreferredDamaged = logs.some((log) => log.nodeId === repair.replicas[0] && log.nodeId !== nodeId && log.damaged.length > 0);
  const withNode = isPreferredDamaged ? [...withoutNode, nodeId] : repair.replicas;
  try {
    await reassign(admin, repair, withoutNode);
    await waitUntilDeleted(admin, nodeId, topicId, repair.partition);
  } finally {
    await reassign(admin, repair, withNode).catch((cause: unknown) => {
      throw new Error(
        `Cannot add node ${nodeId} to ${repair.topic}-${repair.partition} again: ${messageOf(cause)}. The partition may now have one replica fewer, which ottla cluster status does not report. Run this command again`,
        { cause },
      );
    });
  }
}

/**
 * Waits until the broker has deleted the log of the removed replica. If we added the replica again sooner, the broker could learn of both
 * reassignments at once, and would keep its damaged log.
 */
async function waitUntilDeleted(admin: RepairAdmin, nodeId: number, topicId: string, partition: number): Promise<void> {
  const signal = AbortSignal.timeout(DELETION_TIMEOUT_MS);
  try {
    for (; ; await sleep(DELETION_POLL_INTERVAL_MS, undefined, { signal })) {
      const [directory] = await admin.describeLogDirs({ nodes: [nodeId], signal });
      assert(directory !== undefined, `node ${nodeId} has described no log directory`);
      if (!directory.partitions.some((log) => log.topicId === topicId && log.partition === partition)) return;
    }
  } catch (error) {
    // A timeout is no error here: `repairPartition` checks later whether the replica is still damaged, and fails if it is.
    if (!signal.aborted) throw error;
  }
}

async function reassign(admin: RepairAdmin, { topic, partition, rate }: Repair, replicas: readonly number[]): Promise<void> {
  await admin.reassignPartitions([{ topic, partition, replicas, isRepair: true }], rate === undefined ? {} : { rate });
}
