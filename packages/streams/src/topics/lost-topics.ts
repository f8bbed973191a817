import { type Admin, type Ottla, ProtocolError, type TopicDescription } from "@ottla/client";
import { type Clock, delay, type Logger, messageOf } from "@ottla/host";
import { isSameTopicId } from "@ottla/client/internal";
import { OWN_TOPIC_PREFIX } from "@ottla/protocol";
import { LostTopicError } from "../errors.ts";
import { programTopic, readProgramTopic } from "./program-topic.ts";

const CHECK_MS = 10_000;

/** Finds an internal topic or changelog that is not among the `present` topics, or has another id there.
 * @param id the id of the program */
export function findLostTopic(
  present: readonly TopicDescription[],
  ownTopicIds: ReadonlyMap<string, string>,
  id: string,
): LostTopicError | null {
  const presentIds = new Map(present.map((topic) => [topic.name, topic.id]));
  for (const [name, topicId] of ownTopicIds) if (presentIds.get(name) !== topicId) return new LostTopicError(name, id);
  return null;
}

/**
 * Checks that none of the topics that a program is about to create has existed before. On a cluster without topic ids, nothing would tell
 * afterwards that it was created again.
 * @param listed the topics of the cluster
 * @throws LostTopicError
 */
export async function checkNeverCreated(ottla: Ottla, id: string, names: readonly string[], listed: ReadonlySet<string>): Promise<void> {
  const missing = names.filter((name) => !listed.has(name));
  if (missing.length === 0 || !listed.has(programTopic(id).name)) return;
  const recorded = await readProgramTopic(ottla, id);
  for (const name of missing.filter((each) => recorded.has(OWN_TOPIC_PREFIX + each))) {
    // A broker's list may be stale while another process creates the topics, so the controller is asked.
    try {
      await ottla.admin().createTopic({ name }, { validateOnly: true });
    } catch (error) {
      if (!(error instanceof ProtocolError) || error.retriable) throw error;
      if (error.error === "TOPIC_ALREADY_EXISTS" || error.error === "TOPIC_AUTHORIZATION_FAILED") continue;
    }
    throw new LostTopicError(name, id);
  }
}

/**
 * Compares the ids of a program's internal topics and changelogs at intervals, because a producer writes to whichever topic has the name.
 * @returns the error for the first that was created again; rejects only with the reason of the signal
 */
export async function watchOwnTopics(
  { admin, clock, logger, id }: { readonly admin: Admin; readonly clock: Clock; readonly logger: Logger; readonly id: string },
  ownTopicIds: ReadonlyMap<string, string>,
  signal: AbortSignal,
): Promise<LostTopicError> {
  let isFailing = false;
  for (;;) {
    await delay(clock, CHECK_MS, signal);
    try {
      const present = await admin.describeTopics([...ownTopicIds.keys()], { signal, silenceMs: CHECK_MS });
      const lost = findLostTopic(present, ownTopicIds, id);
      if (lost !== null) return lost;
      isFailing = false;
    } catch (cause) {
      signal.throwIfAborted();
      // An unknown topic does not end the program here, because the broker's metadata may be stale. A deleted one fails the next write.
      const error = messageOf(cause);
      if (!isFailing) logger.warn({ program: id, error }, `the program cannot check its internal topics, and keeps trying: ${error}`);
      isFailing = true;
    }
  }
}

/**
 * Notices that a changelog has lost records on a cluster without topic ids. Neither offsets nor leader epochs tell there whether it was
 * truncated or created again, so both end the program: it would otherwise continue with an empty state.
 */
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
    if (this.#isLost) throw new LostTopicError(this.#topic, this.#program, "shortened");
    this.#ends.set(partition, until);
  }
}
