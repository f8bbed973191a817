import path from "node:path";
import { DiskError, type Host, type StoreOperation } from "@ottla/host";
import { DamagedStateError, isDamage } from "./damage.ts";
import {
  batchKey,
  makePrivateDirectory,
  RETAINED_BATCH_MARKERS,
  type StateDirectory,
  type StateDirectoryHost,
  openStateDirectory,
} from "./state-directory.ts";
import { RESTORED_FILE_PREFIX, type RestoredFile, RestoredValues } from "./restored-values.ts";
import { storePartitionId, type StorePartition, type StorePartitionWrites, type ChangelogPosition, type LocalState } from "./state.ts";
import type { CommittedEntries } from "./store.ts";

/** The maximum number of processes of one program on one machine. */
const MAX_PROCESSES = 100;
/** Number of entries that {@link LevelState.clear} deletes in one batch. */
const CLEAR_BATCH_SIZE = 1_000;
/** The key under which the name of the process is stored. */
const NAME_KEY = Buffer.from("@name");
/** The key under which {@link LevelState.keepOnlyFor} stores its argument. */
const INCARNATION_KEY = Buffer.from("@incarnation");
/** A restore uses a value file (see {@link LevelState}) only if the changelog's end offset is at least this. */
const MIN_END_OFFSET_FOR_VALUE_FILE = 1_000;
/** A batch takes no more operations once it has this size, because LevelDB copies each batch in memory. */
const BATCH_BYTES = 1 << 20;
/** During a restore, the value file is synced each time it has grown by this much, which bounds the work that a crash loses. */
const SYNC_EVERY_BYTES = 64 << 20;
/**
 * A position that matches no changelog, because its topic id is empty. A partition with this position is cleared and then restored from the
 * start.
 */
const UNUSABLE: ChangelogPosition = { changelog: "", offset: 0, writtenMs: 0 };

/** A changelog position as it is stored in LevelDB, in JSON. */
interface StoredPosition extends ChangelogPosition {
  /** Set if the partition has a value file with checksums. Holds the file's description and the real position. The inherited fields are
   * then {@link UNUSABLE}, so that older versions of Ottla, which cannot read the file, restore the partition again. */
  readonly checked?: RestoredPartition;
  /** Like `checked`, but for a value file without checksums, which an older version of Ottla wrote. */
  readonly restored?: RestoredPartition;
}

interface RestoredPartition {
  readonly file: RestoredFile;
  readonly position: ChangelogPosition;
}

interface Batch {
  readonly operations: StoreOperation[];
  bytes: number;
  readonly written: Promise<void>;
}

type StateHost = StateDirectoryHost & Pick<Host, "random">;

/**
 * Keeps the state stores of one process of a streams program in LevelDB. The program's directory has the subdirectories 1, 2, 3 and so on.
 * A process takes the first one that is not in use, so that it finds its state again after a restart.
 *
 * LevelDB is never synced: data lost in a power failure is restored from the changelogs. On opening, LevelDB silently skips corrupt batches
 * in its log, so batches are numbered to detect gaps. If a batch is missing or a file is corrupt, the whole state is deleted and restored.
 *
 * During a restore, a partition's values of 256 bytes or more may go to its "value file", and LevelDB holds only pointers to them. That
 * saves LevelDB's compactions from rewriting the values.
 */
export class LevelState implements LocalState {
  #name: string;
  readonly #host: StateHost;
  #directory: StateDirectory;
  readonly #positions = new Map<string, ChangelogPosition>();
  /** The value files, by the id of their store partition. */
  readonly #valueFiles = new Map<string, RestoredValues>();
  #reportDamage: (error: DamagedStateError) => void = () => {};
  #damaged: Promise<never> = this.#newDamagePromise();
  /** The number of the next batch. */
  #nextBatch: number;
  #lastWrite: Promise<void> = Promise.resolve();
  /** The newest LevelDB batch, until its write begins. Further operations can be added to it meanwhile. */
  #waitingBatch: Batch | null = null;

