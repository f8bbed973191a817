import { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { isEnding } from "./find-transaction.ts";

/**
 * Describes the transactions of the given transactional ids. Without ids it lists all transactions, omitting their partitions and groups. A
 * cluster may have thousands of ids but few open transactions, so `onlyUnfinished` limits the list to transactions that are open or wait
 * for their markers ({@link isEnding}).
 */
export function describeTransactions({ entry }: Context, call: pb.DescribeTransactionsCall): pb.DescribeTransactionsAnswer {
  const { transactions } = entry.state;
  if (call.transactionalIds.length === 0) {
    const all = [...transactions.all()];
    const listed = call.onlyUnfinished ? all.filter((record) => record.state === pb.TransactionState.ONGOING || isEnding(record)) : all;
    return { transactions: listed.map((record) => ({ ...describe(record), partitions: [], groups: [] })) };
  }
  return {
    transactions: [...new Set(call.transactionalIds)].flatMap((id) => {
      const record = transactions.get(id);
      return record ? describe(record) : [];
    }),
  };
}

function describe(record: pb.TransactionRecord): pb.TransactionDescription {
  const { formerProducerId: _, formerProducerEpoch: __, formerState: ___, ...described } = record;
  return described;
}
