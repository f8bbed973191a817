import { errorName, kafka, pb, ProtocolError, requireSameTransaction, transactionEndedError } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { fromCoordinators, fromEachBroker, idsOf, type NamedPartitions, withIds } from "./lookups.ts";

const { NO_TRANSACTION, ONGOING, COMMITTING, ABORTING, COMMITTED, ABORTED } = pb.TransactionState;

/** Without `Dead`, the state of an id that has expired. */
const states = new Map<string, pb.TransactionState>([
  ["Empty", NO_TRANSACTION],
  ["Ongoing", ONGOING],
  ["PrepareCommit", COMMITTING],
  ["PrepareAbort", ABORTING],
  ["PrepareEpochFence", ABORTING],
  ["CompleteCommit", COMMITTED],
  ["CompleteAbort", ABORTED],
]);
const UNFINISHED = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];
/** Kafka counts the offsets of groups as partitions of this topic, and does not tell the groups. */
const OFFSETS_TOPIC = "__consumer_offsets";
/** The version of EndTxn from which it raises the epoch. */
const END_TXN_V2 = 5;
/** The errors of EndTxn for a transaction that has ended in the meantime. */
const ENDED = ["PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "INVALID_PRODUCER_ID_MAPPING", "INVALID_TXN_STATE"];

interface Transaction extends Omit<pb.TransactionDescription, "partitions"> {
  readonly partitions: readonly NamedPartitions[];
}

export async function describeTransactions(
  attempt: KafkaAttempt,
  { transactionalIds, onlyUnfinished }: pb.DescribeTransactionsCall,
): Promise<pb.DescribeTransactionsAnswer> {
  if (transactionalIds.length === 0) return { transactions: await list(attempt, onlyUnfinished) };
  const found = await describe(attempt, transactionalIds);
  const ids = await idsOf(
    attempt,
    found.flatMap(({ partitions }) => partitions.map(({ name }) => name)),
  );
  const byId = new Map(found.map((one) => [one.transactionalId, { ...one, partitions: withIds(ids, one.partitions) }]));
  return { transactions: [...new Set(transactionalIds)].flatMap((id) => byId.get(id) ?? []) };
}

/** Kafka has no request to abort another's transaction. Beginning a new epoch of its transactional id does that. */
export async function abortTransaction(attempt: KafkaAttempt, call: pb.AbortTransactionCall): Promise<pb.AbortTransactionAnswer> {
  const { transactionalId, only } = call;
  const what = `Cannot abort the transaction of "${transactionalId}"`;
  const [open] = await describe(attempt, [transactionalId]);
  if (open === undefined) throw new ProtocolError("TRANSACTIONAL_ID_NOT_FOUND", `${what}: there is no such transactional id`);
  if (only) requireSameTransaction(transactionalId, only, open.state === ONGOING ? open : null);
  if (only && canAbortInEpoch(attempt)) return await abortInEpoch(attempt, open, what);
  if (open.state !== ONGOING) throw new ProtocolError("INVALID_TXN_STATE", `${what}: it has no open transaction`);
  const request = { transactionalId, transactionTimeoutMs: open.timeoutMs };
  const { errorCode } = await attempt.request(kafka.apis.initProducerId, request, { to: call, maxVersion: 5 });
  if (errorName(errorCode) !== "CONCURRENT_TRANSACTIONS") {
    attempt.check(errorCode, what, { from: call });
    return {};
  }
  // That error comes when the abort has begun, but also when the producer has just begun to commit.
  const [after] = await describe(attempt, [transactionalId]);
  if (after?.state === COMMITTING || after?.state === COMMITTED)
    throw new ProtocolError("INVALID_TXN_STATE", `${what}: its producer has committed it`);
  if (after?.state === ONGOING && after.producerEpoch === open.producerEpoch) attempt.check(errorCode, what);
  return {};
}

function canAbortInEpoch({ cluster }: KafkaAttempt): boolean {
  return cluster.featureLevel("transaction.version") >= 2 && cluster.supports(kafka.apis.endTxn, END_TXN_V2);
}

/**
 * Aborts in the producer's name, which also fences its epoch. Unlike InitProducerId, the coordinator refuses this if the epoch has changed,
 * as it does with each transaction of a producer that uses transactions v2.
 */
async function abortInEpoch(attempt: KafkaAttempt, open: Transaction, what: string): Promise<pb.AbortTransactionAnswer> {
  const { transactionalId, producerId, producerEpoch } = open;
  const to = { transactionalId };
  const request = { transactionalId, producerId, producerEpoch, committed: false };
  const { errorCode } = await attempt.request(kafka.apis.endTxn, request, { to, minVersion: END_TXN_V2 });
  if (ENDED.includes(errorName(errorCode))) throw transactionEndedError(transactionalId);
  attempt.check(errorCode, what, { from: to });
  return {};
}

/** Each broker lists only the ids that it coordinates. */
async function list(attempt: KafkaAttempt, onlyUnfinished: boolean): Promise<pb.TransactionDescription[]> {
  const listed = await fromEachBroker(attempt, async (node) => {
    const request = { stateFilters: onlyUnfinished ? UNFINISHED : [], producerIdFilters: [] };
    const { errorCode, transactionStates } = await attempt.request(kafka.apis.listTransactions, request, { to: { node } });
    attempt.check(errorCode, `Cannot list the transactions of broker ${node}`);
    const ids = transactionStates.map(({ transactionalId }) => transactionalId);
    return ids.length === 0 ? [] : await describeAt(attempt, node, ids);
  });
  return listed.map((one) => ({ ...one, partitions: [] })).sort((one, other) => (one.transactionalId < other.transactionalId ? -1 : 1));
}

function describe(attempt: KafkaAttempt, ids: readonly string[]): Promise<Transaction[]> {
  return fromCoordinators(
    attempt,
    ids,
    (transactionalId) => ({ transactionalId }),
    (node, idsOfNode) => describeAt(attempt, node, idsOfNode),
  );
}

async function describeAt(attempt: KafkaAttempt, node: number, transactionalIds: string[]): Promise<Transaction[]> {
  const { transactionStates } = await attempt.request(kafka.apis.describeTransactions, { transactionalIds }, { to: { node } });
  return transactionStates.flatMap((one) => {
    const { errorCode, transactionalId, transactionState, producerId, producerEpoch } = one;
    if (errorName(errorCode) === "TRANSACTIONAL_ID_NOT_FOUND") return [];
    attempt.check(errorCode, `Cannot describe transactional id "${transactionalId}"`);
    const state = states.get(transactionState);
    if (state === undefined) return [];
    return {
      transactionalId,
      state,
      producerId,
      producerEpoch,
      timeoutMs: one.transactionTimeoutMs,
      startedMs: UNFINISHED.includes(transactionState) ? Math.max(0, one.transactionStartTimeMs) : 0,
      number: undefined,
      changedMs: -1,
      partitions: one.topics.filter(({ topic }) => topic !== OFFSETS_TOPIC).map(({ topic, partitions }) => ({ name: topic, partitions })),
      groups: [],
      clientId: "",
      clientHost: "",
    };
  });
}