  private constructor(host: StateHost, stateDirectory: StateDirectory, name: string) {
    this.#host = host;
    this.#directory = stateDirectory;
    this.#name = name;
    this.#nextBatch = stateDirectory.next;
  }

  /** @param newName the process name to store if the directory has none yet
   * @param onDamaged called with a text for the log when a damaged state was deleted */
  static async open(
    host: StateHost,
    directory: string,
    newName: string,
    onDamaged: (text: string) => void = () => {},
  ): Promise<LevelState> {
    await makePrivateDirectory(host, directory);
    for (let at = 1; at <= MAX_PROCESSES; at++) {
      const file = path.join(directory, String(at));
      const damaged = (what: string): void => onDamaged(`The state in ${file} was damaged, and is restored from the cluster: ${what}`);
      try {
        const stateDirectory = await openStateDirectory(host, file, damaged);
        if (stateDirectory !== null) return await LevelState.#start(new LevelState(host, stateDirectory, newName), damaged);
      } catch (error) {
        const why = `${(error as Error).message}. It needs a directory with free space that this process may write to (option stateDirectory)`;
        throw new Error(`Cannot open the state in ${file}: ${why}`, { cause: error });
      }
    }
    throw new Error(`Cannot open a state in ${directory}: ${MAX_PROCESSES} processes of the program are running on this machine`);
  }

  static async #start(state: LevelState, onDamaged: (what: string) => void): Promise<LevelState> {
    try {
      const storedName = await state.#directory.store.get(NAME_KEY);
      if (storedName === undefined) await state.rename(state.#name);
      else state.#name = Buffer.from(storedName).toString();
      await state.#load(onDamaged);
      return state;
    } catch (error) {
      await state[Symbol.asyncDispose]();
      throw error;
    }
  }

  get name(): string {
    return this.#name;
  }

  /** Stores a new name for the process. The directory keeps its name. */
  async rename(name: string): Promise<void> {
    await this.#batch([{ type: "put", key: NAME_KEY, value: Buffer.from(name) }]);
    this.#name = name;
  }

  /** Deletes the whole state unless it is that of this incarnation of the program: a reset or a removal begins another one. */
  async keepOnlyFor(incarnation: string): Promise<void> {
    const stored = await this.#directory.store.get(INCARNATION_KEY);
    if (stored !== undefined && Buffer.from(stored).toString() === incarnation) return;
    await this.rebuild();
    await this.#batch([{ type: "put", key: INCARNATION_KEY, value: Buffer.from(incarnation) }]);
  }

  committedEntries(part: StorePartition): CommittedEntries {
    const { store } = this.#directory;
    const asStateError = (error: unknown): unknown => this.#asStateError(error);
    const prefix = prefixOf(part);
    const end = endOf(prefix);
    const id = storePartitionId(part);
    const valueOf = (stored: Uint8Array): Uint8Array => this.#valueFiles.get(id)?.valueOf(stored) ?? stored;
    return {
      get(key) {
        try {
          const stored = store.getSync(keyIn(prefix, key));
          return stored && valueOf(stored);
        } catch (error) {
          throw asStateError(error);
        }
      },
      async *scan(from, until) {
        const range = {
          from: from === null ? prefix : keyIn(prefix, from),
          until: until === null ? end : keyIn(prefix, until),
        };
        try {
          for await (const [key, value] of store.scan(range)) yield [key.subarray(prefix.length), valueOf(value)] as const;
        } catch (error) {
          throw asStateError(error);
        }
      },
    };
  }

  positionOf(part: StorePartition): ChangelogPosition | null {
    return this.#positions.get(storePartitionId(part)) ?? null;
  }

