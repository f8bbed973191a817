import { deadline, delay, messageOf } from "@ottla/runtime";
import { ProtocolError, type Uuid } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import { ConsumeError } from "../../errors.ts";
import type { TopicCodecs } from "../../topic/topic-codecs.ts";
import type { SeekTarget } from "../api.ts";
import type { Commits } from "../offsets/commits.ts";
import { resolveSeekTargets } from "../partitions/locate.ts";
import { Partition } from "../partitions/partition.ts";
import type { ConsumerSettings, Assignment } from "../settings.ts";
import { findReadEnds } from "../partitions/stable-ends.ts";

const UNSTABLE_OFFSET_RETRY_MS = 200;

export interface AssignmentOptions {
  readonly cluster: Cluster;
  readonly topicCodecs: TopicCodecs;
  readonly settings: ConsumerSettings;
  /** Reads and commits the offsets of the consumer's group; null without a group. */
  readonly commits: Commits | null;
  /** Aborts when the consumer closes. */
  readonly signal: AbortSignal;
}

interface PartitionStart {
  readonly partition: Partition;
  /**
   * The start given in `assign`. If null, the partition starts at the group's committed offset, or without one where `offsetReset` says.
   */
  readonly start: SeekTarget | null;
}

/**
 * Finds the partitions in a consumer's option `assign`, and the start offset of each. The caller must watch their topics
 * (`Metadata.watch`).
 * @param isNew whether a topic was created after the consumer started: `offsetReset` then counts as "earliest" for that topic
 * @throws ConsumeError when a topic or partition does not exist, or no broker answers in time
 */
export async function findAssignedPartitions(
  options: AssignmentOptions,
  isNew: (name: string) => boolean,
): Promise<{ topics: TopicInfo[]; partitions: Partition[] }> {
  const { cluster, settings, signal } = options;
  const limit = deadline(cluster.host.clock, cluster.requestTimeoutMs, "Finding the assigned topics", signal);
  try {
    const names = [...new Set(settings.assignments.map(({ name }) => name))];
    const topics = await Promise.all(names.map((name) => resolveTopic(cluster, name, limit.signal)));
    const partitionsToStart = topics.flatMap((info) => {
      const ofTopic = settings.assignments.filter(({ name }) => name === info.name);
      return ofTopic.flatMap((each) => select(info, each, ofTopic));
    });
    const partitions = partitionsToStart.map(({ partition }) => partition);
    const optionsWithDeadline = { ...options, signal: limit.signal };
    const created = partitionsToStart.filter(({ partition }) => isNew(partition.topic.name));
    const others = partitionsToStart.filter((each) => !created.includes(each));
    await setStarts(optionsWithDeadline, others);
    await setStartsOfNew(optionsWithDeadline, created);
    if (settings.untilEnd) for (const [partition, end] of await findReadEnds(options, partitions, limit.signal)) partition.endOffset = end;
    return { topics, partitions };
  } catch (error) {
    // Only the deadline counts as a timeout, not the closing of the consumer. UNSTABLE_OFFSET_COMMIT is passed on, so that the caller can
    // recognize it.
    const isTimeout = limit.signal.aborted && !signal.aborted && !isUnstableOffsetError(error);
    throw isTimeout ? timeoutError(cluster, settings, error) : error;
  } finally {
    limit.cancel();
  }
}

/** Whether the start offsets of partitions are not known yet, because an open transaction may commit new offsets for them (KIP-447). */
export function isUnstableOffsetError(error: unknown): boolean {
  return error instanceof ProtocolError && error.error === "UNSTABLE_OFFSET_COMMIT";
}

/** Sets the start of partitions that were added to a topic later: the group's committed offset, else their beginning. */
export async function setStartOfAddedPartitions(options: AssignmentOptions, partitions: readonly Partition[]): Promise<void> {
  const partitionsToStart = partitions.map((partition) => ({ partition, start: null }));
  await setStartsOfNew(options, partitionsToStart);
}

/**
 * Like {@link setStarts}, for partitions that are newer than the consumer. `offsetReset` counts as "earliest", so that their first records
 * are not missed.
 */
async function setStartsOfNew(options: AssignmentOptions, partitionsToStart: readonly PartitionStart[]): Promise<void> {
  await setStarts({ ...options, settings: { ...options.settings, offsetReset: "earliest" } }, partitionsToStart);
}

