import { ottlaCommand, type ErrorDetails } from "@ottla/protocol";
import type { Logger } from "@ottla/runtime";
import type { pb } from "@ottla/protocol";
import { errorName, errors, ProtocolError, uuidFromBytes, type ErrorName, type Uuid } from "@ottla/protocol";
import { detailsOf } from "../response-error.ts";
import { type Traits, traitsOf } from "../transport/traits.ts";
import { MAX_STALE_MS } from "../transport/transport.ts";

/**
 * How long a topic that brokers report as unknown is retried. It may have just been created; brokers learn of a new topic in much less than
 * this time.
 */
const UNKNOWN_TOPIC_GRACE_MS = 2_000;

export interface PartitionInfo {
  readonly partition: number;
  /** The node id of the leader; -1 if there is none. */
  readonly leader: number;
  readonly leaderEpoch: number;
  /**
   * The client may see a new `leaderEpoch` in consumed records or committed offsets before it knows who leads in that epoch. This is the
   * monotonic time at which it saw the epoch; undefined once a broker has reported the leader.
   */
  readonly leaderUnknownSinceMs?: number | undefined;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  readonly offline: readonly number[];
}

export interface TopicInfo {
  readonly name: string;
  readonly id: Uuid;
  readonly idBytes: Uint8Array;
  readonly partitions: readonly PartitionInfo[];
  /** The largest batch that the topic accepts (`max.message.bytes`). */
  readonly maxBatchBytes: number;
  /** Whether each record needs a key (`cleanup.policy`). */
  readonly isCompacted: boolean;
  /** The highest leader epoch in the metadata responses so far. Unlike those of `partitions`, it does not follow leader hints. */
  readonly reportedEpoch: number;
}

/** The error that the last metadata response had for a topic. */
export interface TopicProblem {
  readonly error: ErrorName;
  readonly message: string;
  readonly details?: ErrorDetails;
  /** The monotonic time of the first of these errors in a row. */
  readonly sinceMs: number;
  /** Whether the broker had the controllers' newest metadata when it answered. If so, a topic that it did not know really did not exist. */
  readonly brokerWasCurrent: boolean;
}

/** The cached metadata of topics. Brokers may answer with outdated metadata, so for each partition the newest leader epoch wins. */
export class Topics {
  readonly #logger: Logger;
  readonly #traits: () => Traits;
  readonly #byName = new Map<string, TopicInfo>();
  readonly #byId = new Map<Uuid, TopicInfo>();
  readonly #problems = new Map<string, TopicProblem>();
  /** The ids that topics had before they were deleted and created again, by name. */
  readonly #replaced = new Map<string, { readonly id: Uuid; readonly sinceMs: number }>();

  constructor(logger: Logger, traits: () => Traits = () => traitsOf(null)) {
    this.#logger = logger;
    this.#traits = traits;
  }

  byName(name: string): TopicInfo | undefined {
    return this.#byName.get(name);
  }

  byId(id: Uuid): TopicInfo | undefined {
    return this.#byId.get(id);
  }

