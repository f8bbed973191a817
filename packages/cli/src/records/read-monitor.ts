import { setTimeout as sleep } from "node:timers/promises";
import type { Admin, ListedOffset, Ottla, TopicPartition } from "@ottla/client";
import type { Terminal } from "../terminal.ts";
import { type EndOffsetTracker, offsetsAt } from "@ottla/records";

/** After this long without a batch, the monitor checks the offsets with the partition leaders. */
const IDLE_MS = 2_000;
/** Longer than an election takes, so that `--follow` reports only leaders that are really gone. */
const LEADER_SILENCE_MS = 5_000;

export interface ReadMonitorOptions {
  readonly ottla: Ottla;
  readonly assigned: readonly TopicPartition[];
  /**
   * The end offsets, at which `ottla consume` stops reading, and which partitions are finished. Null with `--follow`, where reading has no
   * end.
   */
  readonly ends: EndOffsetTracker | null;
  readonly terminal: Terminal;
  /**
   * The group, if the consumer is a member of one. Other members may read some of the partitions, so the group's committed offsets show the
   * progress.
   */
  readonly group?: string | undefined;
  /** The next offset that the consumer reads. It may be past the last delivered record, because transaction markers take up offsets too. */
  readonly position: (partition: TopicPartition) => Promise<number>;
}

/**
 * Yields the batches of a consumer, and checks the partitions while no batch arrives. Without these checks the consumer would wait silently
 * when a leader is gone, or when the remaining records were deleted.
 *
 * Iteration ends when no record is left before the end offsets.
 * @throws AdminError when there are end offsets, and the leader of an unfinished partition does not respond
 */
export async function* monitorBatches<T>(batches: AsyncIterable<T>, options: ReadMonitorOptions): AsyncIterable<T> {
  const monitor = new ReadMonitor(options);
  const iterator = batches[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = iterator.next();
      const arrival = new AbortController();
      const arrived = (): void => arrival.abort();
      next.then(arrived, arrived);
      while (!arrival.signal.aborted) {
        await sleep(IDLE_MS, undefined, { signal: arrival.signal }).catch(() => {});
        if (!arrival.signal.aborted && !(await monitor.mayContinue(arrival.signal))) return;
      }
      const result = await next;
      if (result.done === true) return;
      monitor.reportRecovery();
      yield result.value;
    }
  } finally {
    await iterator.return?.();
  }
}

class ReadMonitor {
  readonly #admin: Admin;
  readonly #assigned: readonly TopicPartition[];
  readonly #ends: EndOffsetTracker | null;
  readonly #terminal: Terminal;
  readonly #group: string | undefined;
  readonly #position: ReadMonitorOptions["position"];
  /** Whether the user was told that some partitions cannot be read, and not yet that reading has resumed. */
  #reported = false;

  constructor({ ottla, assigned, ends, terminal, group, position }: ReadMonitorOptions) {
    this.#admin = ottla.admin();
    this.#assigned = assigned;
    this.#ends = ends;
    this.#terminal = terminal;
    this.#group = group;
    this.#position = position;
  }

  /** Whether more records may come.
   * @param signal aborts when a batch arrives */
  mayContinue(signal: AbortSignal): Promise<boolean> {
    return this.#ends === null ? this.#reportUnavailable(signal) : this.#recordsLeft(this.#ends, signal);
  }

  reportRecovery(): void {
    if (this.#reported) this.#terminal.error("Reading has resumed\n");
    this.#reported = false;
  }

  /** Prints a notice, once, if a leader does not respond. Returns true, because reading without an end always continues. */
  async #reportUnavailable(signal: AbortSignal): Promise<true> {
    try {
      await offsetsAt(this.#admin, this.#assigned, "latest", { signal, silenceMs: LEADER_SILENCE_MS });
      this.reportRecovery();
    } catch (error) {
      if (signal.aborted) return true;
      if (!(error instanceof Error)) throw error;
      if (!this.#reported) this.#terminal.error(`Some partitions cannot be read now; waiting for them. ${error.message}\n`);
      this.#reported = true;
    }
    return true;
  }

  async #recordsLeft(ends: EndOffsetTracker, signal: AbortSignal): Promise<boolean> {
    const unfinished = this.#assigned.filter((one) => ends.endOffsetOf(one) > 0);
    try {
      const [starts, latest] = await Promise.all([
        offsetsAt(this.#admin, unfinished, "earliest", { signal }),
        offsetsAt(this.#admin, unfinished, "latest", { signal }),
      ]);
      // A partition is finished if its remaining records were deleted: the log start offset has reached the end offset.
      for (const start of starts) ends.finishIfReached(start, start.offset);
      // It is also finished if they were read. Without a group the consumer's position shows that; in a group, the committed offset.
      if (this.#group === undefined) for (const one of unfinished) ends.finishIfReached(one, await this.#position(one));
      const committed = this.#group === undefined ? [] : await this.#admin.fetchGroupOffsets(this.#group, unfinished, { signal });
      for (const one of committed) ends.finishIfReached(one, one.offset);
      for (const end of latest) throwIfTruncated(end, ends.endOffsetOf(end));
      return !ends.finished;
    } catch (error) {
      if (signal.aborted) return true;
      throw error;
    }
  }
}

function throwIfTruncated({ topic, partition, offset }: ListedOffset, endOffset: number): void {
  if (offset < endOffset)
    throw new Error(
      `Partition ${topic}/${partition} now ends at offset ${offset}, but ended at ${endOffset} when reading began: records were lost`,
    );
}