  /**
   * Prepares the restore of an empty partition, from `position` up to the changelog offset `until`. The entries come later, through
   * {@link write}.
   */
  async prepareRestore(part: StorePartition, position: ChangelogPosition, until: number): Promise<void> {
    const id = storePartitionId(part);
    if (until >= MIN_END_OFFSET_FOR_VALUE_FILE)
      this.#valueFiles.set(id, await this.#explainFailure(RestoredValues.create(this.#host, this.#directory.path, until)));
    await this.#explainFailure(this.#batch([this.#positionWrite(id, position)]));
    this.#positions.set(id, position);
  }

  /** Writes the entries of store partitions, each with the changelog position that they reach. */
  async write(partitions: readonly StorePartitionWrites[]): Promise<void> {
    const operations: StoreOperation[] = [];
    const written: Promise<void>[] = [];
    for (const { writes, position, ...part } of partitions) {
      const id = storePartitionId(part);
      const valueFile = this.#valueFileWhileRestoring(id);
      const prefix = prefixOf(part);
      // Large values go to the file. For each write, `added.stored` has what LevelDB gets: the value, or a pointer into the file.
      const added = valueFile?.add(writes);
      if (added !== undefined) written.push(added.written);
      let at = 0;
      for (const { key, value } of writes) {
        const stored = added === undefined ? value : (added.stored[at++] ?? null);
        if (stored === null) operations.push({ type: "delete", key: keyIn(prefix, key) });
        else operations.push({ type: "put", key: keyIn(prefix, key), value: stored });
      }
      // The stored position must not cover values that a power failure could lose. So if the value file has unsynced data, `#syncIfDue`
      // stores it later.
      if (valueFile?.isSynced !== false) operations.push(this.#positionWrite(id, position));
    }
    await this.#explainFailure(Promise.all([this.#batch(operations), ...written]));
    for (const { position, ...part } of partitions) {
      const id = storePartitionId(part);
      const valueFile = this.#valueFileWhileRestoring(id);
      this.#positions.set(id, position);
      if (valueFile !== undefined) await this.#syncIfDue(id, valueFile, position);
    }
  }

  /** Syncs the value file if it has grown enough or the restore is complete, and then stores the partition's position. */
  async #syncIfDue(id: string, valueFile: RestoredValues, position: ChangelogPosition): Promise<void> {
    const isComplete = position.offset >= valueFile.until;
    // The restored partition has no large values, so its file is not needed.
    if (isComplete && valueFile.isEmpty) {
      this.#valueFiles.delete(id);
      await this.#explainFailure(this.#batch([this.#positionWrite(id, position)]));
      await this.#removeValueFile(valueFile);
    }
    if (valueFile.isSynced || (valueFile.bytesSinceSync < SYNC_EVERY_BYTES && !isComplete)) return;
    // `positionSaved` covers one sync and the write of its position. Only one runs at a time, in the background unless the restore is
    // complete.
    await valueFile.positionSaved;
    valueFile.positionSaved = this.#explainFailure(valueFile.sync().then(() => this.#batch([this.#positionWrite(id, position)])));
    if (isComplete) await valueFile.positionSaved;
    else valueFile.positionSaved.catch(() => {}); // the next sync awaits `positionSaved` and throws the error
  }

  async clear(part: StorePartition): Promise<void> {
    const prefix = prefixOf(part);
    const valueFile = this.#valueFiles.get(storePartitionId(part));
    this.#valueFiles.delete(storePartitionId(part));
    // Wait for a background sync, which could otherwise overwrite the UNUSABLE position below with the old one.
    await valueFile?.positionSaved.catch(() => {});
    // If the process dies before all entries are deleted, the next process finds this position and clears the partition again.
    await this.write([{ ...part, writes: [], position: UNUSABLE }]);
    if (valueFile !== undefined) await this.#removeValueFile(valueFile);
    let old: StoreOperation[] = [];
    for await (const [key] of this.#directory.store.scan({ from: prefix, until: endOf(prefix) })) {
      old.push({ type: "delete", key });
      if (old.length < CLEAR_BATCH_SIZE) continue;
      await this.#batch(old);
      old = [];
    }
    await this.#batch([...old, { type: "delete", key: Buffer.from(POSITION_PREFIX + storePartitionId(part)) }]);
    this.#positions.delete(storePartitionId(part));
  }

