import { messageOf } from "@ottla/runtime";
import { defaultDeadLetterTopic, ottlaCommand, ProtocolError, shellQuote } from "@ottla/protocol";
import type { ClientContext } from "../client-context.ts";
import type { RawRecord } from "../consumer/partitions/partition.ts";
import { DeadLetterWriter } from "../consumer/run/dead-letters.ts";

/** Writes the dead jobs of a worker to a dead-letter topic. */
export class JobDeadLetters {
  readonly #client: ClientContext;
  readonly #topic: string;
  readonly #group: string;
  /** Null until a job fails for good, so that a worker whose jobs all succeed needs no permission to write. */
  #writer: DeadLetterWriter | null = null;

  constructor(client: ClientContext, topic: string, group: string) {
    this.#client = client;
    this.#topic = topic;
    this.#group = group;
  }

  /** Resolves once all in-sync replicas have the dead letter.
   * @throws Error that says why the job cannot be written, and what to do */
  async add(record: RawRecord, cause: unknown, attempts: number): Promise<void> {
    const { cluster } = this.#client;
    const name = this.#topic;
    try {
      await (this.#writer ??= new DeadLetterWriter(this.#client, name, this.#group)).add(record, cause, attempts);
    } catch (failure) {
      // A producer that was denied its producer id stays unusable, also once the permission is granted.
      await this.close();
      throw this.#explained(record, failure);
    }
    // The dead letter itself is logged as a warning, which the default logger hides, and the program does not mention this topic.
    if (name === defaultDeadLetterTopic(this.#group))
      cluster.warnOnce(
        { group: this.#group, topic: name },
        `a job of share group "${this.#group}" has failed for good. Such jobs are kept in topic "${name}"; to run them again: ${ottlaCommand("topic send-back", [name])}`,
      );
  }

  async close(): Promise<void> {
    const writer = this.#writer;
    this.#writer = null;
    await writer?.close();
  }

  #explained({ topic, partition, offset }: RawRecord, failure: unknown): Error {
    const isDenied = failure instanceof ProtocolError && failure.error.endsWith("_AUTHORIZATION_FAILED");
    const fix = isDenied
      ? `. The worker needs the permission to write to that topic, and to create it if it is missing: ottla acl allow USER create,write ${shellQuote(`topic:${this.#topic}`)}`
      : "";
    return new Error(
      `the job of ${topic}-${partition} at offset ${offset} has failed, and stays unfinished until it can be written to the dead-letter topic "${this.#topic}": ${messageOf(failure)}${fix}`,
      { cause: failure },
    );
  }
}
