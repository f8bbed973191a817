// `ottla mirror back`, "the way back": copies the records that the target lacks. It uses an ordinary transactional producer, so the target
// may be any Kafka. In this folder, the source is the cluster that the mirror wrote to, and the target is the original cluster.
import { ProtocolError } from "@ottla/protocol";
import { messageOf } from "@ottla/runtime";
import { MirrorError } from "../errors.ts";
import type { GroupStatus } from "../groups.ts";
import { NO_TOPICS, type Route } from "../route.ts";
import { offsetIn, partitionsOf, TIMESTAMP_LIMITS, type Topic } from "../side.ts";
import { isMirror, syncedMs } from "../topics/pairs.ts";
import { copySettings, differingSettings, isSameValue, leftOutText, type Setting } from "../topics/settings.ts";
import { copyTopic } from "./copy-topic.ts";
import { translateGroups } from "./groups.ts";
import { MAP_TOPIC, OffsetMap, topicKey } from "./offset-map.ts";
import { PartitionBack } from "./partition.ts";
import type { BackOptions } from "./writer.ts";

/** Enough replicas to lose a broker and still write. Managed services reject more. */
const SAFE_REPLICAS = 3;

export interface TopicBack {
  readonly topic: string;
  readonly copiedRecords: number;
  /** The number of uncopied offsets, which were written during the run or wait for an open transaction. Null if there is a problem. */
  readonly lag: number | null;
  readonly problem: string | null;
}

type Found = Topic | ProtocolError | undefined;
type Listeners = Pick<BackOptions, "onNotice" | "onRecords">;
type Result = { topics: TopicBack[]; groups: GroupStatus[] };

/**
 * Copies the records that are committed by now, and then the offsets of groups. A call continues where the previous call has ended, even if
 * that process was killed.
 */
export async function copyBack(route: Route, listeners: Listeners): Promise<Result> {
  try {
    return await copyAll(route, listeners);
  } catch (cause) {
    if (!(cause instanceof ProtocolError) || cause.error !== "PRODUCER_FENCED") throw cause;
    throw new MirrorError(
      "INCOMPLETE",
      "Another `ottla mirror back` has taken over the target, which allows one at a time: run this again when it has ended",
      { cause },
    );
  }
}

async function copyAll(route: Route, listeners: Listeners): Promise<Result> {
  const { source, target } = route;
  const sources = await source.topics((name) => route.includes(name) && name !== MAP_TOPIC);
  if (sources.size === 0) throw new MirrorError("NO_TOPICS", NO_TOPICS);
  const problems = new Map<string, string>();
  /** Runs a step for each topic that has had no problem so far. If the step fails for one topic, the other topics continue. */
  const forEachTopic = async (step: (topic: Topic) => Promise<void>): Promise<void> => {
    for (const [name, topic] of sources)
      try {
        if (!problems.has(name)) await step(required(topic));
      } catch (error) {
        source.limits.signal.throwIfAborted();
        problems.set(name, problemOf(error));
      }
  };

  const before = await target.topics((name) => sources.has(name));
  for (const [name, topic] of before) requireDirection(sources.get(name), topic);
  await forEachTopic((topic) => create(route, topic, before.get(topic.name)));
  const targets = await target.topics((name) => sources.has(name));
  await using producer = target.ottla.producer({ transactionalId: MAP_TOPIC });
  const options = { ...listeners, route, producer, map: await OffsetMap.open(target, producer) };
  const byTopic = new Map<string, PartitionBack[]>();
  await forEachTopic(async (topic) => {
    const copy = required(targets.get(topic.name));
    byTopic.set(
      topic.name,
      topic.partitions.map(({ partition }) => new PartitionBack(topic, copy, partition, source)),
    );
    await prepareSettings(options, topic, copy);
  });

  const partitions = new Map([...byTopic.values()].flat().map((back) => [back.key, back]));
  for await (const [key, { runs: _, ...checkpoint }] of options.map.entries()) partitions.get(key)?.moveTo(checkpoint);
  await forEachTopic(({ name }) => copyTopic(options, byTopic.get(name) ?? []));
  await producer.transaction(async (transaction) => {
    const copied = [...sources.keys()].filter((name) => !problems.has(name));
    const keys = copied.map((name) => topicKey(source.clusterId, required(sources.get(name)), required(targets.get(name))));
    await Promise.all(keys.map((key) => options.map.addTopic(transaction, key)));
  });
  const groups = await translateGroups(route, [...partitions.values()], options.map, new Set(problems.keys()));

  const sum = (topic: string, count: (back: PartitionBack) => number): number =>
    (byTopic.get(topic) ?? []).reduce((total, back) => total + count(back), 0);
  const lags = new Map<string, number>();
  await forEachTopic(async (topic) => {
    const ends = await source.offsets(partitionsOf(topic), "end");
    lags.set(
      topic.name,
      sum(topic.name, ({ partition, checkpoint }) => Math.max(0, offsetIn(ends, { topic, partition }) - checkpoint.sourceOffset)),
    );
  });
  const topics = Array.from(sources.keys(), (topic) => ({
    topic,
    copiedRecords: sum(topic, (back) => back.copiedRecords),
    lag: lags.get(topic) ?? null,
    problem: problems.get(topic) ?? null,
  }));
  return { topics, groups };
}