  /** Deletes a damaged state and starts with an empty one. */
  async rebuild(): Promise<void> {
    const { path: directory, store } = this.#directory;
    await this.#lastWrite;
    for (const valueFile of this.#valueFiles.values()) await valueFile.close();
    this.#valueFiles.clear();
    this.#positions.clear();
    await store.close();
    await this.#host.stores.remove(directory);
    this.#directory = { ...this.#directory, store: await this.#host.stores.openCache(directory) };
    // `#batch` deletes the marker key of batch `number - RETAINED_BATCH_MARKERS`. Start high enough that this is never negative.
    this.#nextBatch = RETAINED_BATCH_MARKERS;
    this.#damaged = this.#newDamagePromise();
    await this.rename(this.#name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const valueFile of this.#valueFiles.values()) await valueFile.close();
    await this.#directory.store.close();
    await this.#directory.release();
  }

  /** Never resolves; rejects with a {@link DamagedStateError} once a read or write has found damage. */
  get damaged(): Promise<never> {
    return this.#damaged;
  }

  #newDamagePromise(): Promise<never> {
    const damaged = new Promise<never>((_, reject) => (this.#reportDamage = reject));
    damaged.catch(() => {}); // avoids an unhandled rejection if the promise is never awaited
    return damaged;
  }

  /** Rejects {@link damaged} if the error indicates missing or corrupt files.
   * @returns the error to throw */
  #asStateError(error: unknown): unknown {
    const damage = isDamage(error) ? new DamagedStateError(error) : error;
    if (damage instanceof DamagedStateError) this.#reportDamage(damage);
    return damage;
  }

  async #removeValueFile(valueFile: RestoredValues): Promise<void> {
    await valueFile.close();
    await this.#host.disk.remove(valueFile.path);
  }

  /** Loads the positions and opens the value files. Deletes value files that no position refers to. */
  async #load(onDamaged: (what: string) => void): Promise<void> {
    const { disk } = this.#host;
    const { path: directory, store } = this.#directory;
    for await (const [key, value] of store.scan(startingWith(POSITION_PREFIX))) {
      const id = Buffer.from(key).toString().slice(POSITION_PREFIX.length);
      const { restored: unchecked, checked, ...position } = JSON.parse(Buffer.from(value).toString()) as StoredPosition;
      const restored = checked ?? unchecked;
      const valueFile = restored && (await RestoredValues.open(disk, directory, restored.file, checked !== undefined));
      if (valueFile) this.#valueFiles.set(id, valueFile);
      else if (restored) onDamaged(`the file ${RESTORED_FILE_PREFIX}${restored.file.id} is missing or truncated`);
      // If the value file is lost, `position` applies. It is UNUSABLE then, so the partition is restored again.
      this.#positions.set(id, restored && valueFile ? restored.position : position);
    }
    const referencedFiles = new Set(Array.from(this.#valueFiles.values(), (valueFile) => path.basename(valueFile.path)));
    for (const name of await disk.list(directory))
      if (name.startsWith(RESTORED_FILE_PREFIX) && !referencedFiles.has(name)) await disk.remove(path.join(directory, name));
  }

  /** The partition's value file, if the partition is still being restored. */
  #valueFileWhileRestoring(id: string): RestoredValues | undefined {
    const valueFile = this.#valueFiles.get(id);
    return valueFile !== undefined && (this.#positions.get(id)?.offset ?? 0) < valueFile.until ? valueFile : undefined;
  }

  /** The operation that stores the position of a partition, as a {@link StoredPosition}. */
  #positionWrite(id: string, position: ChangelogPosition): StoreOperation {
    const valueFile = this.#valueFiles.get(id);
    const withFile = valueFile && { file: valueFile.description, position };
    const stored: StoredPosition =
      withFile === undefined ? position : { ...UNUSABLE, [valueFile?.hasChecksums === true ? "checked" : "restored"]: withFile };
    return { type: "put", key: Buffer.from(POSITION_PREFIX + id), value: Buffer.from(JSON.stringify(stored)) };
  }

  /**
   * Awaits a write. If it fails, throws a {@link DamagedStateError} for corruption, and otherwise an error that tells the user what to do.
   */
  async #explainFailure<T>(change: Promise<T>): Promise<T> {
    try {
      return await change;
    } catch (cause) {
      if (cause instanceof DiskError && cause.code === "LEVEL_CORRUPTION") throw this.#asStateError(cause);
      const why = `${(cause as Error).message}. Start the program again once the state directory exists and has free space: missing state is restored from the cluster`;
      throw new Error(`Cannot write the state in ${this.#directory.path}: ${why}`, { cause });
    }
  }

