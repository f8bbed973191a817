// The metadata of a committed offset says what kind of consumer has committed it. That decides whether a reset is rejected, and which
// metadata the reset commits.
import { DATABASE_MARK, databaseOffsetsAdvice, ProtocolError, streamRewindAdvice, streamStateOf, withStreamState } from "@ottla/protocol";
import type { TopicPartition, TopicPartitionOffset } from "../../records.ts";
import type { GroupOffset } from "./api.ts";

/** Tells a group whose offsets are in a database that an offset comes from a reset, and not from a consumer such as kafkajs. */
export const DATABASE_RESET_MARK = `${DATABASE_MARK}-reset`;

/** @returns what to tell somebody who changes these committed offsets; null if no database has them */
export function findDatabaseAdvice(group: string, committed: readonly GroupOffset[]): string | null {
  const topics = new Set(committed.filter(isInDatabase).map(({ topic }) => topic));
  return topics.size === 0 ? null : databaseOffsetsAdvice(group, [...topics]);
}

function isInDatabase({ metadata }: GroupOffset): boolean {
  return metadata.startsWith(DATABASE_MARK);
}

/** A change of a group's offsets by a tool. */
export class Reset {
  readonly #group: string;
  readonly #force: boolean;
  /** The group's offsets in the topics that are reset, by the label of the partition. */
  readonly #committed: ReadonlyMap<string, GroupOffset>;
  readonly #hasDatabase: boolean;

  /** @param stored all offsets of the group, with their marks */
  constructor(
    group: string,
    stored: readonly GroupOffset[],
    topics: readonly { readonly topic: string }[],
    { force }: { readonly force: boolean },
  ) {
    const names = new Set(topics.map(({ topic }) => topic));
    const committed = stored.filter(({ topic }) => names.has(topic));
    this.#group = group;
    this.#force = force;
    this.#committed = new Map(committed.map((each) => [`${each.topic}-${each.partition}`, each]));
    this.#hasDatabase = committed.some(isInDatabase);
  }

  /** @throws ProtocolError POLICY_VIOLATION if the new offsets would replay nothing, or make a stream application count records twice */
  check(offsets: readonly TopicPartitionOffset[]): void {
    if (this.#force) return;
    const refusal = (advice: string, exception: string): ProtocolError =>
      new ProtocolError(
        "POLICY_VIOLATION",
        `Cannot reset the offsets. ${advice}. If ${exception}, force the reset: ottla group reset-offsets --force`,
      );
    const advice = findDatabaseAdvice(this.#group, [...this.#committed.values()]);
    if (advice !== null) throw refusal(advice, "the group does not use the database any more");
    for (const { topic, partition, offset } of offsets) {
      const before = this.#committed.get(`${topic}-${partition}`);
      if (before !== undefined && offset < before.offset && streamStateOf(before.metadata) === "results")
        throw refusal(streamRewindAdvice(this.#group), "it has not processed those records");
    }
  }

  /** The metadata to commit for a partition. A reset does not change the group's client, or delete its state, so those marks stay. */
  metadataOf({ topic, partition }: TopicPartition): string {
    const before = this.#committed.get(`${topic}-${partition}`);
    // An offset that a consumer without the database has committed must not get this mark. It would hide from `@ottla/sql` that the
    // other consumer has processed records.
    if (before === undefined ? this.#hasDatabase : isInDatabase(before)) return DATABASE_RESET_MARK;
    if (before === undefined) return "";
    const state = streamStateOf(before.metadata);
    // With force, an operator gives up the state of a stream application, so its mark is dropped. The metadata must not be empty, because
    // the controllers would take the commit for an unforced reset by one of Kafka's tools, and refuse it.
    return this.#force && state !== null ? "forced-reset" : withStreamState("", state);
  }
}
