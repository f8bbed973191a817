import { type Admin, type CallOptions, isSameTopicId } from "@ottla/client";
import { type Clock, delay } from "@ottla/host";
import { LostTopicError } from "./errors.ts";

const CHECK_MS = 10_000;

/**
 * Compares the ids of a program's internal topics and changelogs at intervals, because a producer writes to whichever topic has the name.
 * @returns the error for the first that was created again; rejects only with the reason of the signal
 */
export async function watchOwnTopics(
  { admin, clock, id }: { readonly admin: Admin; readonly clock: Clock; readonly id: string },
  topicIds: ReadonlyMap<string, string>,
  signal: AbortSignal,
): Promise<LostTopicError> {
  const limits: CallOptions = { signal, timeoutMs: CHECK_MS };
  for (;;) {
    await delay(clock, CHECK_MS, signal);
    // A topic that stays deleted, or a cluster that is down, fails the next write.
    const topics = await admin.describeTopics([...topicIds.keys()], limits).catch(() => []);
    const lost = topics.find((topic) => topic.id !== topicIds.get(topic.name));
    if (lost !== undefined) return new LostTopicError(lost.name, id);
  }
}

/** Notices that a changelog was created again on a cluster without topic ids, where only its offsets show that. */
export class ChangelogEnds {
  readonly #topic: string;
  readonly #program: string;
  readonly #ends = new Map<number, number>();
  /** Outlasts the transaction that has noticed the loss, which may fail for another reason. */
  #isLost = false;

  private constructor(topic: string, program: string) {
    this.#topic = topic;
    this.#program = program;
  }

  /** @returns undefined for a topic with a real id */
  static of(topic: string, topicId: string, program: string): ChangelogEnds | undefined {
    const fitsAnyTopic = isSameTopicId(topic, topicId, undefined);
    return fitsAnyTopic ? new ChangelogEnds(topic, program) : undefined;
  }

  /** Called when a partition was found to end at `from`, and this process has extended it to `until`.
   * @throws LostTopicError */
  note(partition: number, { from, until }: { readonly from: number; readonly until: number }): void {
    this.#isLost ||= from < (this.#ends.get(partition) ?? 0);
    if (this.#isLost) throw new LostTopicError(this.#topic, this.#program);
    this.#ends.set(partition, until);
  }
}
