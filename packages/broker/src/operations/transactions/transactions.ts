import { requiredRights } from "@ottla/metadata";
import { pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { mayList, authorizationErrorByTopicId, requireIdempotentWrite, requireRight } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

// The controllers are the transaction coordinator. These handlers check the client's rights and `relay` a command to the controllers.

/**
 * How long a request waits until all partitions of the producer's last transaction have its end marker. Usually that takes milliseconds. If
 * a partition has no leader it may take longer, and the producer's next transaction then waits.
 */
const MARKERS_TIMEOUT_MS = 5_000;

type ProducerIdAndEpoch = Pick<pb.TransactionalProducer, "producerId" | "producerEpoch">;

/**
 * Gives a producer an id that was never used before, or, if it is transactional, the id and the next epoch that belong to its transactional
 * id.
 * @throws ProtocolError CLUSTER_AUTHORIZATION_FAILED, and as `ProducerIds.take` and {@link initProducer}
 */
export async function initProducerId(
  components: Components<"access" | "clock" | "controllerLink" | "image" | "producerIds">,
  context: RequestContext,
  { transactionalId, transactionTimeoutMs: timeoutMs }: pb.InitProducerIdCall,
): Promise<pb.InitProducerIdAnswer> {
  if (transactionalId !== "")
    return { ...(await initProducer(components, context, { transactionalId, timeoutMs, former: undefined })), transactional: true };
  requireIdempotentWrite(components, context);
  return { producerId: await components.producerIds.take(), producerEpoch: 0, transactional: false };
}

/** Gives a transactional producer its id and epoch. If an earlier instance has left a transaction open, that is aborted first. */
export async function initProducer(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  command: pb.InitProducerCommand,
): Promise<ProducerIdAndEpoch> {
  requireRight(components, context, requiredRights.initProducerId, "transactionalId", command.transactionalId);
  let { former } = command;
  for (;;) {
    const { ending, producerId, producerEpoch } = await relay(
      components,
      context,
      "initProducer",
      { ...command, former },
      { waitMs: MARKERS_TIMEOUT_MS },
    );
    if (!ending) return { producerId, producerEpoch };
    // The open transaction is still being aborted, so ask again. The abort has bumped the epoch, so a producer that keeps its id (KIP-360)
    // must ask with the new one.
    former &&= { ...former, producerId, producerEpoch };
  }
}

/** Makes partitions or a group part of a producer's transaction. */
export async function joinTransaction(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  command: pb.JoinTransactionCommand,
): Promise<pb.JoinTransactionReply> {
  if (components.access.hasAuthorizer) requireJoinRights(components, context, command);
  checkProducer(command.producer);
  return relay(components, context, "joinTransaction", command, { waitMs: MARKERS_TIMEOUT_MS });
}

function requireJoinRights(
  components: Components<"access" | "image">,
  context: RequestContext,
  { producer, group, partitions }: pb.JoinTransactionCommand,
): void {
  requireRight(components, context, requiredRights.joinTransaction, "transactionalId", producer?.transactionalId ?? "");
  if (group !== "") requireRight(components, context, requiredRights.joinTransaction, "group", group);
  for (const { topicId } of partitions) {
    const refusal = authorizationErrorByTopicId(components, context, requiredRights.joinTransaction, uuidFromBytes(topicId));
    if (refusal !== null) throw refusal;
  }
}

/** As {@link endNumberedTransaction}, for a producer that continues in a new epoch. */
export async function endTransaction(
  components: Components<"access" | "clock" | "controllerLink" | "image" | "markers">,
  context: RequestContext,
  { producer, commit }: pb.EndTransactionCall,
): Promise<ProducerIdAndEpoch> {
  const command = { producer, commit, raiseEpoch: true, expectedNumber: 0 };
  const { producerId, producerEpoch } = await endNumberedTransaction(components, context, command);
  return { producerId, producerEpoch };
}

/**
 * Commits or aborts a transaction. The outcome is final once the controllers have replied. Resolves when all partitions have the end
 * marker, or after MARKERS_TIMEOUT_MS at the latest. The producer's epoch is bumped, unless `raiseEpoch` is false because its protocol
 * version cannot return the new epoch.
 */
export async function endNumberedTransaction(
  components: Components<"access" | "clock" | "controllerLink" | "image" | "markers">,
  context: RequestContext,
  command: pb.EndTransactionCommand,
): Promise<pb.EndTransactionReply> {
  const { producer } = command;
  requireRight(components, context, requiredRights.endTransaction, "transactionalId", producer?.transactionalId ?? "");
  checkProducer(producer);
  const reply = await relay(components, context, "endTransaction", command);
  if (reply.ending) await components.markers.whenEnded(producer?.producerId ?? reply.producerId, MARKERS_TIMEOUT_MS);
  return reply;
}

/** Describes transactions: those of the named ids, or all that the client may describe. Topics that it may not describe are left out.
 * @throws ProtocolError TRANSACTIONAL_ID_AUTHORIZATION_FAILED */
export async function describeTransactions(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: pb.DescribeTransactionsCall,
): Promise<pb.DescribeTransactionsAnswer> {
  for (const id of call.transactionalIds) requireRight(components, context, requiredRights.describeTransactions, "transactionalId", id);
  const { transactions } = await relay(components, context, "describeTransactions", call);
  if (!components.access.hasAuthorizer) return { transactions };
  const maySee = ({ topicId }: pb.TopicPartitions): boolean => {
    const name = components.image.topic(uuidFromBytes(topicId))?.name;
    return name !== undefined && mayList(components, context, requiredRights.describeTransactions, "topic", name);
  };
  return {
    transactions: transactions
      .filter(({ transactionalId }) =>
        mayList(components, context, requiredRights.describeTransactions, "transactionalId", transactionalId),
      )
      .map((each) => ({ ...each, partitions: each.partitions.filter(maySee) })),
  };
}

/** Aborts the open transaction of the producer with this producer id and epoch.
 * @returns false if it has none */
export async function abortTransactionOf(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  { producerId, producerEpoch }: ProducerIdAndEpoch,
): Promise<boolean> {
  const { transactions } = await relay(components, context, "describeTransactions", { transactionalIds: [], onlyUnfinished: true });
  const open = transactions.find(
    (each) => each.producerId === producerId && each.producerEpoch === producerEpoch && each.state === pb.TransactionState.ONGOING,
  );
  if (open) await abortTransaction(components, context, { transactionalId: open.transactionalId, only: open });
  return open !== undefined;
}

/** Aborts the open transaction of a transactional id, at an administrator's request. */
export async function abortTransaction(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: pb.AbortTransactionCall,
): Promise<pb.AbortTransactionAnswer> {
  return relay(components, context, "abortTransaction", call);
}

/** Refuses negative ids and epochs. Kafka's protocol can contain them, but the commands to the controllers cannot.
 * @throws ProtocolError INVALID_PRODUCER_ID_MAPPING */
export function checkProducer(producer: pb.TransactionalProducer | undefined): void {
  if (!producer || (producer.producerId >= 0 && producer.producerEpoch >= 0)) return;
  const { transactionalId, producerId, producerEpoch } = producer;
  throw new ProtocolError(
    "INVALID_PRODUCER_ID_MAPPING",
    `Transactional id "${transactionalId}" has no producer ${producerId} in epoch ${producerEpoch}: the id and the epoch must not be negative; call InitProducerId first`,
  );
}
