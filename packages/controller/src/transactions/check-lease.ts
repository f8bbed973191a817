import type { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { joinTransaction } from "./join-transaction.ts";

export type LeaseCheck = Pick<pb.CommitTopicOffsetsReply, "lease" | "isStale">;

/**
 * Checks that a transactional commit of offsets comes over the connection that holds the lease, which is the right to commit for this
 * producer and group (ADR 0029). Any other connection may be one that the producer has abandoned, so its commit is rejected as stale. The
 * lease then moves to the rejected connection, so that a client which still uses that connection succeeds on a retry.
 * @throws the errors of {@link joinTransaction}; ProtocolError INVALID_TXN_STATE if the group is in no open transaction
 */
export function checkLease(context: Context, { transaction: producer, group, lease }: pb.CommitTopicOffsetsCommand): LeaseCheck {
  const { entry, offsetLeases } = context;
  // With transactions v2 a commit has no lease, because every transaction has its own epoch.
  if (!producer || lease === undefined) return { lease: 0, isStale: false };
  const { transactionalId, producerId } = producer;
  const { number } = joinTransaction(context, { producer, partitions: [], group, onlyCheck: true, expectedNumber: 0 });
  if (offsetLeases.isCurrent(producerId, group, lease)) return { lease: 0, isStale: false };
  // The group's first commit in the first transaction of an epoch needs no lease. It cannot belong to an earlier transaction, and there
  // are no newer offsets that it could replace.
  const isFirst = number === 1 && ![...entry.state.pendingOffsets.of(transactionalId)].some(({ offset }) => offset.group === group);
  return { lease: offsetLeases.grant(producerId, group, entry.random), isStale: !isFirst };
}
