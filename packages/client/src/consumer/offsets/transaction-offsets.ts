import type { pb } from "@ottla/protocol";
import type { CallLimits } from "../../connection/cluster.ts";
import type { OffsetTransaction, StoredOffsets } from "../../producer/transactions/coordinator.ts";
import type { Partition } from "../partitions/partition.ts";

interface Offset {
  readonly partition: Partition;
  readonly offset: number;
  readonly metadata?: string | undefined;
}

export interface TransactionOffsetsOptions<T> {
  readonly group: string;
  readonly fetch: (partitions: readonly Partition[], limits: CallLimits) => Promise<ReadonlyMap<Partition, pb.FetchedOffset>>;
  readonly store: (offsets: readonly T[], transaction: OffsetTransaction) => Promise<void>;
}

/** The last offset of each partition that a consumer has added to one transaction. */
export class TransactionOffsets<T extends Offset> implements StoredOffsets {
  readonly group: string;
  readonly #options: TransactionOffsetsOptions<T>;
  readonly #offsets = new Map<Partition, T>();
  /** The consumer's committed offsets when those were added. */
  readonly #committedBefore = new Map<Partition, number>();
  #lost: readonly T[] = [];

  constructor(options: TransactionOffsetsOptions<T>) {
    this.#options = options;
    this.group = options.group;
  }

  add(offsets: readonly T[]): void {
    for (const each of offsets) {
      this.#offsets.set(each.partition, each);
      this.#committedBefore.set(each.partition, each.partition.committed);
    }
  }

  async readBack(limits: CallLimits): Promise<"committed" | "pending" | "lost"> {
    const fetched = await this.#options.fetch([...this.#offsets.keys()], limits);
    if ([...fetched.values()].some(({ pending }) => pending)) return "pending";
    this.#lost = [...this.#offsets.values()].filter(({ partition, offset, metadata = "" }) => {
      const found = fetched.get(partition);
      // A later commit of this consumer must not be undone.
      const isSuperseded = partition.committed > offset && partition.committed !== this.#committedBefore.get(partition);
      if (found === undefined || isSuperseded) return false;
      return found.offset !== offset || found.metadata !== metadata;
    });
    return this.#lost.length === 0 ? "committed" : "lost";
  }

  storeAgain(transaction: OffsetTransaction): Promise<void> {
    return this.#options.store(this.#lost, transaction);
  }
}
