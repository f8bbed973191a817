import { type ConsumerRecord, OptionError } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { ottlaCommand, streamTopic } from "@ottla/protocol";
import type { Traits } from "@ottla/client/internal";

// The errors of a running stream-processing program. A program is what Kafka Streams calls an application, and a step is one of its
// operators.

/** A query needs a table partition that another process of the program owns, and that process cannot be queried. */
export class ElsewhereError extends Error {
  override readonly name = "ElsewhereError";
  readonly partition: number;

  /**
   * @param cause why the query to the other process failed; undefined if this process runs without the option `listen` and so never sends
   *   queries
   */
  constructor(table: string, partition: number, cause?: unknown) {
    super(
      cause === undefined
        ? `Cannot read this key of "${table}" here: it may be in partition ${partition}, which another process of the program owns. Set the option listen, so that processes can query each other`
        : `Cannot read partition ${partition} of "${table}", which another process of the program owns: ${messageOf(cause)}`,
      { cause },
    );
    this.partition = partition;
  }
}

/**
 * A topic that belongs to the program was deleted: a changelog, an internal topic between two steps, or the list of these. Further
 * results would be wrong.
 */
export class LostTopicError extends Error {
  override readonly name = "LostTopicError";
  readonly topic: string;

  /** @param evidence `shortened` if only the topic's offsets show the loss */
  constructor(topic: string, id: string, evidence: "deleted" | "shortened" = "deleted") {
    const recompute = `recompute its results under a new id, or after ${ottlaCommand("streams reset", [id])}`;
    // After a forced reset, the offsets do not say any more that they belong to state.
    const forget = `delete "${streamTopic(id, "program")}", run ${ottlaCommand("group reset-offsets", [id], ["--all-topics", "--to-current", "--force"])}`;
    super(
      evidence === "shortened"
        ? `The topic "${topic}" of program "${id}" has lost records: it was deleted and created again, or truncated by an unclean election or a restore. After a restore of the whole cluster, restart the program. Otherwise ${recompute}; a restart continues without the lost data`
        : `The topic "${topic}" of program "${id}" was deleted, and the program's results depend on its data: ${recompute}. To continue without the lost data, ${forget}, and restart the program`,
    );
    this.topic = topic;
  }
}

/** A command that creates the topics, or a call on Kafka, where the user may not have the `ottla` command. */
export function howToCreate(names: readonly string[], traits: Traits): string {
  if (traits.isAlwaysOttla) return ottlaCommand("topic create", names);
  return `admin.createTopics([${names.map((name) => `{ name: ${JSON.stringify(name)} }`).join(", ")}])`;
}

/** The program reads a topic that does not exist. */
export class MissingTopicError extends OptionError {
  constructor(names: readonly string[], traits: Traits) {
    const all = names.map((name) => `"${name}"`).join(", ");
    // The first argument names the invalid option.
    super("program", `Cannot read ${all}: the cluster has no such topic; create it first: ${howToCreate(names, traits)}`);
  }
}

/** A topic that the program reads has changed, so that its partitions have to be looked up again. */
export class ChangedTopicError extends Error {
  override readonly name = "ChangedTopicError";

  constructor(topic: string, change: "has got more partitions" | "was deleted and created again" | "was created or deleted") {
    super(`The topic "${topic}" ${change}`);
  }
}

/** A step has failed, or a codec could not read a record. */
export class ProcessError extends Error {
  override readonly name = "ProcessError";
  /**
   * The topic, partition and offset of the failed record; null if the step failed while stream time advanced, such as at the end of a
   * window.
   */
  readonly place: { readonly topic: string; readonly partition: number; readonly offset: number } | null;

  constructor(record: ConsumerRecord | null, cause: unknown, advice = "") {
    const what =
      record === null
        ? "run a step as time advances, such as at the end of a window"
        : `process the record of ${record.topic}-${record.partition} at offset ${record.offset}`;
    super(`Cannot ${what}: ${messageOf(cause)}${advice}`, { cause });
    this.place = record && { topic: record.topic, partition: record.partition, offset: record.offset };
  }
}