/** Returns the error if a topic that is being consumed was deleted, or deleted and created again; else null. */
export function deletedTopicError({ metadata }: Cluster, name: string, id: Uuid): ConsumeError | null {
  const error = metadata.topicError(name);
  if (error !== null) return new ConsumeError(error.error, name, null, `Cannot go on consuming "${name}": ${error.message}`, error);
  const info = metadata.topic(name);
  if (info === undefined || info.id === id) return null;
  const why = "it was deleted and created again; create a new consumer to read the new topic";
  return new ConsumeError("UNKNOWN_TOPIC_ID", name, null, `Cannot go on consuming "${name}": ${why}`);
}

/** Finds a watched topic.
 * @throws ConsumeError when it does not exist */
export async function resolveTopic(cluster: Cluster, name: string, signal: AbortSignal): Promise<TopicInfo> {
  try {
    return await cluster.metadata.resolve(name, signal);
  } catch (cause) {
    if (!(cause instanceof ProtocolError)) throw cause;
    throw new ConsumeError(cause.error, name, null, `Cannot consume "${name}": ${cause.message}`, cause);
  }
}

/** Returns the partitions that one entry of `assign` selects.
 * @param ofTopic all entries for the same topic. An entry without a partition selects the partitions that no other entry names */
function select(info: TopicInfo, { name, codecs, partition, start }: Assignment, ofTopic: readonly Assignment[]): PartitionStart[] {
  const isChosen = (each: number): boolean =>
    partition === null ? !ofTopic.some((other) => other.partition === each) : partition === each;
  const all = info.partitions.map((each) => each.partition).filter(isChosen);
  if (partition !== null && all.length === 0) {
    const why = `the topic has partitions 0 to ${info.partitions.length - 1}`;
    throw new ConsumeError("UNKNOWN_TOPIC_OR_PARTITION", name, partition, `Cannot consume ${name}-${partition}: ${why}`);
  }
  return all.map((each) => ({ partition: new Partition(info, each, codecs), start }));
}

/** Sets the start of each partition: the offset in `assign`, else the committed one of the group, else where `offsetReset` says. */
async function setStarts(
  { cluster, settings, commits, signal }: AssignmentOptions,
  partitionsToStart: readonly PartitionStart[],
): Promise<void> {
  const withoutStart = partitionsToStart.filter(({ start }) => start === null).map(({ partition }) => partition);
  if (commits !== null && withoutStart.length > 0) await loadCommitted(cluster, commits, withoutStart, signal);
  const fallback: SeekTarget = settings.offsetReset === "earliest" ? "beginning" : "end";
  const targets = partitionsToStart.map(({ partition, start }) => {
    const target = start ?? (partition.committed < 0 ? undefined : partition.committed);
    if (target === undefined && settings.offsetReset === "none") throw noStartError(partition, settings);
    return { partition, target: target ?? fallback };
  });
  // A target is "beginning", "end", a timestamp or an offset.
  for (const [partition, offset] of await resolveSeekTargets(cluster, targets, settings.isolation, signal)) partition.seek(offset);
}

/** Reads the committed offsets, and waits while an open transaction has pending offsets for these partitions.
 * @throws ProtocolError UNSTABLE_OFFSET_COMMIT if a transaction is still open when the signal aborts */
async function loadCommitted(cluster: Cluster, commits: Commits, partitions: readonly Partition[], signal: AbortSignal): Promise<void> {
  for (;;) {
    await commits.refreshCommitted(partitions, { signal });
    try {
      return commits.requireStable(partitions);
    } catch (unstable) {
      await delay(cluster.host.clock, UNSTABLE_OFFSET_RETRY_MS, signal).catch(() => {
        throw unstable;
      });
    }
  }
}

function noStartError({ label, topic, partition }: Partition, { group }: ConsumerSettings): ConsumeError {
  const why = group === null ? "no offset is given" : `group "${group}" has no committed offset`;
  const fix = "give an offset in assign, or set offsetReset to earliest or latest";
  return new ConsumeError("OFFSET_OUT_OF_RANGE", topic.name, partition, `Cannot consume ${label}: ${why} and offsetReset is none; ${fix}`);
}

function timeoutError(
  { metadata, requestTimeoutMs, connectionErrors }: Cluster,
  { assignments }: ConsumerSettings,
  cause: unknown,
): ConsumeError {
  const why = connectionErrors ?? messageOf(metadata.failure ?? cause);
  const names = assignments.map(({ name }) => name).join(", ");
  return new ConsumeError(
    "REQUEST_TIMED_OUT",
    names,
    null,
    `Cannot start to consume within ${requestTimeoutMs} ms (requestTimeoutMs): ${why}`,
    cause,
  );
}
