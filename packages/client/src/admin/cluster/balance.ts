import { pb, uuidFromBytes, uuidToText } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { TopicPartition } from "../../records.ts";
import { requireExtensions } from "../require-extensions.ts";
import { topicNames } from "../topics/resolve.ts";
import { describeLogDirs } from "./log-dirs.ts";

/** Moves a replica to another broker, or makes another replica the preferred leader. */
export interface BalanceMove extends TopicPartition {
  /** The replicas before the move, the preferred leader first. */
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** How much the move copies: 0 if only the preferred leader changes, and null if no broker that has the partition has answered. */
  readonly bytes: number | null;
  readonly copiedBytes: number;
}

export interface BalanceProgress {
  readonly phase: "running" | "finished" | "cancelled";
  /** Whether a new broker has started the balance. */
  readonly automatic: boolean;
  /** The most bytes per second that a leader sends to each broker that gets replicas, on top of what producers write meanwhile. */
  readonly rate: number;
  readonly movesDone: number;
  /** Includes the moves in progress. It is 0 until the balance has made its first plan. */
  readonly movesLeft: number;
  /** Why the balance starts no moves at present. */
  readonly waiting: string | null;
  readonly moving: readonly BalanceMove[];
}

/** @param method the name of the method of `Admin` */
export async function alterBalance(cluster: Cluster, method: string, value: pb.AlterBalanceCall, limits: CallLimits): Promise<void> {
  await requireExtensions(cluster, method, limits);
  await cluster.call("alterBalance", { case: "alterBalance", value }, limits);
}

export async function describeBalance(cluster: Cluster, limits: CallLimits): Promise<BalanceProgress | null> {
  await requireExtensions(cluster, "describeBalance", limits);
  const { balance, moves } = await cluster.call("describeBalance", { case: "describeBalance", value: { plan: false } }, limits);
  if (balance === undefined) return null;
  const { phase, automatic, rate, movesDone, movesLeft, waiting } = balance;
  return {
    phase: phase === pb.Balance_Phase.RUNNING ? "running" : phase === pb.Balance_Phase.FINISHED ? "finished" : "cancelled",
    automatic,
    rate,
    movesDone,
    movesLeft,
    waiting: waiting === "" ? null : waiting,
    moving: await withSizes(cluster, moves, limits),
  };
}

export async function planBalance(cluster: Cluster, limits: CallLimits): Promise<BalanceMove[]> {
  await requireExtensions(cluster, "planBalance", limits);
  const { moves } = await cluster.call("describeBalance", { case: "describeBalance", value: { plan: true } }, limits);
  return await withSizes(cluster, moves, limits);
}

/** Adds the names of the topics, and the sizes of the logs, which only the brokers know. */
async function withSizes(cluster: Cluster, moves: readonly pb.BalanceMove[], limits: CallLimits): Promise<BalanceMove[]> {
  if (moves.length === 0) return [];
  const ids = moves.map(({ topicId }) => uuidFromBytes(topicId));
  const [names, directories] = await Promise.all([topicNames(cluster, ids, limits), describeLogDirs(cluster, undefined, limits)]);
  const sizes = new Map<string, Map<number, number>>();
  for (const { nodeId, partitions } of directories)
    for (const { topicId, partition, sizeBytes } of partitions) {
      const key = `${topicId}-${partition}`;
      sizes.set(key, (sizes.get(key) ?? new Map<number, number>()).set(nodeId, sizeBytes));
    }
  return moves.map(({ topicId, partition, from, to }) => {
    const id = uuidFromBytes(topicId);
    const byBroker = sizes.get(`${uuidToText(id)}-${partition}`);
    const added = to.filter((nodeId) => !from.includes(nodeId));
    const copiedBytes = added.reduce((sum, nodeId) => sum + (byBroker?.get(nodeId) ?? 0), 0);
    const bytes = added.length === 0 ? 0 : byBroker === undefined ? null : added.length * Math.max(...byBroker.values());
    return { topic: names.get(id) ?? uuidToText(id), partition, from, to, bytes, copiedBytes };
  });
}
