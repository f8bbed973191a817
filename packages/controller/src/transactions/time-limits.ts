import { pb } from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import type { TimeLimit } from "../commands/time-limits.ts";
import { endTransactionOf } from "./end-transaction.ts";
import { isEnding } from "./find-transaction.ts";

const MAX_EXPIRED_PER_ENTRY = 1000;

/**
 * The timeouts of transactions: a transaction that exceeds its timeout is aborted, and an unused transactional id expires. When a limit
 * runs out, its `decide` writes records to the pending entry.
 */
export function* transactionTimeLimits({ transactions }: State, config: NodeConfig): Iterable<TimeLimit> {
  for (const { transactionalId, producerId, producerEpoch, number, timeoutMs } of transactions.openTransactions())
    yield {
      key: `transaction ${producerId} ${producerEpoch} ${number}`,
      ms: timeoutMs,
      decide: (entry) => abortIfOpen(entry, transactionalId, producerEpoch, number),
    };
  yield {
    key: "transactional ids",
    // Unused ids are looked for at the same interval as abandoned groups.
    ms: config.offsetsRetentionCheckIntervalMs,
    decide: (entry) => expireIds(entry, config.transactionalIdExpirationMs),
  };
}

/** Aborts a transaction, if it is still the open one of its transactional id.
 * @returns always false, which tells the caller that no work is left for a further log entry */
function abortIfOpen(entry: PendingEntry, transactionalId: string, producerEpoch: number, transactionNumber: number): false {
  const record = entry.state.transactions.get(transactionalId);
  if (record?.state === pb.TransactionState.ONGOING && record.producerEpoch === producerEpoch && record.number === transactionNumber)
    endTransactionOf(entry, record, { commit: false, raiseEpoch: true });
  return false;
}

/**
 * Forgets up to `MAX_EXPIRED_PER_ENTRY` transactional ids that have not been used for `expirationMs`.
 * @returns true if it has stopped at that limit, so that more ids may be left to forget
 */
function expireIds(entry: PendingEntry, expirationMs: number): boolean {
  let count = 0;
  for (const record of [...entry.state.transactions.all()]) {
    if (record.state === pb.TransactionState.ONGOING || isEnding(record) || record.changedMs + expirationMs >= entry.decidedAtMs) continue;
    entry.write({ case: "removeTransaction", value: { transactionalId: record.transactionalId } });
    if (++count === MAX_EXPIRED_PER_ENTRY) return true;
  }
  return false;
}
