import { errorName, type pb, type ProtocolError, uuidFromBytes, uuidToText } from "@ottla/protocol";
import { ANY_BROKER_ATTEMPT_MS, type CallLimits, type Cluster } from "../../connection/cluster.ts";
import { OptionError } from "../../errors.ts";
import { rejectKafkajsOption } from "../../options.ts";
import { checkedName } from "../../topic/topic.ts";
import { countdown } from "../call-options.ts";
import { waitForBrokers } from "../propagation.ts";
import { requireSuccess } from "../results.ts";
import type { CreatedTopic, CreateOptions, NewTopic, TopicDescription } from "./api.ts";
import { withTopics } from "./resolve.ts";

const CREATE_DENIED: ReadonlySet<string> = new Set(["TOPIC_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED"]);

export async function createTopics(
  cluster: Cluster,
  topics: readonly NewTopic[],
  { validateOnly = false, ifNotExists = false }: CreateOptions,
  limits: CallLimits,
): Promise<CreatedTopic[]> {
  requireList(topics, "create", 'createTopics([{ name: "orders", partitions: 3 }])');
  if (!ifNotExists) warnIfMisplaced(cluster, topics, "ifNotExists");
  if (!validateOnly) warnIfMisplaced(cluster, topics, "validateOnly");
  const remaining = countdown(cluster, limits);
  let hasWarned = false;
  const onRetry = ({ error: code, message }: ProtocolError): void => {
    if (code !== "KAFKA_STORAGE_ERROR" || hasWarned) return;
    hasWarned = true;
    cluster.logger.warn({ code, error: message }, "a broker cannot create topics because of its disk; trying again");
  };
  const answer = await cluster.call(
    "createTopics",
    { case: "createTopics", value: { topics: topics.map(toNewTopic), validateOnly } },
    { ...limits, onRetry },
  );
  const present = answer.topics.filter(({ errorCode }) => errorCode === 0 || errorName(errorCode) === "TOPIC_ALREADY_EXISTS");
  if (!validateOnly)
    await waitForTopics(cluster, present, remaining(), (topic, { topicId }) => topic.errorCode === 0 && !isAnother(topic, topicId));
  const existed = ifNotExists ? await alreadyExisting(cluster, answer.topics, remaining()) : [];
  const existedSet = new Set(existed);
  const others = answer.topics.filter((topic) => !existedSet.has(topic));
  const created = requireSuccess("create", others, ({ name }) => `topic "${name}"`).map(
    ({ name, topicId, partitions, replicationFactor }) => ({
      name,
      // With `validateOnly` no topic is created, so it has no id.
      id: validateOnly && topicId.length === 0 ? "" : idOfCreated(cluster, name, topicId),
      partitions,
      replicationFactor,
      existed: false,
    }),
  );
  if (existed.length === 0) return created;
  const names = existed.map(({ name }) => name);
  const existing = await existingTopics(cluster, names, remaining());
  // Merge the two lists in the order of the response.
  const byName = new Map([...created, ...existing].map((topic) => [topic.name, topic]));
  return answer.topics.flatMap(({ name }) => byName.get(name) ?? []);
}

/** Not an error, because any object with a name can be passed as a topic. */
function warnIfMisplaced(cluster: Cluster, topics: readonly NewTopic[], option: keyof CreateOptions): void {
  if (topics.some((topic) => Reflect.get(Object(topic), option) === true))
    cluster.warnOnce(
      { option },
      `${option} is ignored as a property of a topic; pass it in the second argument: createTopic(topic, { ${option}: true })`,
    );
}

