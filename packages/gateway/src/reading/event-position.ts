import type { ConsumerRecord } from "@ottla/client";
import { UsageError } from "@ottla/records";
import type { NeededTombstones } from "./needed-tombstones.ts";

/** With more partitions than this, event ids use the short form. */
const MAX_PARTITIONS_IN_LONG_ID = 32;
/** Begins the part of an id that identifies the topic. */
const TOPIC_TAG_NAME = "00";

/** Where a stream of events begins. */
interface StreamStart {
  readonly topicTag: number;
  readonly starts: readonly Pick<ConsumerRecord, "partition" | "offset">[];
  /** The most records that may follow; Infinity without a limit. */
  readonly limit: number;
  readonly neededTombstones?: NeededTombstones;
}

/** A number that tells a topic from an earlier one of the same name: the first 32 bits of its random id.
 * @param topicId in base64url */
export function topicTagOf(topicId: string): number {
  return Buffer.from(topicId, "base64url").readUInt32BE();
}

/**
 * The read position of an EventSource, encoded in the id of each event, such as `00:4711,0:15,1:22,left:7`: the topic's tag, the next
 * offset of each partition, and how many records may still follow if there is a limit. The browser sends the last id when it connects
 * again, and misses nothing.
 *
 * Servers and proxies limit the length of a header, so with many partitions the id has a short form. It lists only the offsets, in the
 * order of the partitions, in base 36 and separated by dots. Offset 0 is written as the empty string. `all:f.m..1` stands for
 * `0:15,1:22,2:0,3:1`.
 *
 * If the reader has {@link NeededTombstones}, they precede the offsets, always in the short form.
 */
export class EventPosition {
  readonly #prefix: string;
  /** The next offset of each partition. */
  readonly #offsets: Map<number, number>;
  #left: number;
  /**
   * A cache of the short id: the text before and after the offset of the last event's partition. Usually the next event changes only that
   * offset.
   */
  #shortIdCache: { readonly partition: number; readonly before: string; readonly after: string } | null = null;

  constructor({ topicTag, starts, limit, neededTombstones }: StreamStart) {
    const needed = neededTombstones?.size ? `all:${shortOffsets(neededTombstones).join(".")},` : "";
    this.#prefix = `${TOPIC_TAG_NAME}:${topicTag},${needed}`;
    this.#offsets = new Map(starts.map(({ partition, offset }) => [partition, offset]));
    this.#left = limit;
  }

  get offsets(): ReadonlyMap<number, number> {
    return this.#offsets;
  }

  /**
   * An event that only updates the id. Its name keeps it from `onmessage`. It has data because Firefox, Safari and npm's eventsource ignore
   * the id of an event without any.
   */
  get positionEvent(): string {
    return `event: position\nid: ${this.#currentId(0)}\ndata: {}\n\n`;
  }

  /** Advances past a record, and returns the id of its event. */
  advancePast({ partition, offset }: Pick<ConsumerRecord, "partition" | "offset">): string {
    this.advance(partition, offset + 1);
    this.#left--;
    return this.#currentId(partition);
  }

  advance(partition: number, next: number): void {
    this.#offsets.set(partition, next);
    if (this.#shortIdCache?.partition !== partition) this.#shortIdCache = null;
  }

  /** Returns the event id for the current position.
   * @param partition the partition that is likely to advance next, for `#shortIdCache`; it does not affect the id */
  #currentId(partition: number): string {
    const left = this.#left === Infinity ? "" : `,left:${this.#left}`;
    if (this.#offsets.size <= MAX_PARTITIONS_IN_LONG_ID)
      return `${this.#prefix}${Array.from(this.#offsets, (pair) => pair.join(":")).join()}${left}`;
    if (this.#shortIdCache?.partition !== partition) {
      const all = shortOffsets(this.#offsets);
      this.#shortIdCache = {
        partition,
        before: [...all.slice(0, partition), ""].join("."),
        after: ["", ...all.slice(partition + 1)].join("."),
      };
    }
    return `${this.#prefix}all:${this.#shortIdCache.before}${shortOffset(this.#offsets.get(partition) ?? 0)}${this.#shortIdCache.after}${left}`;
  }
}

function shortOffsets(offsets: ReadonlyMap<number, number>): string[] {
  const all: string[] = [];
  for (const [partition, offset] of offsets) all[partition] = shortOffset(offset);
  return all;
}

function shortOffset(offset: number): string {
  return offset === 0 ? "" : offset.toString(36);
}

/**
 * The last event of a response that is complete. A browser reconnects even after a complete response, and sends this id back. From it the
 * node learns that nothing is left to send.
 * @param openTransaction why the read has ended early; null if it has not
 */
export function endEvent(openTransaction: string | null): string {
  return `event: end\nid: left:0\ndata: ${JSON.stringify({ openTransaction: openTransaction ?? undefined })}\n\n`;
}

/** Tells an EventSource that it has missed tombstones. The event's name keeps it from `onmessage`. */
export function missedTombstonesEvent(missedTombstones: string): string {
  return `event: missed-tombstones\ndata: ${JSON.stringify({ missedTombstones })}\n\n`;
}

/** Where an earlier request stopped. */
export interface ResumePosition {
  /** Undefined if the id has no tag, as that of the last event. */
  readonly topicTag: number | undefined;
  /** The next offset of each partition; empty without an earlier request. */
  readonly offsets: ReadonlyMap<number, number>;
  readonly neededTombstones?: NeededTombstones | undefined;
  /** The most records that may still follow; undefined if the id has no count, so the request's `limit` applies. */
  readonly left: number | undefined;
}

/** Parses the event id from which a request resumes.
 * @param id the id of the last event received; empty if there is none
 * @throws UsageError for a malformed id */
export function parseResumePosition(id: string): ResumePosition {
  const longForm = new Map<number, number>();
  const lists: Map<number, number>[] = [];
  let left: number | undefined;
  let topicTag: number | undefined;
  for (const part of id === "" ? [] : id.split(",")) {
    const [, name, number] = /^(\d+|left):(\d+)$/.exec(part) ?? [];
    if (name === "left") left = Number(number);
    else if (name === TOPIC_TAG_NAME) topicTag = Number(number);
    else if (name !== undefined) longForm.set(Number(name), Number(number));
    else if (/^all:[\da-z.]+$/.test(part)) lists.push(parseShortOffsets(part.slice("all:".length)));
    else throw invalidIdError(id);
  }
  if (longForm.size > 0) lists.push(longForm);
  if (![...lists.flatMap((list) => [...list.values()]), left ?? 0].every(Number.isSafeInteger)) throw invalidIdError(id);
  return { topicTag, offsets: lists.at(-1) ?? new Map(), neededTombstones: lists.at(-2), left };
}

function parseShortOffsets(text: string): Map<number, number> {
  return new Map(text.split(".").map((offset, partition) => [partition, parseInt(offset || "0", 36)]));
}

function invalidIdError(id: string): UsageError {
  const shown = JSON.stringify(id.length > 60 ? `${id.slice(0, 60)}…` : id);
  return new UsageError(
    `${shown} is not the id of an event; the "after" parameter and the Last-Event-ID header need an id exactly as the node sent it`,
  );
}
