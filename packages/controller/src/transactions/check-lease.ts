import type { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { joinTransaction } from "./join-transaction.ts";

export type LeaseCheck = Pick<pb.CommitTopicOffsetsReply, "lease" | "isStale">;

/**
 * Decides whether a commit of offsets may come from a connection that the producer has abandoned (T4). Such a commit is rejected, and its
 * connection gets the lease, so that a client that is still there succeeds when it retries.
 * @throws the errors of {@link joinTransaction}; ProtocolError INVALID_TXN_STATE if the group is in no open transaction
 */
export function checkLease(context: Context, { transaction: producer, group, lease }: pb.CommitTopicOffsetsCommand): LeaseCheck {
  const { entry, offsetLeases } = context;
  if (!producer) return { lease: 0, isStale: false };
  const { transactionalId, producerId } = producer;
  if (lease === undefined) {
    // The producer may have moved to a broker of an earlier version, and left the connection that holds the lease.
    offsetLeases.revoke(producerId, group);
    return { lease: 0, isStale: false };
  }
  const { number } = joinTransaction(context, { producer, partitions: [], group, onlyCheck: true, expectedNumber: 0 });
  if (offsetLeases.isCurrent(producerId, group, lease)) return { lease: 0, isStale: false };
  // The first offsets of an epoch's first transaction can neither belong to an earlier transaction nor replace newer offsets.
  const isFirst = number === 1 && ![...entry.state.pendingOffsets.of(transactionalId)].some(({ offset }) => offset.group === group);
  return { lease: offsetLeases.grant(producerId, group, entry.random), isStale: !isFirst };
}