/** The outcomes of the topics that exist already. Brokers check the permission Create first, so without it only the metadata tells. */
async function alreadyExisting(cluster: Cluster, outcomes: readonly pb.TopicOutcome[], limits: CallLimits): Promise<pb.TopicOutcome[]> {
  const names = outcomes.filter(({ errorCode }) => CREATE_DENIED.has(errorName(errorCode))).map(({ name }) => name);
  const value = { names, topicIds: [], allTopics: false, allowAutoCreation: false };
  const described = names.length === 0 ? [] : (await cluster.call("metadata", { case: "metadata", value }, limits)).topics;
  const visible = new Set(described.filter(({ errorCode }) => errorCode === 0).map(({ name }) => name));
  return outcomes.filter(({ name, errorCode }) => errorName(errorCode) === "TOPIC_ALREADY_EXISTS" || visible.has(name));
}

/** Before version 7 of CreateTopics, only the metadata has the id. Empty if no broker has shown the topic yet. */
function idOfCreated(cluster: Cluster, name: string, reported: Uint8Array): string {
  const id = reported.length > 0 ? uuidFromBytes(reported) : cluster.topicIds.byName(name)?.id;
  return id === undefined ? "" : uuidToText(id);
}

/** Describes topics that the controllers reported as existing. Waits until the broker knows them too. */
async function existingTopics(cluster: Cluster, names: readonly string[], limits: CallLimits): Promise<CreatedTopic[]> {
  const wanted = names.map((topic) => ({ topic, partition: null }));
  // "describe" is the verb for error messages. With `partition: null` only the topic must exist.
  return await withTopics(cluster, "describe", wanted, limits, async (topics) =>
    [...topics.values()].map(({ name, id, partitions }) => ({
      name,
      id: uuidToText(id),
      partitions: partitions.length,
      replicationFactor: partitions[0]?.replicas.length ?? 0,
      existed: true,
    })),
  );
}

export async function deleteTopics(
  cluster: Cluster,
  topics: readonly (string | Pick<TopicDescription, "name" | "id">)[],
  limits: CallLimits,
): Promise<void> {
  requireList(topics, "delete", 'deleteTopics(["orders"])');
  const remaining = countdown(cluster, limits);
  const names = topics.flatMap((topic) => (hasId(topic) ? [] : checkedName(topic)));
  const described = topics.filter(hasId).map(({ name, id }) => ({ topic: name, partition: null, ifTopicId: id }));
  // The controllers get the ids, so that they cannot delete a topic that is created again after this check.
  const found = await withTopics(cluster, "delete", described, limits, (resolved) => Promise.resolve([...resolved.values()]));
  const value = { names, topicIds: found.map(({ idBytes }) => idBytes) };
  const answer = await cluster.call("deleteTopics", { case: "deleteTopics", value }, limits);
  const deleted = answer.topics.filter(({ errorCode }) => errorCode === 0);
  await waitForTopics(cluster, deleted, remaining(), (topic, { topicId }) => topic.errorCode !== 0 || isAnother(topic, topicId));
  const nameOf = ({ name, topicId }: pb.TopicOutcome): string =>
    name || (found.find(({ idBytes }) => Buffer.compare(idBytes, topicId) === 0)?.name ?? "");
  requireSuccess("delete", answer.topics, (outcome) => `topic "${nameOf(outcome)}"`);
}

function hasId(topic: unknown): topic is Pick<TopicDescription, "name" | "id"> {
  return typeof topic === "object" && topic !== null && "id" in topic && typeof topic.id === "string";
}

export async function createPartitions(
  cluster: Cluster,
  name: string,
  total: number,
  {
    assignments = [],
    validateOnly = false,
    force = false,
    ifTopicId,
  }: { assignments?: readonly (readonly number[])[]; validateOnly?: boolean; force?: boolean; ifTopicId?: string },
  limits: CallLimits,
): Promise<void> {
  const remaining = countdown(cluster, limits);
  if (ifTopicId !== undefined)
    await withTopics(cluster, "add partitions to", [{ topic: name, partition: null, ifTopicId }], limits, () => Promise.resolve());
  const value = {
    topics: [{ name: checkedName(name), total, force, assignments: assignments.map((nodes) => ({ nodes: [...nodes] })) }],
    validateOnly,
  };
  const answer = await cluster.call("createPartitions", { case: "createPartitions", value }, limits);
  requireSuccess("add partitions to", answer.topics, (outcome) => `topic "${outcome.name}"`);
  if (!validateOnly) await waitForTopics(cluster, answer.topics, remaining(), (topic) => topic.partitions.length >= total);
}

