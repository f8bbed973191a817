import assert from "node:assert";
import { sep } from "node:path";
import { DiskError, type SeededRandom } from "@ottla/runtime";
import type { FileNode, KeepUnsynced } from "./file-node.ts";
import type { StoreContent } from "../store-content.ts";

/** A directory of the simulated disk. */
export class DirectoryNode {
  readonly kind = "directory";
  /** The entries that running programs see. A power failure may revert them to `durable`. */
  cached = new Map<string, Node>();
  /** The entries that are certain to survive a power failure. */
  durable = new Map<string, Node>();
  /** The entries of a key-value store that lives in this directory. */
  store: StoreContent | null = null;
}

export type Node = FileNode | DirectoryNode;

/**
 * Which kind of sync makes a change of directory entries (create, rename, remove) durable.
 * - `directories`: a sync of the directory, as POSIX file systems guarantee.
 * - `files`: the minimum that is assumed of NTFS. A directory sync does nothing. All changes are journaled in order, and a sync of a file
 *   makes the journal
 * durable up to the last change of that file's name. An open file cannot be replaced, and its directories cannot be renamed.
 */
export type DurableNames = "directories" | "files";

/** Changes of directory entries that become durable together. A `node` of null removes the entry. */
export type NameChange = readonly { readonly directory: DirectoryNode; readonly name: string; readonly node: Node | null }[];

/** A name in a directory, whether or not it exists there. */
export interface EntryLocation {
  readonly parent: DirectoryNode;
  readonly name: string;
}

/**
 * The content of a simulated disk: what is durable, and what the page cache of the running system shows. It survives a crash of the
 * machine.
 */
export class DiskContent {
  readonly random: SeededRandom;
  readonly capacityBytes: number;
  readonly durableNames: DurableNames;
  readonly root = new DirectoryNode();
  /** The directories on which a process holds a lock. */
  readonly locked = new Set<DirectoryNode>();
  /** The number of open handles of each file. */
  readonly open = new Map<FileNode, number>();
  usedBytes = 0;
  /** The disk space that other programs use. */
  otherProgramsBytes = 0;
  /** The changes of directory entries that are not durable yet, oldest first. */
  #journal: NameChange[] = [];

  constructor(random: SeededRandom, capacityBytes: number, durableNames: DurableNames = "directories") {
    this.random = random;
    this.capacityBytes = capacityBytes;
    this.durableNames = durableNames;
  }

  get freeBytes(): number {
    return Math.max(0, this.capacityBytes - this.usedBytes - this.otherProgramsBytes);
  }

  find(path: string): Node | null {
    let node: Node = this.root;
    for (const name of parts(path)) {
      if (node.kind !== "directory") return null;
      const child = node.cached.get(name);
      if (child === undefined) return null;
      node = child;
    }
    return node;
  }

  directory(operation: string, path: string): DirectoryNode {
    const node = this.find(path);
    if (node === null) throw new DiskError(operation, path, "ENOENT");
    if (node.kind !== "directory") throw new DiskError(operation, path, "ENOTDIR");
    return node;
  }

  entryLocation(operation: string, path: string): EntryLocation {
    const names = parts(path);
    const name = names.pop();
    if (name === undefined) throw new DiskError(operation, path, "EPERM");
    return { parent: this.directory(operation, `/${names.join("/")}`), name };
  }

  /** Creates the directory and its missing parents. */
  makeDirectory(path: string): DirectoryNode {
    let parent = this.root;
    for (const name of parts(path)) {
      const found = parent.cached.get(name);
      if (found?.kind === "file") throw new DiskError("make directory", path, "ENOTDIR");
      const directory = found ?? new DirectoryNode();
      if (found === undefined) this.link({ parent, name }, directory);
      parent = directory;
    }
    return parent;
  }

  link({ parent, name }: EntryLocation, node: Node): void {
    parent.cached.set(name, node);
    this.#journal.push([{ directory: parent, name, node }]);
  }

