// The record of a balance. It is in the replicated state, so the next active controller continues where this one has stopped.
import { isBalanceMove } from "@ottla/metadata";
import { needsLevel16Forms, pb } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import { writeEvent } from "../cluster/events.ts";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { forgetVacated } from "./vacated.ts";

/** Bytes per second from each leader to each broker that gets replicas. */
export const DEFAULT_RATE = 10 * 1024 * 1024;

export function runningBalance({ balance }: State): pb.Balance | null {
  return balance?.phase === pb.Balance_Phase.RUNNING ? balance : null;
}

/** The partitions that are being copied to balance the cluster or to relieve a disk. */
export function movesInProgress({ partitions }: State): pb.PartitionRecord[] {
  return [...partitions.reassigning].filter(isBalanceMove);
}

/** Called when a broker joins for the first time. A broker that returns, even with an empty disk, is not new. */
export function onNewBroker(entry: PendingEntry, config: NodeConfig, nodeId: number): void {
  const { state } = entry;
  // The broker may have the id of one that was removed because its disk was too small.
  forgetVacated(entry, (vacated) => vacated === nodeId);
  if (!config.autoBalanceEnable || state.topics.count === 0 || runningBalance(state) || needsLevel16Forms(metadataVersionOf(state))) return;
  startBalance(entry, { automatic: true }, `broker ${nodeId} is new; "ottla cluster balance --cancel" stops it`);
}

export function startBalance(entry: PendingEntry, wanted: Partial<pb.Balance>, why: string): void {
  entry.write({ case: "balance", value: pb.Balance.create({ rate: DEFAULT_RATE, ...wanted }) });
  writeEvent(entry, "balance", {}, `A balance has started: ${why}`);
}

/** Changes the running balance. Writes nothing if the values are the same. */
export function updateBalance(entry: PendingEntry, changed: Partial<pb.Balance>): void {
  const balance = runningBalance(entry.state);
  if (balance && Object.entries(changed).some(([name, value]) => balance[name as keyof pb.Balance] !== value))
    entry.write({ case: "balance", value: { ...balance, ...changed } });
}

/** Does nothing unless a balance is running. */
export function endBalance(entry: PendingEntry, phase: pb.Balance["phase"], eventText: string): void {
  if (!runningBalance(entry.state)) return;
  updateBalance(entry, { phase, movesLeft: 0, movesInProgress: 0, waiting: "" });
  writeEvent(entry, "balance", {}, eventText);
}
