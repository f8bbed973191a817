import type { pb } from "@ottla/protocol";
import type { Topic } from "../facts/topics.ts";
import { DiskSpace } from "./disk-space.ts";
import { type PlannedMove, planMoves } from "./plan-moves.ts";
import { planRelief } from "./plan-relief.ts";
import { sitesOf } from "./sites.ts";

/**
 * Plans the replica moves that `ottla cluster balance` would start, beginning with those off nearly full disks. It yields now and then, so
 * that the caller can let other work run.
 */
export function* previewBalance(
  brokers: readonly pb.BrokerRecord[],
  topics: Iterable<Topic>,
  disks: ReadonlyMap<number, pb.DiskUse>,
): Generator<void, PlannedMove[]> {
  // An operator's balance begins by letting all partitions return to the brokers that they have vacated.
  const copies = [...topics].map(({ partitions }) => ({
    partitions: partitions.map((record): pb.PartitionRecord => ({ ...record, vacated: [] })),
  }));
  const all = copies.flatMap(({ partitions }) => partitions);
  const sites = sitesOf(brokers);
  const space = new DiskSpace(disks, all);
  const reliefs = sites.flatMap((from) => {
    const moves = planRelief(from, {
      sites,
      space,
      automatic: false,
      maxMoves: Infinity,
      partitionsOn: (nodeId) => new Set(all.filter(({ replicas }) => replicas.includes(nodeId))),
      isReady: () => true,
      hasDamage: () => false,
    });
    for (const { partition, to } of moves)
      Object.assign(partition.record, { replicas: to, vacated: [...partition.record.vacated, from.nodeId] });
    return moves;
  });
  return [...reliefs, ...(yield* planMoves(brokers, copies, space, { automatic: false })).moves];
}
