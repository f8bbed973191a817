import type { CallLimits } from "../../connection/cluster.ts";
import type { OffsetTransaction, StoredOffsets } from "../../producer/transactions/coordinator.ts";
import type { Partition } from "../partitions/partition.ts";
import type { OffsetRequests, OffsetToSend } from "./offset-requests.ts";

type Store = (offsets: readonly OffsetToSend[], transaction: OffsetTransaction) => Promise<void>;

/** The last offset of each partition that a consumer has added to one transaction. */
export class TransactionOffsets implements StoredOffsets {
  readonly group: string;
  readonly #requests: OffsetRequests;
  readonly #store: Store;
  /** Each entry also has the offset that the consumer had committed when the entry was added. */
  readonly #offsets = new Map<Partition, OffsetToSend & { readonly committedBefore: number }>();
  #lost: readonly OffsetToSend[] = [];

  constructor(group: string, requests: OffsetRequests, store: Store) {
    this.group = group;
    this.#requests = requests;
    this.#store = store;
  }

  add(offsets: readonly OffsetToSend[]): void {
    for (const each of offsets) this.#offsets.set(each.partition, { ...each, committedBefore: each.partition.committed });
  }

  async readBack(limits: CallLimits): Promise<"committed" | "pending" | "lost"> {
    const fetched = await this.#requests.fetch([...this.#offsets.keys()], limits);
    if ([...fetched.values()].some(({ pending }) => pending)) return "pending";
    this.#lost = [...this.#offsets.values()].filter(({ partition, offset, metadata, committedBefore }) => {
      const found = fetched.get(partition);
      // A later commit of this consumer must not be undone.
      const isSuperseded = partition.committed > offset && partition.committed !== committedBefore;
      if (found === undefined || isSuperseded) return false;
      return found.offset !== offset || found.metadata !== metadata;
    });
    return this.#lost.length === 0 ? "committed" : "lost";
  }

  storeAgain(transaction: OffsetTransaction): Promise<void> {
    return this.#store(this.#lost, transaction);
  }
}