/** Waits until the metadata of every broker shows the changes of these topics. */
async function waitForTopics(
  cluster: Cluster,
  changed: readonly pb.TopicOutcome[],
  limits: CallLimits,
  isShown: (topic: pb.TopicMetadata, change: pb.TopicOutcome) => boolean,
): Promise<void> {
  const changes = new Map(changed.map((change) => [change.name, change]));
  if (changes.size === 0) return;
  const value = { names: [...changes.keys()], topicIds: [], allTopics: false, allowAutoCreation: false };
  await waitForBrokers(cluster, limits, async (atBroker) => {
    const { topics } = await cluster.call("metadata", { case: "metadata", value }, atBroker);
    return topics.every((topic) => {
      const change = changes.get(topic.name);
      return change === undefined || errorName(topic.errorCode) === "TOPIC_AUTHORIZATION_FAILED" || isShown(topic, change);
    });
  });
}

/** Whether the metadata is of another topic with the same name.
 * @param id empty if it is unknown */
function isAnother({ topicId }: pb.TopicMetadata, id: Uint8Array): boolean {
  return id.length > 0 && Buffer.compare(topicId, id) !== 0;
}

/** @param names null: all topics */
export async function describeTopics(cluster: Cluster, names: readonly string[] | null, limits: CallLimits): Promise<TopicDescription[]> {
  const value: pb.MetadataCall = {
    names: (names ?? []).map(checkedName),
    topicIds: [],
    allTopics: names === null,
    allowAutoCreation: false,
  };
  const answer = await cluster.call("metadata", { case: "metadata", value }, { ...limits, attemptMs: ANY_BROKER_ATTEMPT_MS });
  const topics = requireSuccess(
    "describe",
    names === null ? answer.topics.filter(({ name }) => !cluster.traits.internalTopics.has(name)) : answer.topics,
    ({ name }) => `topic "${name}"`,
    ({ name }) => name,
  );
  return topics.map(({ name, topicId, partitions }) => ({
    name,
    id: uuidToText(uuidFromBytes(topicId)),
    partitions: partitions
      .map(({ partition, leader, leaderEpoch, replicas, isr, offline, elr, adding, removing, minInSync }) => ({
        partition,
        leader,
        leaderEpoch,
        replicas,
        inSyncReplicas: isr,
        offlineReplicas: offline,
        eligibleReplicas: elr,
        adding,
        removing,
        minInSync,
      }))
      .toSorted((one, other) => one.partition - other.partition),
  }));
}

/** kafkajs takes an object with the list in it. */
function requireList(topics: unknown, verb: string, example: string): void {
  if (typeof topics === "object" && topics !== null && "topics" in topics)
    throw new OptionError("topics", `Cannot ${verb} topics: give them as a list, as in ${example}`);
}

/** As in Kafka's CreateTopics, -1 means that the cluster's default or the explicit assignments decide. */
function toNewTopic(topic: NewTopic): pb.NewTopic {
  const { name, partitions = -1, replicationFactor = -1, assignments = [], configs = {} } = topic;
  // Other properties are ignored, so that any object with a name can be passed.
  for (const option of Object.keys(topic)) if (option !== "topic" || name === undefined) rejectKafkajsOption("the topic", option);
  return {
    name: checkedName(name),
    partitions: assignments.length > 0 ? -1 : partitions,
    replicationFactor: assignments.length > 0 ? -1 : replicationFactor,
    assignments: assignments.map((nodes) => ({ nodes: [...nodes] })),
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  };
}
