import { pb, requireSameTransaction, uuidFromBytes, uuidToText } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { throwFailures } from "../results.ts";
import { topicNames } from "../topics/resolve.ts";
import type { TransactionDescription, TransactionIdentity, TransactionListing, TransactionState } from "./api.ts";

/** Indexed by the numbers of `pb.TransactionState`. */
const states: readonly TransactionState[] = ["none", "ongoing", "committing", "aborting", "committed", "aborted"];

export async function listTransactions(cluster: Cluster, onlyUnfinished: boolean, limits: CallLimits): Promise<TransactionListing[]> {
  return (await describe(cluster, { transactionalIds: [], onlyUnfinished }, limits)).map(toListing);
}

/** @throws AdminError TRANSACTIONAL_ID_NOT_FOUND */
export async function describeTransactions(
  cluster: Cluster,
  ids: readonly string[],
  limits: CallLimits,
): Promise<TransactionDescription[]> {
  if (ids.length === 0) return [];
  const found = await describe(cluster, { transactionalIds: [...ids], onlyUnfinished: false }, limits);
  const foundIds = new Set(found.map(({ transactionalId }) => transactionalId));
  const missing = [...new Set(ids)].filter((id) => !foundIds.has(id));
  const message = "there is no such id: it was never used, or has expired (transactional.id.expiration.ms)";
  throwFailures(
    "describe",
    missing.map((id) => ({ item: `transactional id "${id}"`, error: "TRANSACTIONAL_ID_NOT_FOUND", message })),
  );
  const topicIds = found.flatMap(({ partitions }) => partitions.map(({ topicId }) => uuidFromBytes(topicId)));
  const names = await topicNames(cluster, topicIds, limits);
  return found.map((each) => ({
    ...toListing(each),
    partitions: each.partitions.flatMap(({ topicId, partitions }) => {
      const id = uuidFromBytes(topicId);
      return partitions.map((partition) => ({ topic: names.get(id) ?? uuidToText(id), partition }));
    }),
    groups: each.groups,
  }));
}

export async function abortTransaction(
  cluster: Cluster,
  transactionalId: string,
  meant: TransactionIdentity | undefined,
  limits: CallLimits,
): Promise<void> {
  const only = meant && { ...meant, number: meant.number, startedMs: meant.startedMs ?? 0 };
  // A node that tells no number ignores `only`, and would abort whichever transaction is open.
  if (only !== undefined && only.number === undefined) {
    const [latest] = await describe(cluster, { transactionalIds: [transactionalId], onlyUnfinished: false }, limits);
    if (latest !== undefined) requireSameTransaction(transactionalId, only, latest.state === pb.TransactionState.ONGOING ? latest : null);
  }
  await cluster.call("abortTransaction", { case: "abortTransaction", value: { transactionalId, only } }, limits);
}

async function describe(cluster: Cluster, value: pb.DescribeTransactionsCall, limits: CallLimits): Promise<pb.TransactionDescription[]> {
  const answer = await cluster.call("describeTransactions", { case: "describeTransactions", value }, limits);
  return answer.transactions;
}

function toListing({ partitions: _, groups: __, state, startedMs, number, ...rest }: pb.TransactionDescription): TransactionListing {
  return {
    ...rest,
    ...(number !== undefined && { number }),
    state: states[state] ?? "none",
    startedMs: startedMs === 0 ? null : startedMs,
  };
}
