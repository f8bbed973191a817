import { ProtocolError, type Uuid, uuidFromBytes, uuidToBytes, uuidToText } from "@ottla/protocol";
import { createChildSignal, patienceLeftMs, withLastError } from "@ottla/runtime";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import type { Failure } from "../../errors.ts";
import type { TopicPartition } from "../../records.ts";
import { checkedName } from "../../topic/topic.ts";
import { throwFailures } from "../results.ts";

/** A call ends after the first round that has an unknown topic, so names that do not exist cost little, however many there are. */
const TOPICS_PER_ROUND = 10_000;

/** Resolves the names of topics, and keeps their metadata up to date while `use` runs.
 * @param action the verb for error messages, such as "delete records of"
 * @param wanted the partitions that must exist; with `partition: null` only the topic must. With `ifTopicId` it must have that id.
 * @throws AdminError naming each topic or partition that does not exist */
export async function withTopics<T>(
  cluster: Cluster,
  action: string,
  wanted: readonly { topic: string; partition: number | null; ifTopicId?: string }[],
  limits: CallLimits,
  use: (topics: ReadonlyMap<string, TopicInfo>) => Promise<T>,
): Promise<T> {
  const names = [...new Set(wanted.map(({ topic }) => checkedName(topic)))];
  const unwatchers: (() => void)[] = [];
  const { timeoutMs = cluster.requestTimeoutMs, silenceMs = timeoutMs } = limits;
  const { clock } = cluster.host;
  const startedMs = clock.monotonicMs();
  using child = createChildSignal(limits.signal);
  const { signal } = child;
  const limit = new AbortController();
  const onTimer = (): void => {
    const waitedMs = clock.monotonicMs() - startedMs;
    const leftMs = Math.min(timeoutMs - waitedMs, patienceLeftMs(cluster.progress, silenceMs, waitedMs));
    if (leftMs >= 1) return void (timer = clock.after(leftMs, onTimer));
    limit.abort(new ProtocolError("REQUEST_TIMED_OUT", `no broker returned its metadata within ${Math.min(timeoutMs, silenceMs)} ms`));
  };
  let timer = clock.after(Math.min(timeoutMs, silenceMs), onTimer);
  const timeoutOrAbort = signal === undefined ? limit.signal : AbortSignal.any([limit.signal, signal]);
  try {
    const topics = new Map<string, TopicInfo>();
    for (let at = 0; at < names.length; at += TOPICS_PER_ROUND) {
      const round = names.slice(at, at + TOPICS_PER_ROUND);
      for (const name of round) unwatchers.push(cluster.metadata.watch(name));
      for (const [name, topic] of await resolveAll(cluster, action, round, timeoutOrAbort)) topics.set(name, topic);
    }
    throwFailures(action, replacedTopics(wanted, topics));
    const missing = wanted.flatMap(({ topic, partition }) => {
      const count = topics.get(topic)?.partitions.length ?? 0;
      return partition === null || (Number.isInteger(partition) && partition >= 0 && partition < count)
        ? []
        : [
            {
              item: `${topic}-${partition}`,
              error: "UNKNOWN_TOPIC_OR_PARTITION" as const,
              message: `the topic has partitions 0 to ${count - 1}`,
            },
          ];
    });
    throwFailures(action, missing);
    return await use(topics);
  } finally {
    timer.cancel();
    for (const unwatch of unwatchers) unwatch();
  }
}

function replacedTopics(wanted: readonly { topic: string; ifTopicId?: string }[], topics: ReadonlyMap<string, TopicInfo>): Failure[] {
  const replaced = wanted.filter(
    ({ topic, ifTopicId }) => ifTopicId !== undefined && ifTopicId !== uuidToText(resolvedTopic(topics, topic).id),
  );
  return Array.from(new Set(replaced.map(({ topic }) => topic)), (topic) => ({
    item: `topic "${topic}"`,
    error: "UNKNOWN_TOPIC_OR_PARTITION",
    message: "it was deleted, and another topic with its name was created",
  }));
}

/** Waits once for all topics, because a wait for each takes kilobytes. */
async function resolveAll(
  { metadata }: Cluster,
  action: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, TopicInfo>> {
  const topics = new Map<string, TopicInfo>();
  const failures = new Map<string, Failure>();
  const pending = (): string[] => names.filter((name) => !topics.has(name) && !failures.has(name));
  const fail = (name: string, { error, details }: ProtocolError, message: string): void =>
    void failures.set(name, { item: `topic "${name}"`, error, message, ...(details && { details }) });
  const settle = (): true | undefined => {
    for (const name of pending()) {
      const [error, topic] = [metadata.topicError(name), metadata.topic(name)];
      if (error !== null) fail(name, error, error.message);
      else if (topic !== undefined) topics.set(name, topic);
    }
    return pending().length === 0 || undefined;
  };
  try {
    await metadata.refreshUntil(settle, signal);
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    for (const name of pending()) fail(name, error, withLastError(error.message, metadata.lastError(name)));
  }
  throwFailures(
    action,
    names.flatMap((name) => failures.get(name) ?? []),
  );
  return topics;
}

/** Looks up a topic in the map that {@link withTopics} passes to `use`. */
export function resolvedTopic(topics: ReadonlyMap<string, TopicInfo>, name: string): TopicInfo {
  const info = topics.get(name);
  if (info === undefined) throw new Error(`Invariant broken: topic "${name}" is not among the ${topics.size} that were resolved`);
  return info;
}

/** Finds the names of topics. Deleted topics are not in the result. */
export async function topicNames(cluster: Cluster, ids: readonly Uuid[], limits: CallLimits): Promise<Map<Uuid, string>> {
  const distinct = [...new Set(ids)];
  if (distinct.length === 0) return new Map();
  const value = { names: [], topicIds: distinct.map(uuidToBytes), allTopics: false, allowAutoCreation: false };
  const { topics } = await cluster.call("metadata", { case: "metadata", value }, limits);
  return new Map(topics.filter(({ errorCode }) => errorCode === 0).map(({ topicId, name }) => [uuidFromBytes(topicId), name]));
}

/** Sorts partitions by the names of their topics, then by their numbers. */
export function byTopicAndPartition(one: TopicPartition, other: TopicPartition): number {
  if (one.topic === other.topic) return one.partition - other.partition;
  return one.topic < other.topic ? -1 : 1;
}