  unlink({ parent, name }: EntryLocation): void {
    const node = parent.cached.get(name);
    if (node?.kind === "file") this.usedBytes -= node.cached.size;
    if (node?.kind === "directory") for (const child of [...node.cached.keys()]) this.unlink({ parent: node, name: child });
    parent.cached.delete(name);
    this.#journal.push([{ directory: parent, name, node: null }]);
  }

  /** Renames a node. After a power failure the rename has happened entirely or not at all, even between two directories. */
  move(from: EntryLocation, to: EntryLocation, node: Node): void {
    const replaced = to.parent.cached.get(to.name);
    if (replaced === node) return;
    if (replaced?.kind === "file") this.usedBytes -= replaced.cached.size;
    from.parent.cached.delete(from.name);
    to.parent.cached.set(to.name, node);
    this.#journal.push([
      { directory: from.parent, name: from.name, node: null },
      { directory: to.parent, name: to.name, node },
    ]);
  }

  /** Makes the entries of one directory durable, with the earlier changes of other directories that they depend on. */
  commitNames(directory: DirectoryNode): void {
    // The `files` mode has one ordered journal, so everything up to the directory's last change becomes durable.
    if (this.durableNames === "files")
      return this.commitUpTo(this.#journal.findLast((change) => change.some((one) => one.directory === directory)));
    // A rename between two directories depends on the earlier changes of both. So read the journal backwards, and from such a rename on,
    // also commit the changes of the other directory.
    const involved = new Set([directory]);
    const stillPending: NameChange[] = [];
    const toCommit: NameChange[] = [];
    for (const change of this.#journal.toReversed()) {
      if (change.some(({ directory }) => involved.has(directory))) {
        for (const { directory } of change) involved.add(directory);
        toCommit.push(change);
      } else stillPending.push(change);
    }
    for (const change of toCommit.reverse()) applyDurably(change);
    this.#journal = stillPending.reverse();
  }

  /** Called when a directory is synced. */
  directorySynced(directory: DirectoryNode): void {
    if (this.durableNames === "directories") this.commitNames(directory);
  }

  /**
   * The last journal entry for this file, which a sync of the file makes durable. Null if there is none, and always in the `directories`
   * mode.
   */
  lastChange(file: FileNode): NameChange | null {
    if (this.durableNames === "directories") return null;
    return this.#journal.findLast((change) => change.some(({ node }) => node === file)) ?? null;
  }

  /** Makes the journal durable up to and including `last`. Does nothing if `last` is not in the journal. */
  commitUpTo(last: NameChange | null | undefined): void {
    const until = this.#journal.findIndex((change) => change === last) + 1;
    for (const change of this.#journal.splice(0, until)) applyDurably(change);
  }

  /** Makes all changes of names durable. Those inside a removed directory otherwise stay in the journal, and keep its files in memory. */
  commitAllNames(): void {
    this.commitUpTo(this.#journal.at(-1));
  }

  /** Whether the node is an open file, or a directory with one below it. */
  isOpen(node: Node): boolean {
    return node.kind === "file" ? this.open.has(node) : [...node.cached.values()].some((child) => this.isOpen(child));
  }

  /** Simulates a power failure. */
  crash(keep: KeepUnsynced): void {
    const journal = this.#journal;
    this.#journal = [];
    // The `files` mode has one ordered journal for the whole disk, and a random prefix of it survives.
    if (this.durableNames === "files" && keep === "random") journal.length = this.random.below(journal.length + 1);
    // In the `directories` mode, each change is lost with a chance of 1 in 3. File systems keep the order of changes within a directory, so
    // once a directory has lost a change, it loses all later ones too.
    const directoriesWithLoss = new Set<DirectoryNode>();
    for (const change of keep === "none" ? [] : journal) {
      if (
        keep === "random" &&
        this.durableNames === "directories" &&
        (change.some(({ directory }) => directoriesWithLoss.has(directory)) || this.random.below(3) === 0)
      ) {
        for (const { directory } of change) directoriesWithLoss.add(directory);
      } else applyDurably(change);
    }
    this.locked.clear();
    this.open.clear();
    this.usedBytes = 0;
    this.#restart(this.root, keep);
  }

  /**
   * Simulates a killed process: each write batch in flight to a key-value store is randomly kept or lost, and the process's locks are
   * released.
   */
  killed(directory: DirectoryNode = this.root): void {
    if (directory === this.root) {
      this.locked.clear();
      this.open.clear();
    }
    directory.store?.killed(this.random);
    for (const node of directory.cached.values()) if (node.kind === "directory") this.killed(node);
  }

  /** Copies the disk with its durable and its unsynced content. The copy has no locks. */
  copy(random: SeededRandom): DiskContent {
    const copy = new DiskContent(random, this.capacityBytes, this.durableNames);
    const copies = new Map<Node, Node>();
    const copyOf = (node: Node): Node => {
      const existingCopy = copies.get(node);
      if (existingCopy !== undefined) return existingCopy;
      const copied = node.kind === "file" ? node.copy() : new DirectoryNode();
      copies.set(node, copied);
      if (node.kind === "directory" && copied.kind === "directory") fill(copied, node);
      return copied;
    };
    const fill = (copied: DirectoryNode, from: DirectoryNode): void => {
      for (const [name, node] of from.cached) copied.cached.set(name, copyOf(node));
      for (const [name, node] of from.durable) copied.durable.set(name, copyOf(node));
      copied.store = from.store?.copy() ?? null;
    };
    copies.set(this.root, copy.root);
    fill(copy.root, this.root);
    const directoryCopy = (directory: DirectoryNode): DirectoryNode => {
      const copied = copyOf(directory);
      assert(copied.kind === "directory", "the copy of a directory must be a directory");
      return copied;
    };
    copy.#journal = this.#journal.map((change) =>
      change.map(({ directory, name, node }) => ({ directory: directoryCopy(directory), name, node: node === null ? null : copyOf(node) })),
    );
    copy.usedBytes = this.usedBytes;
    return copy;
  }

  /** Replaces the content of the disk by an older copy, which becomes durable. The copy can be used again. */
  restore(snapshot: DiskContent): void {
    const { root } = snapshot.copy(this.random);
    this.root.cached = root.cached;
    this.root.store = root.store;
    this.#journal = [];
    this.locked.clear();
    this.#makeDurable(this.root);
    this.crash("none"); // loses nothing, because all is durable; it closes the open files and recounts `usedBytes`
  }

  /** Makes the whole content durable. */
  #makeDurable(directory: DirectoryNode): void {
    directory.durable = new Map(directory.cached);
    directory.store?.crash("all", this.random);
    for (const node of directory.cached.values()) {
      if (node.kind === "directory") this.#makeDurable(node);
      else node.commit(node.changeCount);
    }
  }

  /** Rebuilds the cached state of a directory tree from what has survived a power failure, and adds its files to `usedBytes`. */
  #restart(directory: DirectoryNode, keep: KeepUnsynced): void {
    directory.cached = new Map(directory.durable);
    directory.store?.crash(keep, this.random);
    for (const node of directory.cached.values()) {
      if (node.kind === "directory") this.#restart(node, keep);
      else {
        node.crash(keep, this.random);
        this.usedBytes += node.cached.size;
      }
    }
  }
}

function applyDurably(change: NameChange): void {
  for (const { directory, name, node } of change) {
    if (node === null) directory.durable.delete(name);
    else directory.durable.set(name, node);
  }
}

/** On Windows, paths may contain backslashes. */
const SEPARATOR = sep === "/" ? "/" : /[\\/]/;

function parts(path: string): string[] {
  return path.split(SEPARATOR).filter((part) => part !== "" && part !== ".");
}
