import { needsLevel16Forms, type pb, ProtocolError } from "@ottla/protocol";
import { METADATA_VERSION, metadataVersionOf } from "../cluster/metadata-version.ts";
import type { Context } from "../commands/context.ts";
import { changePartition } from "../partitions/partition-change.ts";
import { cancelBalance, originalReplicas, targetReplicas } from "../partitions/reassign-partitions.ts";
import { movesInProgress, runningBalance, startBalance, updateBalance } from "./progress.ts";
import { forgetVacated } from "./vacated.ts";

/** Starts a balance, changes the rate of the running one, or cancels it. The `Balancer` starts the moves.
 * @throws ProtocolError UNSUPPORTED_VERSION */
export function alterBalance(context: Context, { rate, cancel }: pb.AlterBalanceCall): pb.AlterBalanceAnswer {
  const { entry } = context;
  const { state } = entry;
  if (cancel) {
    cancelBalance(context, "an operator asked for it");
    return {};
  }
  if (needsLevel16Forms(metadataVersionOf(state)))
    throw new ProtocolError(
      "UNSUPPORTED_VERSION",
      `Cannot balance the cluster: that needs ${METADATA_VERSION} 17, and it runs ${metadataVersionOf(state)}; upgrade all nodes, then run "ottla feature upgrade"`,
    );
  if (!runningBalance(state) || rate === 0) {
    // The operator may have grown a disk or freed space on it.
    forgetVacated(entry, () => true);
    for (const broker of [...state.brokers.values()])
      if (broker.reliefCancelled) entry.write({ case: "broker", value: { ...broker, reliefCancelled: undefined } });
  }
  if (!runningBalance(state)) startBalance(entry, rate > 0 ? { rate } : {}, "an operator asked for it");
  // An operator who slows down an automatic balance has not asked for the moves that it leaves out.
  else updateBalance(entry, rate > 0 ? { rate } : { automatic: false });
  if (rate > 0) for (const partition of movesInProgress(state)) changePartition(entry, context, partition, { addingRate: rate });
  return {};
}

export function describeDisks({ disks }: Context): pb.DescribeDisksReply {
  return { disks: [...disks.byBroker].map(([nodeId, use]) => ({ nodeId, use })) };
}

/** The broker that relays the call adds the planned moves. */
export function describeBalance({ entry: { state } }: Context): pb.DescribeBalanceAnswer {
  const moves = movesInProgress(state).map((record) => ({
    topicId: record.topicId,
    partition: record.partition,
    from: originalReplicas(record),
    to: targetReplicas(record),
  }));
  return { balance: state.balance ?? undefined, moves };
}
