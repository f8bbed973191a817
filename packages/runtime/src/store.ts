export type StoreOperation =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "delete"; readonly key: Uint8Array };

/**
 * A small key-value store with ordered keys. After a rejected `batch` it is unknown whether the batch was stored, and the store refuses
 * every call: close it, open it again and verify its content. LevelDB has been seen to lose acknowledged writes after one ENOSPC.
 */
export interface Store {
  get(key: Uint8Array): Promise<Uint8Array | undefined>;
  /** Like {@link get}, but blocks the event loop until the disk has answered. */
  getSync(key: Uint8Array): Uint8Array | undefined;
  /** Iterates in byte order over the keys from `from` (inclusive) to `until` (exclusive). */
  scan(range?: { from?: Uint8Array; until?: Uint8Array }): AsyncIterable<[key: Uint8Array, value: Uint8Array]>;
  /** Applies all operations or none. They are durable once the promise resolves. */
  batch(operations: readonly StoreOperation[]): Promise<void>;
  close(): Promise<void>;
}

export interface StoreFactory {
  /**
   * Opens a store. With `create` it creates an empty one and rejects if the directory already holds a store. Without `create` it rejects if
   * there is no store, and leaves the directory as it is.
   */
  open(directory: string, options: { create: boolean }): Promise<Store>;
  /**
   * Opens a store for data that can be rebuilt, and creates it if there is none. Its batches are not synced: a power failure may remove the
   * last ones.
   */
  openCache(directory: string): Promise<Store>;
  exists(directory: string): Promise<boolean>;
  /** Removes a closed store with its directory. Does nothing if it does not exist. */
  remove(directory: string): Promise<void>;
  /** Renames the directory of a closed store. `to` must not exist. The new name is durable once the promise resolves. */
  rename(from: string, to: string): Promise<void>;
}
