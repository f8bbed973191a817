import type { Clock } from "@ottla/host";
import type { Commit, Event, Read, Send } from "./history.ts";

/** An event whose result can still be filled in. */
type Open<T> = { -readonly [K in keyof T]: T[K] };

/** Records the requests of client programs and their results. */
export class Recorder {
  readonly events: Event[] = [];
  readonly #clock: Clock;
  readonly #partitions = new Map<string, number>();
  readonly #names: string[] = [];
  #lastMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The number that identifies a partition in the history, across all topics. It is assigned at first use. */
  partition(topic: string, partition: number): number {
    return this.partitionNumber(`${topic}-${partition}`);
  }

  /** The number of a partition in the history, by a name such as `orders-2`. */
  partitionNumber(name: string): number {
    const known = this.#partitions.get(name);
    if (known !== undefined) return known;
    this.#partitions.set(name, this.#names.length);
    this.#names.push(name);
    return this.#names.length - 1;
  }

  nameOf(partition: number): string {
    return this.#names[partition] ?? `partition ${partition}`;
  }

  /** Records the beginning of a send.
   * @returns a function that records its result */
  beginSend(producer: string, sequence: number, partition: number, value: string): (outcome: Send["outcome"], offset: number) => void {
    const send: Open<Send> = {
      kind: "send",
      producer,
      sequence,
      partition,
      value,
      invokedMs: this.now(),
      completedMs: Number.POSITIVE_INFINITY,
      outcome: "unknown",
      offset: -1,
    };
    this.events.push(send);
    return (outcome, offset) => Object.assign(send, { outcome, offset, completedMs: this.now() });
  }

  /** Records the beginning of a commit, or of a fetch of the committed offset.
   * @returns a function that records its result */
  beginCommit(
    kind: Commit["kind"],
    group: string,
    partition: number,
    offset: number,
  ): (outcome: Commit["outcome"], offset: number) => void {
    const commit: Open<Commit> = {
      kind,
      group,
      partition,
      offset,
      invokedMs: this.now(),
      completedMs: Number.POSITIVE_INFINITY,
      outcome: "unknown",
    };
    this.events.push(commit);
    return (outcome, offset) => Object.assign(commit, { outcome, offset, completedMs: this.now() });
  }

  read(read: Omit<Read, "kind">): void {
    this.events.push({ kind: "read", ...read });
  }

  /** Records the end offset of a partition that its leader has just reported, in answer to a request sent at `invokedMs`. */
  recordEndOffset(partition: number, invokedMs: number, { offset, leaderEpoch }: { offset: number; leaderEpoch: number }): void {
    this.events.push({ kind: "latest", partition, offset, leaderEpoch, invokedMs, completedMs: this.now() });
  }

  /** Records a change of the cluster's metadata that was just acknowledged.
   * @param key names what was changed
   * @param index the entry of the controllers' log that made the change */
  recordMetadataChange(key: string, index: number, invokedMs: number): void {
    this.events.push({ kind: "metadata change", key, index, invokedMs, completedMs: this.now() });
  }

  /** The present time. Each call returns a later one, so that no two events have the same time. */
  now(): number {
    this.#lastMs = Math.max(this.#clock.monotonicMs(), this.#lastMs + 1e-6);
    return this.#lastMs;
  }
}