  /** Returns the error of a topic that cannot be used, once it is certain that a retry does not help. */
  error(name: string, nowMs: number): ProtocolError | null {
    const problem = this.#problems.get(name);
    if (problem === undefined) return null;
    const howToCreate = this.#traits().isAlwaysOttla ? ottlaCommand("topic create", [name]) : "admin.createTopic";
    return permanentError(problem, { name, howToCreate }, this.#byName.has(name), nowMs);
  }

  /** Whether the last answer about the topic was an error. */
  hasProblem(name: string): boolean {
    return this.#problems.has(name);
  }

  /** The error in the last response about the topic, even if a retry may help; null if there was none. */
  lastError(name: string): ProtocolError | null {
    const problem = this.#problems.get(name);
    return problem === undefined ? null : new ProtocolError(problem.error, `topic "${name}": ${problem.message || problem.error}`);
  }

  forget(name: string): void {
    const known = this.#byName.get(name);
    if (known !== undefined) this.#byId.delete(known.id);
    this.#byName.delete(name);
    this.#problems.delete(name);
    this.#replaced.delete(name);
  }

  /** Updates the cache from a metadata response.
   * @param brokerWasCurrent whether the broker had the controllers' newest metadata when it answered */
  apply(answers: readonly pb.TopicMetadata[], brokerWasCurrent: boolean, nowMs: number): void {
    for (const answer of answers) {
      if (answer.errorCode === 0) this.#update(answer, nowMs);
      else if (answer.name !== "") this.#recordProblem(answer, brokerWasCurrent, nowMs);
    }
  }

  /** Applies the leader that a broker named in an error.
   * @returns false if that is already known or outdated */
  applyLeaderHint(id: Uuid, partition: number, leader: number, leaderEpoch: number): boolean {
    const topic = this.#byId.get(id);
    const known = topic?.partitions[partition];
    if (topic === undefined || known === undefined || leaderEpoch <= known.leaderEpoch) return false;
    this.#store({
      ...topic,
      partitions: topic.partitions.with(partition, { ...known, leader, leaderEpoch, leaderUnknownSinceMs: undefined }),
    });
    return true;
  }

  /** Called when a consumer has read records of this leader epoch, which proves that the leaders of earlier epochs have been replaced.
   * @returns false if a leader of this epoch or a later one is known */
  noteEpoch(id: Uuid, partition: number, leaderEpoch: number, nowMs: number): boolean {
    const topic = this.#byId.get(id);
    const known = topic?.partitions[partition];
    if (topic === undefined || known === undefined || leaderEpoch <= known.leaderEpoch) return false;
    const leaderless = { ...known, leader: -1, leaderEpoch, leaderUnknownSinceMs: nowMs };
    this.#store({ ...topic, partitions: topic.partitions.with(partition, leaderless) });
    return true;
  }

  #update(answer: pb.TopicMetadata, nowMs: number): void {
    const id = uuidFromBytes(answer.topicId);
    const replaced = this.#replaced.get(answer.name);
    // The answer comes from a broker that still knows the deleted topic of this name.
    if (replaced?.id === id && nowMs - replaced.sinceMs < MAX_STALE_MS) return;
    const known = this.#byName.get(answer.name);
    const before = known?.id === id ? known.partitions : [];
    if (known !== undefined && known.id !== id) {
      this.#logger.warn({ topic: answer.name }, "the topic was deleted and created again: it has another id");
      this.#byId.delete(known.id);
      this.#replaced.set(answer.name, { id: known.id, sinceMs: nowMs });
    }
    const received = answer.partitions.toSorted((one, other) => one.partition - other.partition);
    if (received.some((info, index) => info.partition !== index)) {
      this.#logger.warn({ topic: answer.name }, "ignoring the metadata of a topic, because partitions are missing in it");
      return;
    }
    const formerEpoch = known?.id === id ? known.reportedEpoch : -1;
    const reportedEpoch = received.reduce((highest, { leaderEpoch }) => Math.max(highest, leaderEpoch), formerEpoch);
    // Usually a response with fewer partitions is outdated. One with a new epoch is not: a restore from a backup has removed the others.
    const count = reportedEpoch > formerEpoch ? received.length : Math.max(received.length, before.length);
    const partitions = Array.from({ length: count }, (_, partition) => newer(before[partition], received[partition], nowMs));
    this.#problems.delete(answer.name);
    this.#store({
      name: answer.name,
      id,
      idBytes: new Uint8Array(answer.topicId),
      partitions: partitions.filter((info) => info !== undefined),
      maxBatchBytes: answer.maxMessageBytes ?? Infinity,
      isCompacted: answer.compacted,
      reportedEpoch,
    });
  }

  #recordProblem(answer: pb.TopicMetadata, brokerWasCurrent: boolean, nowMs: number): void {
    const error = errorName(answer.errorCode);
    const before = this.#problems.get(answer.name);
    const sinceMs = before?.error === error ? before.sinceMs : nowMs;
    this.#problems.set(answer.name, { error, message: answer.errorMessage, ...detailsOf(answer), sinceMs, brokerWasCurrent });
  }

  #store(topic: TopicInfo): void {
    this.#byName.set(topic.name, topic);
    this.#byId.set(topic.id, topic);
  }
}

/**
 * Returns the entry with the higher leader epoch, or the received one if the epochs are equal. One exception: if no broker has reported a
 * leader for the cached epoch within `MAX_STALE_MS`, the client stops waiting for that epoch and accepts the older one that it received.
 */
function newer(known: PartitionInfo | undefined, received: PartitionInfo | undefined, nowMs: number): PartitionInfo | undefined {
  if (known === undefined || received === undefined) return known ?? received;
  const { leaderUnknownSinceMs = nowMs } = known;
  return received.leaderEpoch < known.leaderEpoch && nowMs - leaderUnknownSinceMs < MAX_STALE_MS ? known : received;
}

/** Returns the error to report for a topic; null while a retry may still help.
 * @param existedBefore whether the cache has earlier metadata of the topic */
function permanentError(
  { error, message, details, sinceMs, brokerWasCurrent }: TopicProblem,
  { name, howToCreate }: { readonly name: string; readonly howToCreate: string },
  existedBefore: boolean,
  nowMs: number,
): ProtocolError | null {
  if (error === "UNKNOWN_TOPIC_OR_PARTITION" || error === "UNKNOWN_TOPIC_ID") {
    // Retry for a while in two cases: a topic that existed may be about to be created again, and an outdated broker may not know a new
    // topic yet.
    if ((existedBefore || !brokerWasCurrent) && nowMs - sinceMs < UNKNOWN_TOPIC_GRACE_MS) return null;
    const missing = `there is no topic "${name}"; check the name, or create it (${howToCreate})`;
    return new ProtocolError(error, existedBefore ? `topic "${name}" was deleted` : missing, { notAppended: true });
  }
  if (errors[error].retriable) return null;
  return new ProtocolError(error, message === "" ? `topic "${name}": ${errors[error].meaning}` : message, { notAppended: true, details });
}
