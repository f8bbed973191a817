export type DiskOperation =
  | "open"
  | "size"
  | "read"
  | "write"
  | "truncate"
  | "sync"
  | "close"
  | "exists"
  | "list"
  | "makeDirectory"
  | "remove"
  | "removeDirectory"
  | "rename"
  | "syncDirectory"
  | "space"
  | "lock"
  | "store open"
  | "store get"
  | "store scan"
  | "store batch"
  | "store close"
  | "store remove"
  | "store rename";

export interface LoggedOperation {
  readonly operation: DiskOperation;
  readonly path: string;
  /** The operation's number among all operations of the disk, from 1. */
  readonly n: number;
}

/** How many operations are kept at least; older ones are only counted. */
const MAX_LISTED = 10_000;

/** Counts the operations of a simulated disk and lists the latest, for tests. */
export class OperationLog {
  readonly #counts = new Map<DiskOperation, number>();
  #latest: LoggedOperation[] = [];
  #count = 0;

  /** Logs an operation and returns its number. */
  add(operation: DiskOperation, path: string): number {
    this.#count += 1;
    this.#counts.set(operation, this.count(operation) + 1);
    this.#latest.push({ operation, path, n: this.#count });
    if (this.#latest.length > 2 * MAX_LISTED) this.#latest = this.#latest.slice(-MAX_LISTED);
    return this.#count;
  }

  count(operation?: DiskOperation): number {
    return operation === undefined ? this.#count : (this.#counts.get(operation) ?? 0);
  }

  /** Oldest first. */
  get latest(): readonly LoggedOperation[] {
    return this.#latest;
  }
}
