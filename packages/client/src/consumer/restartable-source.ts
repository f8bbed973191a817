import { assert } from "@ottla/protocol";
import { forwardAbort } from "@ottla/runtime";
import type { TopicPartition } from "../records.ts";
import type { AssignedPartitions } from "./assign/assigned-partitions.ts";
import { GroupPartitions } from "./group/group-partitions.ts";
import type { Cursor, Partition } from "./partitions/partition.ts";
import type { PartitionSource } from "./partitions/partition-source.ts";
import type { Partitions } from "./partitions/partitions.ts";

type Source = AssignedPartitions | GroupPartitions;

/** What is kept of a source that has stopped. */
interface Stopped {
  /** The partitions that it had, with their last positions. */
  readonly partitions: readonly Partition[];
  /** Resolves once the consumer has left its group. */
  readonly left: Promise<void>;
  hasLeft: boolean;
}

/**
 * The source of a consumer's partitions, which stops when the consumer has finished reading (ADR 0030). A stopped source is in no group,
 * and the client has no timer or listener for it. If the program goes on using the consumer, a new source continues where it has stopped.
 */
export class RestartableSource implements PartitionSource {
  readonly #create: (signal: AbortSignal) => Source;
  readonly #closing: AbortSignal;
  #lifetime: Lifetime;
  #current: Source;
  #stopped: Stopped | null = null;
  /** The partitions that were read to their end when {@link next} found the end of `until: "end"`; null if its last call did not. */
  #readToEnd: readonly Partition[] | null = null;

  /** @param create its signal aborts when that source stops, or the consumer closes */
  constructor(create: (signal: AbortSignal) => Source, closing: AbortSignal) {
    this.#create = create;
    this.#closing = closing;
    this.#lifetime = new Lifetime(closing);
    this.#current = create(this.signal);
  }

  /** Aborts when the source stops, or the consumer closes. */
  get signal(): AbortSignal {
    return this.#lifetime.signal;
  }

  /** null for a consumer with the option `assign`. */
  get group(): GroupPartitions | null {
    return this.#current instanceof GroupPartitions ? this.#current : null;
  }

  get stopped(): Readonly<Stopped> | null {
    return this.#stopped;
  }

  get partitions(): Partitions {
    return this.#current.partitions;
  }

  get hasStarted(): boolean {
    return this.#current.hasStarted;
  }

  /**
   * Whether the reader has reached `until: "end"`, and no partition has been moved back since. A partition that arrives at the last moment,
   * from a member that has finished first, does not count.
   */
  get isAtEnd(): boolean {
    const held = new Set(this.partitions.all);
    return this.#readToEnd?.every((partition) => partition.finished || !held.has(partition)) === true;
  }

  start(): Promise<void> {
    return this.#stopped === null ? this.#current.start() : Promise.resolve();
  }

  async next(signal?: AbortSignal): Promise<Cursor | null> {
    if (this.#stopped !== null) return null;
    this.#readToEnd = null;
    const cursor = await this.#current.next(signal);
    if (cursor === null && signal?.aborted !== true) this.#readToEnd = this.partitions.all.filter(({ finished }) => finished);
    return cursor;
  }

  pause(chosen: readonly TopicPartition[] | undefined, paused: boolean): void {
    this.#current.pause(chosen, paused);
  }

  /** Leaves the group, if the consumer is a member. Never rejects. */
  leave(): Promise<void> {
    return this.#stopped?.left ?? this.#current.leave();
  }

  /** Ends all fetches and leaves the group. Never rejects. */
  stop(): Promise<void> {
    this.#lifetime.end();
    const partitions = [...this.partitions.all];
    const left = this.leave().then(() => void (stopped.hasLeft = true));
    const stopped: Stopped = { partitions, left, hasLeft: false };
    this.#stopped = stopped;
    return left;
  }

  /** Replaces the source that has stopped and left its group.
   * @param options.keepsOffsets whether partitions keep their positions and end offsets, or start like newly assigned ones */
  restart({ keepsOffsets }: { readonly keepsOffsets: boolean }): void {
    assert(this.#stopped?.hasLeft === true, "a source is restarted before it has left its group");
    const previous = this.partitions;
    this.#lifetime = new Lifetime(this.#closing);
    this.#current = this.#create(this.signal);
    this.partitions.continueFrom(previous, keepsOffsets ? this.#stopped.partitions : []);
    for (const partition of this.#stopped.partitions) partition.revoke();
    this.#stopped = null;
    this.#readToEnd = null;
  }
}

/** A signal that aborts at {@link end}, or with its parent. */
class Lifetime {
  readonly #controller = new AbortController();
  readonly #forwarding: Disposable;

  constructor(parent: AbortSignal) {
    this.#forwarding = forwardAbort(parent, this.#controller);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  end(): void {
    this.#forwarding[Symbol.dispose]();
    this.#controller.abort(new Error("the consumer has finished reading"));
  }
}
