import { type FactChange, type FactKey, type FactHandlers, setOrDelete } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import type { State } from "./state.ts";

const { ONGOING, COMMITTING, COMMITTED } = pb.TransactionState;

/** Transactional ids with their producers and latest transactions. */
export class Transactions {
  readonly #byId = new Map<string, pb.TransactionRecord>();
  /** The transactional id of each producer id. */
  readonly #producers = new Map<number, string>();
  /** The same for each `formerProducerId` whose epochs were used up, while its record may still prove a commit. */
  readonly #formerProducers = new Map<number, string>();
  readonly #open = new Set<string>();
  #changes = 0;

  get(transactionalId: string): pb.TransactionRecord | undefined {
    return this.#byId.get(transactionalId);
  }

  ofProducer(producerId: number): pb.TransactionRecord | undefined {
    const id = this.#producers.get(producerId);
    return id === undefined ? undefined : this.#byId.get(id);
  }

  ofFormerProducer(producerId: number): pb.TransactionRecord | undefined {
    const id = this.#formerProducers.get(producerId);
    return id === undefined ? undefined : this.#byId.get(id);
  }

  all(): Iterable<pb.TransactionRecord> {
    return this.#byId.values();
  }

  get count(): number {
    return this.#byId.size;
  }

  /** A counter that increases with each change of a transaction. */
  get changeCount(): number {
    return this.#changes;
  }

  /** The transactions that have begun and are neither committed nor aborted yet. */
  *openTransactions(): Iterable<pb.TransactionRecord> {
    for (const id of this.#open) {
      const record = this.#byId.get(id);
      if (record) yield record;
    }
  }

  /** Updates the tables when the record of a transactional id is added (`before` is null), replaced, or removed (`after` is null). */
  applyChange({ value: { transactionalId }, before, after }: FactChange<pb.TransactionRecord>): void {
    this.#changes++;
    setOrDelete(this.#byId, transactionalId, after);
    if (before) this.#producers.delete(before.producerId);
    if (after) this.#producers.set(after.producerId, transactionalId);
    if (before && hasCommitAndFormerId(before)) this.#formerProducers.delete(before.formerProducerId);
    if (after && hasCommitAndFormerId(after)) this.#formerProducers.set(after.formerProducerId, transactionalId);
    if (after?.state === ONGOING) this.#open.add(transactionalId);
    else this.#open.delete(transactionalId);
  }
}

export function isLatestCommitted({ state }: pb.TransactionRecord): boolean {
  return state === COMMITTING || state === COMMITTED;
}

/** Until a first transaction ends, the former id is whatever the client has named, and may belong to another transactional id. */
function hasCommitAndFormerId(record: pb.TransactionRecord): boolean {
  const { producerId, formerProducerId, formerProducerEpoch, formerState } = record;
  const hasCommit = isLatestCommitted(record) || formerState === COMMITTED;
  return hasCommit && formerProducerEpoch >= 0 && formerProducerId !== producerId;
}

const transactionKey = (transactionalId: string): FactKey => `e/transaction/${transactionalId}`;

/**
 * How transaction records change the controller's state, which is a set of keyed records ("facts"): the key that each record sets or
 * removes.
 */
export const transactionFacts: FactHandlers<State, "transaction" | "removeTransaction"> = {
  transaction: {
    key: ({ transactionalId }) => transactionKey(transactionalId),
    updateTables: (change, { transactions }) => transactions.applyChange(change),
  },
  removeTransaction: ({ transactionalId }) => [transactionKey(transactionalId)],
};
