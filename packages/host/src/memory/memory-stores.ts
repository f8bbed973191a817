import assert from "node:assert";
import { DiskError, type Store, type StoreFactory, type StoreOperation } from "@ottla/runtime";
import type { MemoryDisk } from "./disk/memory-disk.ts";
import { FileNode } from "./disk/file-node.ts";
import { StoreContent } from "./store-content.ts";

/** Simulated LevelDB stores, each in a directory of a {@link MemoryDisk}. The disk's faults, latency and power failures apply to them. */
export class MemoryStores implements StoreFactory {
  readonly #disk: MemoryDisk;
  readonly #open = new Set<StoreContent>();

  constructor(disk: MemoryDisk) {
    this.#disk = disk;
  }

  open(directory: string, { create }: { create: boolean }): Promise<Store> {
    const begin = (): Store => {
      const existing = this.#find(directory);
      if (create && (existing !== null || this.#holdsData(directory))) throw new DiskError("create store", directory, "EEXIST");
      if (!create && existing === null) throw new DiskError("open store", directory, "ENOENT");
      const content = existing ?? this.#create(directory);
      return this.#openHandle(directory, content, { syncs: true });
    };
    return this.#disk.perform("store open", directory, begin, () => {
      if (create) this.#commitCreation(directory);
    });
  }

  /** Opens or creates a store whose batches are not synced. */
  openCache(directory: string): Promise<Store> {
    const begin = (): Store => this.#openHandle(directory, this.#find(directory) ?? this.#create(directory), { syncs: false });
    return this.#disk.perform("store open", directory, begin, () => this.#commitCreation(directory));
  }

  /** As in LevelDB, a directory is a store if it has a file CURRENT. */
  async exists(directory: string): Promise<boolean> {
    return this.#disk.exists(`${directory}/CURRENT`);
  }

  remove(directory: string): Promise<void> {
    return this.#disk.perform("store remove", directory, () => {
      const tree = this.#disk.content;
      if (tree.find(directory) === null) return;
      const entry = tree.entryLocation("remove store", directory);
      tree.unlink(entry);
      if (!this.#disk.ignoreSyncs) tree.commitNames(entry.parent);
    });
  }

  rename(from: string, to: string): Promise<void> {
    return this.#disk.perform("store rename", from, () => {
      const tree = this.#disk.content;
      const source = tree.entryLocation("rename store", from);
      const target = tree.entryLocation("rename store", to);
      const node = tree.directory("rename store", from);
      // The target must not be a file or another store. It may be missing, or a directory without a store.
      if ((tree.find(to)?.kind ?? "directory") !== "directory" || tree.find(`${to}/CURRENT`) !== null)
        throw new DiskError("rename store", from, "EEXIST");
      tree.move(source, target, node);
      if (!this.#disk.ignoreSyncs) tree.commitNames(target.parent);
    });
  }

  /** Drops the last batch of a store, as LevelDB does when its log is damaged. */
  loseLastBatch(directory: string): void {
    this.#content(directory).loseLastBatch();
  }

  /** The sizes of the values in bytes, in the order of their keys. */
  sizes(directory: string): number[] {
    return [...this.#content(directory).scan()].map(([, value]) => value.byteLength);
  }

  /** Flips a bit in the value of the n-th key. */
  flipBit(directory: string, index: number, offset = 0): void {
    assert(this.#content(directory).flipBit(index, offset), `the store ${directory} has no byte ${offset} in entry ${index}`);
  }

  /** Drops all entries. The store can still be opened. */
  empty(directory: string): void {
    this.#content(directory).empty();
  }

  #openHandle(directory: string, content: StoreContent, { syncs }: { readonly syncs: boolean }): Store {
    if (this.#open.has(content)) throw new DiskError("open store", directory, "LEVEL_LOCKED");
    this.#open.add(content);
    return new MemoryStore({ directory, disk: this.#disk, content, syncs, release: () => this.#open.delete(content) });
  }

  #content(directory: string): StoreContent {
    const content = this.#find(directory);
    assert(content !== null, `there is no store in ${directory}`);
    return content;
  }

  #find(directory: string): StoreContent | null {
    const node = this.#disk.content.find(directory);
    if (node?.kind !== "directory" || !node.cached.has("CURRENT")) return null;
    return node.store;
  }

  /**
   * Whether the directory holds a store with at least one entry, even if the file CURRENT is missing. Such a store is damaged, and must not
   * be overwritten. One with neither entries nor CURRENT is left over from an interrupted creation, and may be created again.
   */
  #holdsData(directory: string): boolean {
    const node = this.#disk.content.find(directory);
    return node?.kind === "directory" && node.store !== null && !node.store.scan().next().done;
  }

  #create(directory: string): StoreContent {
    const tree = this.#disk.content;
    const node = tree.makeDirectory(directory);
    const store = new StoreContent();
    node.store = store;
    // The file CURRENT marks the directory as a store. Its 16 bytes have no meaning here.
    const current = new FileNode();
    current.write(new Uint8Array(16), 0);
    tree.usedBytes += 16;
    tree.link({ parent: node, name: "CURRENT" }, current);
    return store;
  }

  /** Makes a new store durable: syncs its file CURRENT, its directory, and the parent directory. */
  #commitCreation(directory: string): void {
    const tree = this.#disk.content;
    const current = tree.find(`${directory}/CURRENT`);
    if (this.#disk.ignoreSyncs || current?.kind !== "file") return;
    current.commit(current.changeCount);
    tree.commitNames(tree.directory("create store", directory));
    tree.commitNames(tree.entryLocation("create store", directory).parent);
  }
}

