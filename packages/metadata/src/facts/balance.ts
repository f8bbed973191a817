import { pb } from "@ottla/protocol";
import type { ClusterTables } from "../cluster-tables.ts";
import type { FactHandlers } from "./facts.ts";

/** The cluster keeps only its latest balance. */
export const balanceFacts: FactHandlers<ClusterTables, "balance"> = {
  balance: { key: () => "1/balance", updateTables: ({ after }, tables) => void (tables.balance = after) },
};

/** Whether a balance is copying the partition. Its moves always have a rate, which a partition loses when its reassignment ends. */
export function isBalanceMove({ placedBy, addingRate }: pb.PartitionRecord): boolean {
  return placedBy === pb.PlacedBy.BALANCE && addingRate > 0;
}
