import type { ConsumerRecord } from "@ottla/client";
import { UsageError } from "@ottla/records";

/** With more partitions than this, event ids use the short form. */
const MAX_PARTITIONS_IN_LONG_ID = 32;

/** The read position of an EventSource, encoded in the id of each event, such as `0:15,1:22,left:7`: the next offset of each partition, and how many
 * records may still follow if there is a limit. The browser sends the last id when it connects again, and misses nothing.
 *
 * Servers and proxies limit the length of a header, so with many partitions the id has a short form. It lists only the offsets, in the order of the
 * partitions, in base 36 and separated by dots. Offset 0 is written as the empty string. `all:f.m..1` stands for `0:15,1:22,2:0,3:1`. */
export class EventPosition {
  /** The next offset of each partition. */
  readonly #offsets: Map<number, number>;
  #left: number;
  /** A cache of the short id: the text before and after the offset of the last event's partition. Usually the next event changes only that offset. */
  #shortIdCache: { readonly partition: number; readonly before: string; readonly after: string } | null = null;

  /** @param left the most records that may still follow; Infinity without a limit */
  constructor(offsets: ReadonlyMap<number, number>, left: number) {
    this.#offsets = new Map(offsets);
    this.#left = left;
  }

  get offsets(): ReadonlyMap<number, number> {
    return this.#offsets;
  }

  /** An event without data, for which the browser only remembers the id. */
  get idOnlyEvent(): string {
    return `id: ${this.#currentId(0)}\n\n`;
  }

  /** Advances past a record, and returns its server-sent event.
   * @param json the record as JSON */
  advanceAndFormat({ partition, offset }: Pick<ConsumerRecord, "partition" | "offset">, json: string): string {
    this.advance(partition, offset + 1);
    this.#left--;
    return `id: ${this.#currentId(partition)}\ndata: ${json}\n\n`;
  }

  advance(partition: number, next: number): void {
    this.#offsets.set(partition, next);
    if (this.#shortIdCache?.partition !== partition) this.#shortIdCache = null;
  }

  /** Returns the event id for the current position.
   * @param partition the partition that is likely to advance next, for `#shortIdCache`; it does not affect the id */
  #currentId(partition: number): string {
    const left = this.#left === Infinity ? "" : `,left:${this.#left}`;
    if (this.#offsets.size <= MAX_PARTITIONS_IN_LONG_ID) return `${Array.from(this.#offsets, (pair) => pair.join(":")).join()}${left}`;
    if (this.#shortIdCache?.partition !== partition) {
      const all: string[] = [];
      for (const [at, offset] of this.#offsets) all[at] = shortOffset(offset);
      this.#shortIdCache = {
        partition,
        before: [...all.slice(0, partition), ""].join("."),
        after: ["", ...all.slice(partition + 1)].join("."),
      };
    }
    return `all:${this.#shortIdCache.before}${shortOffset(this.#offsets.get(partition) ?? 0)}${this.#shortIdCache.after}${left}`;
  }
}

function shortOffset(offset: number): string {
  return offset === 0 ? "" : offset.toString(36);
}

/** The last event of a response that is complete. A browser reconnects even after a complete response, and sends this id back. From it the node learns that
 * nothing is left to send. */
export const lastEvent = "id: left:0\n\n";

/** Where an earlier request stopped. */
export interface ResumePosition {
  /** The next offset of each partition; empty without an earlier request. */
  readonly offsets: ReadonlyMap<number, number>;
  /** The most records that may still follow; undefined if the id has no count, so the request's `limit` applies. */
  readonly left: number | undefined;
}

/** Parses the event id from which a request resumes.
 * @param id the id of the last event received; empty if there is none
 * @throws UsageError for a malformed id */
export function parseResumePosition(id: string): ResumePosition {
  const offsets = new Map<number, number>();
  let left: number | undefined;
  for (const part of id === "" ? [] : id.split(",")) {
    const [, name, number] = /^(\d+|left):(\d+)$/.exec(part) ?? [];
    if (name === "left") left = Number(number);
    else if (name !== undefined) offsets.set(Number(name), Number(number));
    else if (/^all:[\da-z.]+$/.test(part))
      for (const [partition, text] of part.slice("all:".length).split(".").entries()) offsets.set(partition, parseInt(text || "0", 36));
    else throw invalidIdError(id);
  }
  if (![...offsets.values(), left ?? 0].every(Number.isSafeInteger)) throw invalidIdError(id);
  return { offsets, left };
}

function invalidIdError(id: string): UsageError {
  const shown = JSON.stringify(id.length > 60 ? `${id.slice(0, 60)}…` : id);
  return new UsageError(
    `${shown} is not the id of an event; the "after" parameter and the Last-Event-ID header need an id exactly as the node sent it, such as 0:15,1:22`,
  );
}