interface MemoryStoreOptions {
  readonly directory: string;
  readonly disk: MemoryDisk;
  readonly content: StoreContent;
  /** Whether its batches are synced. */
  readonly syncs: boolean;
  release(): void;
}

class MemoryStore implements Store {
  readonly #directory: string;
  readonly #disk: MemoryDisk;
  readonly #content: StoreContent;
  readonly #syncs: boolean;
  readonly #release: () => void;
  #closed = false;
  /** The error of a failed batch. All later reads and writes fail with it. */
  #failure: unknown = null;

  constructor({ directory, disk, content, syncs, release }: MemoryStoreOptions) {
    this.#directory = directory;
    this.#disk = disk;
    this.#content = content;
    this.#syncs = syncs;
    this.#release = release;
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#disk.perform("store get", this.#directory, () => {
      this.#check("read store");
      return this.#content.get(key);
    });
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    if (this.#disk.dead) throw new DiskError("store get", this.#directory, "EIO");
    this.#check("read store");
    return this.#content.get(key);
  }

  async *scan(range: { from?: Uint8Array; until?: Uint8Array } = {}): AsyncGenerator<[key: Uint8Array, value: Uint8Array]> {
    yield* await this.#disk.perform("store scan", this.#directory, () => {
      this.#check("scan store");
      return [...this.#content.scan(range.from, range.until)];
    });
  }

  async batch(operations: readonly StoreOperation[]): Promise<void> {
    const copies = operations.map((operation): StoreOperation =>
      operation.type === "put"
        ? { type: "put", key: new Uint8Array(operation.key), value: new Uint8Array(operation.value) }
        : { type: "delete", key: new Uint8Array(operation.key) },
    );
    this.#check("write store");
    try {
      await this.#disk.perform(
        "store batch",
        this.#directory,
        () => this.#content.begin(copies),
        () => this.#content.finish(copies, { durably: this.#syncs && !this.#disk.ignoreSyncs }),
      );
    } catch (error) {
      // A real store may have written a batch that it reports as failed, so half of the time the batch is stored anyway. That does not
      // apply after an earlier failure, which ends all writes, or after a crash or kill (`dead`), which itself decides what becomes of
      // unfinished batches.
      if (this.#failure === null && !this.#disk.dead && this.#disk.content.random.below(2) === 0)
        this.#content.finish(copies, { durably: true });
      this.#failure = error;
      throw error;
    }
  }

  close(): Promise<void> {
    return this.#disk.perform("store close", this.#directory, () => {
      if (this.#closed) return;
      this.#closed = true;
      this.#release();
    });
  }

  #check(operation: string): void {
    if (this.#closed) throw new DiskError(operation, this.#directory, "LEVEL_DATABASE_NOT_OPEN");
    if (this.#failure !== null) throw this.#failure;
  }
}
