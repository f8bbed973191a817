// The offset map. A Kafka producer cannot choose the offsets of its records, so `ottla mirror back` records which offset each record got in
// the target. The map's entries are stored in a topic of the target. Each entry is written in the same transaction as the records that it
// describes (docs/internals/formats/mirror.md).
import type { Producer, Transaction } from "@ottla/client";
import { asBuffer } from "@ottla/runtime";
import { recordsOfTopic } from "../records/decode.ts";
import type { Range } from "../records/read.ts";
import type { Side, Topic } from "../side.ts";
import { isMirror, syncedMs } from "../topics/pairs.ts";

/** The topic that holds the offset map. Its name is also the transactional id, so a new `ottla mirror back` fences an earlier one. */
export const MAP_TOPIC = "__ottla_mirror_back";

/** A run is `count` records that have consecutive offsets in both the source and the target. */
export type Run = [sourceOffset: number, targetOffset: number, count: number];

/** Where the copy of a partition continues. */
export interface Checkpoint {
  readonly sourceOffset: number;
  /** The source's leader epoch just before `sourceOffset`, or -1 if it is unknown. */
  readonly sourceEpoch: number;
  readonly targetOffset: number;
  /** The wall time at which the copy was last complete, or at which it began. */
  readonly syncedMs: number;
}

export interface Entry extends Checkpoint {
  readonly runs: readonly Run[];
}

/**
 * Whether an entry starts the copy of its partition over, because the target's partition was found empty again. The earlier entries of that
 * partition then no longer apply.
 */
export function isRestart({ sourceOffset }: Checkpoint): boolean {
  return sourceOffset === 0;
}

/**
 * The key of an entry, without the partition. It includes the time of the finish, because a topic that is mirrored and finished a second
 * time has the same ids.
 */
export function topicKey(sourceClusterId: string, source: Topic, target: Topic): string {
  return `${sourceClusterId} ${source.id} ${isMirror(source) ? -1 : syncedMs(source)} ${target.id}`;
}

export function splitKey(key: string): { topic: string; partition: number } {
  const at = key.lastIndexOf(" ");
  return { topic: key.slice(0, at), partition: Number(key.slice(at + 1)) };
}

/** Reads the entries of the offset map, oldest first. */
export async function* readEntries(
  side: Side,
  bounds?: Pick<Range, "from" | "until">,
): AsyncGenerator<readonly [key: string, entry: Entry]> {
  for await (const { key, value } of recordsOfTopic(side, MAP_TOPIC, bounds))
    if (key !== null && value !== null) yield [asBuffer(key).toString(), JSON.parse(asBuffer(value).toString())];
}

export class OffsetMap {
  readonly #target: Side;
  /** The offset after the last entry that this process has written. */
  #endOffset = 0;

  private constructor(target: Side) {
    this.#target = target;
  }

  /**
   * Creates the map's topic if needed, and commits one record to it. That fences earlier processes, so none of their transactions is still
   * open or can commit.
   */
  static async open(target: Side, producer: Producer): Promise<OffsetMap> {
    const configs = { "cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1" };
    await target.createTopicIfMissing(MAP_TOPIC, 1, configs);
    const map = new OffsetMap(target);
    await producer.transaction((transaction) => map.#send(transaction, null, null));
    return map;
  }

  add(transaction: Transaction, key: string, entry: Entry): Promise<void> {
    return this.#send(transaction, key, JSON.stringify(entry));
  }

  /** Records that a topic was copied back, even if it had nothing to copy. */
  addTopic(transaction: Transaction, key: string): Promise<void> {
    return this.add(transaction, `${key} -1`, { runs: [], sourceOffset: 0, sourceEpoch: -1, targetOffset: 0, syncedMs: 0 });
  }

  entries(): ReturnType<typeof readEntries> {
    return readEntries(this.#target, { from: 0, until: this.#endOffset });
  }

  async #send(transaction: Transaction, key: string | null, value: string | null): Promise<void> {
    const { offset } = await transaction.send(MAP_TOPIC, { partition: 0, key, value });
    this.#endOffset = Math.max(this.#endOffset, offset + 1);
  }
}

/**
 * Translates an offset of the source into an offset of the target. It finds the first record in `runs` whose source offset is at least
 * `offset`, and returns the offset that this record has in the target.
 * @returns null if all records in `runs` are before `offset`
 */
export function translate(runs: readonly Run[], offset: number): number | null {
  const run = runs.find(([first, , count]) => offset < first + count);
  return run === undefined ? null : run[1] + Math.max(0, offset - run[0]);
}
