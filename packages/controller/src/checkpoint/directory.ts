import type { FactKey, Fact } from "@ottla/metadata";
import { join } from "node:path";
import { type Disk, type Host, type Store, type StoreOperation, withFile } from "@ottla/host";
import { encodeFact } from "../state/facts.ts";
import { encodeHeader, HEADER_KEY, type CheckpointHeader } from "./header.ts";
import { loadCheckpoint, readHeader, type Loaded } from "./load.ts";
import { wrapValue } from "./value.ts";

/** The number of keys after which encoding pauses, so that other work can run. */
const KEYS_PER_TURN = 1000;
/** The number of keys in one batch while a new checkpoint is written. The checkpoint becomes valid with the last batch. */
const KEYS_PER_BATCH = 5000;

const encoder = new TextEncoder();

/**
 * The controller's committed state at the log index in the `CheckpointHeader`. `facts` are the key-value entries of the state, with null
 * for a deleted key: all entries for a new checkpoint, the changed ones for an update. Facts are immutable, so they cannot change while
 * they are being written.
 */
export interface CommittedState extends CheckpointHeader {
  readonly facts: readonly (readonly [FactKey, Fact | null])[];
}

/**
 * A directory that holds one checkpoint as a LevelDB store. A checkpoint is replaced by building a new one beside it and renaming that, so
 * the directory never holds half a checkpoint.
 */
export class CheckpointDirectory {
  readonly path: string;
  readonly #host: Host;
  #store: Store | null = null;

  constructor(host: Host, path: string) {
    this.#host = host;
    this.path = path;
  }

  /** Whether there is a checkpoint, or at least parts of a damaged one. */
  async exists(): Promise<boolean> {
    return (await this.#host.stores.exists(this.path)) || (await this.#host.disk.exists(this.path));
  }

  /** Loads and verifies the whole checkpoint.
   * @throws Error when it does not verify; the store is closed then */
  load(): Promise<Loaded> {
    return this.#read(loadCheckpoint);
  }

  /** Reads the header alone, without verifying the facts.
   * @throws Error like {@link loadCheckpoint} */
  header(): Promise<CheckpointHeader> {
    return this.#read(readHeader);
  }

  /** Writes the changed facts and the new header to a verified checkpoint, in one atomic batch. */
  async update(committed: CommittedState): Promise<void> {
    const store = await this.#open();
    const operations = await this.#operations(committed.facts);
    operations.push(putHeader(committed));
    await store.batch(operations);
  }

  /** Replaces the checkpoint by a new one with the whole state. The old one remains until the new one is complete. */
  async rewrite(committed: CommittedState): Promise<void> {
    const building = new CheckpointDirectory(this.#host, `${this.path}.new`);
    await building.begin();
    for (let at = 0; at < committed.facts.length; at += KEYS_PER_BATCH) await building.add(committed.facts.slice(at, at + KEYS_PER_BATCH));
    await building.complete(committed);
    await this.replaceBy(building);
  }

  /** Removes the content and starts a new checkpoint, to be filled with {@link add} and finished with {@link complete}. */
  async begin(): Promise<void> {
    const { stores } = this.#host;
    await this.close();
    await stores.remove(this.path);
    this.#store = await stores.open(this.path, { create: true });
  }

  async add(facts: CommittedState["facts"]): Promise<void> {
    const store = await this.#open();
    await store.batch(await this.#operations(facts));
  }

  /** Writes the header, which makes the checkpoint valid. */
  async complete(committed: CheckpointHeader): Promise<void> {
    const store = await this.#open();
    await store.batch([putHeader(committed)]);
    await this.close();
  }

  /**
   * Removes this checkpoint and renames the other, complete one into its place. A crash in between can leave no checkpoint under this name,
   * but never half of one.
   */
  async replaceBy(other: CheckpointDirectory): Promise<void> {
    const { stores, disk } = this.#host;
    await this.close();
    await other.close();
    await stores.remove(this.path);
    await stores.rename(other.path, this.path);
    await disk.syncDirectory(join(this.path, ".."));
  }

  async close(): Promise<void> {
    const store = this.#store;
    this.#store = null;
    await store?.close();
  }

  async #read<T>(read: (store: Store) => Promise<T>): Promise<T> {
    const store = await this.#open();
    try {
      return await read(store);
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async #open(): Promise<Store> {
    if (this.#store === null) {
      await checkReadable(this.#host.disk, this.path);
      this.#store = await this.#host.stores.open(this.path, { create: false });
    }
    return this.#store;
  }

  /** Encodes facts as writes to the store. */
  async #operations(facts: CommittedState["facts"]): Promise<StoreOperation[]> {
    const operations: StoreOperation[] = [];
    for (const [key, fact] of facts) {
      const keyBytes = encoder.encode(key);
      if (fact) operations.push({ type: "put", key: keyBytes, value: wrapValue(keyBytes, encodeFact(fact)) });
      else operations.push({ type: "delete", key: keyBytes });
      if (operations.length % KEYS_PER_TURN === 0) await new Promise<void>((resolve) => this.#host.clock.soon(resolve));
    }
    return operations;
  }
}

function putHeader(committed: CheckpointHeader): StoreOperation {
  return { type: "put", key: HEADER_KEY, value: wrapValue(HEADER_KEY, encodeHeader(committed)) };
}

const READ_BYTES = 64 * 1024;
/**
 * LevelDB's lock file. `checkReadable` skips it, because closing any descriptor of that file would release a lock that this process holds
 * on it.
 */
const LOCK_FILE = "LOCK";

/**
 * Reads every file of a store once before LevelDB opens it. LevelDB maps its tables into memory, where an unreadable disk page kills the
 * process (SIGBUS). An ordinary read reports such a page as an error instead.
 * @throws DiskError for a file that cannot be read
 */
async function checkReadable(disk: Disk, directory: string): Promise<void> {
  const into = new Uint8Array(READ_BYTES);
  for (const name of await disk.list(directory)) {
    if (name === LOCK_FILE) continue;
    await withFile(disk, join(directory, name), "read", async (file) => {
      // The bytes are discarded. A read that does not fill the buffer has reached the end of the file.
      for (let at = 0, read = READ_BYTES; read === READ_BYTES; at += read) read = await file.read(into, at);
    });
  }
}