  /**
   * Writes operations in batches. A large write is split, and small ones that wait together share a batch. The order stays, so a position is
   * never stored before the entries that it covers.
   */
  async #batch(operations: readonly StoreOperation[]): Promise<void> {
    const written: Promise<void>[] = [];
    // A write that fits into one batch stays whole, so that a query never sees a part of it.
    const bytes = operations.reduce((sum, operation) => sum + sizeOf(operation), 0);
    if ((this.#waitingBatch?.bytes ?? 0) + bytes > BATCH_BYTES) this.#waitingBatch = null;
    for (const operation of operations) {
      if (this.#waitingBatch === null || this.#waitingBatch.bytes >= BATCH_BYTES) this.#waitingBatch = this.#newBatch();
      const batch = this.#waitingBatch;
      batch.operations.push(operation);
      batch.bytes += sizeOf(operation);
      if (written.at(-1) !== batch.written) written.push(batch.written);
    }
    await Promise.all(written);
  }

  /** Queues a numbered batch. Batches are written one after the other, so that a killed process leaves no gap between the numbers. */
  #newBatch(): Batch {
    const number = this.#nextBatch++;
    // Each batch adds a marker key with its number, and deletes the oldest marker.
    const operations: StoreOperation[] = [
      { type: "put", key: batchKey(number), value: Buffer.alloc(0) },
      { type: "delete", key: batchKey(number - RETAINED_BATCH_MARKERS) },
    ];
    const written = this.#lastWrite.then(() => {
      if (this.#waitingBatch?.operations === operations) this.#waitingBatch = null;
      return this.#directory.store.batch(operations);
    });
    this.#lastWrite = written.catch(() => {}); // the callers get the error
    return { operations, bytes: 0, written };
  }
}

function sizeOf(operation: StoreOperation): number {
  return operation.key.length + (operation.type === "put" ? operation.value.length : 0);
}

/** The range of the keys with this prefix. "~" sorts after every character that is valid in a topic name, and so in the name of a store. */
function startingWith(prefix: string): { from: Buffer; until: Buffer } {
  return { from: Buffer.from(prefix), until: Buffer.from(`${prefix}~`) };
}

/** Prefix of the keys of positions. No store's name begins with an @. */
const POSITION_PREFIX = "@position/";

function prefixOf(part: StorePartition): Buffer {
  return Buffer.from(`${storePartitionId(part)}/`);
}

/** Joins prefix and key like `Buffer.concat`, in half the time. */
function keyIn(prefix: Buffer, key: Uint8Array): Buffer {
  const whole = Buffer.allocUnsafe(prefix.length + key.length);
  whole.set(prefix);
  whole.set(key, prefix.length);
  return whole;
}

/** The exclusive end of the range of keys with this prefix, which must end with a slash. */
function endOf(prefix: Buffer): Buffer {
  const end = Buffer.from(prefix);
  end[end.length - 1] = "/".charCodeAt(0) + 1;
  return end;
}
