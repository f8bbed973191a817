import { asBuffer } from "@ottla/host";
import { storePartitionId, type StorePartition, type StorePartitionWrites, type ChangelogPosition, type LocalState } from "./state.ts";
import type { CommittedEntries } from "./store.ts";

/** A `LocalState` (one process's local copy of the program's state stores) that is kept only in memory; `testProgram` uses it. */
export class MemoryState implements LocalState {
  /** Identifies the process in the program's consumer group. */
  name = "memory";
  /** For each store partition: its entries by hexadecimal key, and the position in its changelog up to which they are applied. */
  readonly #partitions = new Map<string, { readonly entries: Map<string, Uint8Array>; position: ChangelogPosition | null }>();

  rename(name: string): Promise<void> {
    this.name = name;
    return Promise.resolve();
  }

  committedEntries(part: StorePartition): CommittedEntries {
    const { entries } = this.#getOrCreate(part);
    return {
      get: (key) => entries.get(hex(key)),
      async *scan(from, until) {
        // "~" sorts after every hexadecimal digit.
        const [first, last] = [from === null ? "" : hex(from), until === null ? "~" : hex(until)];
        for (const key of [...entries.keys()].filter((each) => each >= first && each < last).sort()) {
          const value = entries.get(key);
          if (value !== undefined) yield [Buffer.from(key, "hex"), value] as const;
        }
      },
    };
  }

  positionOf(part: StorePartition): ChangelogPosition | null {
    return this.#getOrCreate(part).position;
  }

  /** Called before an empty partition is restored from its changelog. It only stores the position at which the restore begins. */
  prepareRestore(part: StorePartition, position: ChangelogPosition): Promise<void> {
    return this.write([{ ...part, writes: [], position }]);
  }

  write(partitions: readonly StorePartitionWrites[]): Promise<void> {
    for (const { writes, position, ...part } of partitions) {
      const to = this.#getOrCreate(part);
      for (const { key, value } of writes)
        if (value === null) to.entries.delete(hex(key));
        else to.entries.set(hex(key), value);
      to.position = position;
    }
    return Promise.resolve();
  }

  clear(part: StorePartition): Promise<void> {
    this.#partitions.delete(storePartitionId(part));
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return Promise.resolve();
  }

  #getOrCreate(part: StorePartition) {
    const id = storePartitionId(part);
    let found = this.#partitions.get(id);
    if (found === undefined) this.#partitions.set(id, (found = { entries: new Map(), position: null }));
    return found;
  }
}

function hex(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("hex");
}