function problemOf(error: unknown): string {
  for (let cause = error; cause instanceof Error; cause = cause.cause)
    if (cause instanceof ProtocolError && cause.error === "INVALID_TIMESTAMP")
      return `${messageOf(error)}; records keep their timestamps, so raise the topic's message.timestamp.*.max.ms in the target until the last run`;
  return messageOf(error);
}

function required(topic: Found): Topic {
  if (topic === undefined || topic instanceof ProtocolError)
    throw topic ?? new MirrorError("INCOMPLETE", "the target does not list it yet; run this again");
  return topic;
}

function requireDirection(source: Found, target: Topic | ProtocolError): void {
  if (source === undefined || source instanceof ProtocolError || target instanceof ProtocolError) return;
  if (source.id === target.id && (isMirror(target) || syncedMs(target) > syncedMs(source)))
    throw new MirrorError("WRONG_CLUSTER", `Topic "${target.name}" was mirrored from --from to --to: swap them for the way back`);
}

async function create({ target }: Route, { name, partitions }: Topic, present: Found): Promise<void> {
  const { admin, cluster, limits } = target;
  if (present === undefined) {
    const topic = { name, partitions: partitions.length };
    // Kafka's default is a single replica, which would make the only copy of the records depend on one disk.
    const { replicationFactor: byDefault } = await admin.createTopic(topic, { ...limits, validateOnly: true });
    const replicationFactor = Math.min(partitions[0]?.replicas.length ?? 1, cluster.metadata.brokers.size, SAFE_REPLICAS);
    await admin.createTopic(replicationFactor > Math.max(byDefault, 1) ? { ...topic, replicationFactor } : topic, limits);
  } else if (required(present).partitions.length < partitions.length)
    await admin.createPartitions(name, partitions.length, { ...limits, force: true });
}

/**
 * Copies the topic's settings only if the target's topic has never had records. Otherwise a shorter retention could delete records that
 * only the target has.
 */
async function prepareSettings({ route: { target }, onNotice }: BackOptions, topic: Topic, copy: Topic): Promise<void> {
  const ends = await target.offsets(partitionsOf(copy), "end");
  const isNew = partitionsOf(copy).every((each) => offsetIn(ends, each) === 0);
  const settings = differingSettings(topic, copy)
    .filter(({ name, value }) => isNew || !isSameValue(value, copy.settings.get(name)))
    .map((each) => (isNew ? withoutStricterLimit(each, copy) : { ...each, whyLeftOut: "the target's topic keeps its settings" }));
  const leftOut = await copySettings(target, topic.name, settings);
  for (const setting of leftOut) onNotice(leftOutText(topic.name, setting));
  for (const setting of settings)
    if (replacesOwn(setting, copy) && !leftOut.some(({ name }) => name === setting.name)) onNotice(replacedText(setting, copy));
  if ((isNew ? topic : copy).settings.get("message.timestamp.type") === "LogAppendTime")
    onNotice(`Topic "${topic.name}" has message.timestamp.type=LogAppendTime, so the target gives its records new timestamps`);
}

function replacesOwn({ name, value }: Setting, { explicit, settings }: Topic): boolean {
  const isOwn = explicit.includes(name) || (isTimestampLimit(name) && explicit.includes(TIMESTAMP_LIMITS.both));
  return isOwn && !isSameValue(value, settings.get(name));
}

function replacedText({ name, value }: Setting, copy: Topic): string {
  const advice = isTimestampLimit(name) ? "; it could reject copied records, so set it again after the last run" : "";
  return `Topic "${copy.name}" is empty in the target, where ${name}=${copy.settings.get(name)} is replaced by the source's ${value}${advice}`;
}

function isTimestampLimit(name: string): boolean {
  return Object.values<string>(TIMESTAMP_LIMITS).includes(name);
}

/**
 * Leaves out a timestamp limit that is stricter than the target's. The limit is measured from the time of the write, and copied records
 * keep their timestamps. So the target could reject records that the source once accepted, in this run or a later one.
 */
function withoutStricterLimit(setting: Setting, copy: Topic): Setting {
  const { name, value } = setting;
  return isTimestampLimit(name) && Number(value) < Number(copy.settings.get(name))
    ? { ...setting, whyLeftOut: "it could reject copied records; set it in the target after the last run" }
    : setting;
}
