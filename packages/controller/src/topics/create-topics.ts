import { DiskSpace, isActive } from "@ottla/metadata";
import { DEAD_LETTER_TOPIC_CONFIGS, DEAD_LETTER_TOPIC_PREFIX, mirrorSettings, pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { metadataLimits, checkTopicConfig, checkTopicName, mergeTopicSettings } from "@ottla/settings";
import { checkCleanupPolicy } from "../configs/cleanup-policy.ts";
import { checkTiering } from "../configs/tiering.ts";
import { LIVE_BROKERS, RetryLaterError, type Context } from "../commands/context.ts";
import { failedOutcome } from "../commands/outcome.ts";
import { unusedLeaderEpoch } from "../cluster/clock-counters.ts";
import { idOfMirror } from "./mirrors.ts";
import { checkAssignment, newPartition, placeReplicas } from "./placement.ts";

/** How many partitions one command may create, as in Kafka. */
export const MAX_PARTITIONS_PER_COMMAND = 10_000;
/** A voter (a member of the controller quorum) counts as running if the leader has heard from it within this time, which is longer than the
 * heartbeat interval. */
const MAX_VOTER_SILENCE_MS = 1000;

/** Creates topics. Brokers that are down are assigned replicas too, and catch up when they return.
 * @throws RetryLaterError to have the command retried later, while brokers that a topic needs are still starting */
export function createTopics(context: Context, call: pb.CreateTopicsCall): pb.CreateTopicsAnswer {
  const budget = { partitions: MAX_PARTITIONS_PER_COMMAND };
  const plans = call.topics.map((topic) => planOrRefuse(context, topic, budget));
  const nameCounts = new Map<string, number>();
  for (const { name } of call.topics) nameCounts.set(name, (nameCounts.get(name) ?? 0) + 1);
  const topics = plans.map((plan): pb.CreatedTopic => {
    if ("errorCode" in plan) return plan;
    try {
      if (nameCounts.get(plan.topic.name) !== 1)
        throw new ProtocolError("INVALID_REQUEST", `Cannot create topic "${plan.topic.name}": the request names it twice`);
      return create(context, plan, call.validateOnly);
    } catch (error) {
      return refused(plan.topic, error);
    }
  });
  return { topics };
}

/** A requested topic with its partition count and replication factor resolved. */
interface Plan {
  readonly topic: pb.NewTopic;
  readonly partitions: number;
  readonly factor: number;
}

function planOrRefuse(context: Context, topic: pb.NewTopic, budget: { partitions: number }): Plan | pb.CreatedTopic {
  try {
    const plan = planOf(context, topic);
    budget.partitions -= plan.partitions;
    if (budget.partitions < 0)
      throw new ProtocolError(
        "POLICY_VIOLATION",
        `Cannot create topic "${topic.name}": one request may create at most ${MAX_PARTITIONS_PER_COMMAND} partitions, and this topic brings the total to ${MAX_PARTITIONS_PER_COMMAND - budget.partitions}; split the request`,
      );
    return plan;
  } catch (error) {
    return refused(topic, error);
  }
}

function planOf(context: Context, topic: pb.NewTopic): Plan {
  const { state } = context.entry;
  checkTopicName(topic.name);
  // Scripts look for Kafka's sentence.
  if (state.topics.byName(topic.name)) throw new ProtocolError("TOPIC_ALREADY_EXISTS", `Topic '${topic.name}' already exists.`);
  const own = new Map<string, string>();
  for (const { name, value } of topic.configs) {
    if (value === undefined) continue;
    checkTopicConfig(name, value);
    own.set(name, value);
  }
  checkCleanupPolicy(state, own);
  checkTiering(context, `topic "${topic.name}"`, new Map(), mergeTopicSettings(state.brokerDefaults, own));
  if (topic.assignments.length > 0) {
    if (topic.partitions !== -1 || topic.replicationFactor !== -1)
      throw new ProtocolError(
        "INVALID_REQUEST",
        `Cannot create topic "${topic.name}": it has an explicit assignment, so partitions and replication factor must be -1, not ${topic.partitions} and ${topic.replicationFactor}`,
      );
    return { topic, partitions: topic.assignments.length, factor: topic.assignments[0]?.nodes.length ?? 0 };
  }
  const partitions = topic.partitions === -1 ? context.config.numPartitions : topic.partitions;
  if (partitions < 1)
    throw new ProtocolError(
      "INVALID_PARTITIONS",
      `Cannot create topic "${topic.name}" with ${partitions} partitions: specify at least 1, or -1 for the default of ${context.config.numPartitions}`,
    );
  return { topic, partitions, factor: replicationFactor(context, topic) };
}

/**
 * Returns the replication factor of a new topic. If neither the request nor the configuration gives one (-1), it is 3, or the size of a
 * smaller cluster.
 * @throws RetryLaterError while too few brokers are live and more are starting; ProtocolError INVALID_REPLICATION_FACTOR
 */
function replicationFactor(context: Context, { name, replicationFactor }: pb.NewTopic): number {
  const { brokers } = context.entry.state;
  const requested = replicationFactor === -1 ? context.config.defaultReplicationFactor : replicationFactor;
  if (requested !== -1 && requested < 1)
    throw new ProtocolError(
      "INVALID_REPLICATION_FACTOR",
      `Cannot create topic "${name}" with replication factor ${requested}: specify at least 1, or -1 for the default`,
    );
  // The size of the cluster is at least the number of voters, because at startup not all nodes have registered as brokers yet.
  const factor = requested === -1 ? Math.min(3, Math.max(brokers.size, context.voterCount)) : requested;
  // A draining broker is having its replicas moved away, and gets no new ones.
  const eligible = brokers.notDraining();
  const live = eligible.filter(isActive).length;
  if (live >= factor) return factor;
  const unregistered = countUnregisteredVoters(context);
  // Two kinds of node may soon be live brokers: a running voter that has not registered, and a fenced broker that is connected and not
  // shutting down.
  const moreBrokersExpected =
    unregistered > 0 || eligible.some((broker) => broker.fenced && !broker.shuttingDown && context.isConnected(broker.nodeId));
  // Wait for those nodes, provided that the cluster would then have enough brokers. The error has the command retried when another broker
  // becomes live. `mayWait` turns false once the command has waited long enough.
  if (context.mayWait && moreBrokersExpected && factor <= eligible.length + unregistered) throw new RetryLaterError(LIVE_BROKERS);
  // Brokers that are down may get replicas too, as long as one broker is live to lead.
  if (live > 0 && factor <= eligible.length) return factor;
  const draining = brokers.size - eligible.length;
  const drainingText = draining === 0 ? "" : `, ${draining} being drained`;
  throw new ProtocolError(
    "INVALID_REPLICATION_FACTOR",
    `Cannot create topic "${name}" with ${factor} ${factor === 1 ? "replica" : "replicas"}: ${live} of ${brokers.size} registered brokers ${live === 1 ? "is" : "are"} live${drainingText}; start more brokers or ask for a replication factor of at most ${Math.max(1, eligible.length)}`,
  );
}

/**
 * Counts the running voters that have never registered as brokers. Each is either about to register, or is a controller without a broker.
 */
function countUnregisteredVoters({ entry, quorum }: Context): number {
  return quorum
    .members()
    .filter(
      ({ nodeId, voter, silentMs }) =>
        voter && silentMs >= 0 && silentMs < MAX_VOTER_SILENCE_MS && entry.state.brokers.get(nodeId) === undefined,
    ).length;
}

function create({ entry, config, disks }: Context, { topic, partitions, factor }: Plan, validateOnly: boolean): pb.CreatedTopic {
  const { state } = entry;
  const collision = state.topics.byMetricName(topic.name);
  if (collision)
    throw new ProtocolError(
      "INVALID_TOPIC_EXCEPTION",
      `Cannot create topic "${topic.name}": topic "${collision.name}" exists, and names that differ only in '.' and '_' would share their metrics; choose another name`,
    );
  const limit = metadataLimits(config).partitions;
  if (state.topics.partitionCount + partitions > limit)
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Cannot create topic "${topic.name}" with ${partitions} partitions: the cluster has ${state.topics.partitionCount}, and the limit is ${limit}; delete unused topics with "ottla topic delete", or give the controllers more memory`,
    );
  topic.assignments.forEach(({ nodes }, partition) => checkAssignment(state, partition, nodes, factor));
  const replicas =
    topic.assignments.length > 0
      ? topic.assignments.map(({ nodes }) => nodes)
      : placeReplicas(state, new DiskSpace(disks.byBroker), partitions, factor);
  const sourceId = idOfMirror(state, topic);
  const topicId = sourceId ?? entry.random.uuid();
  // Clients and stream programs may know epochs of this id, from the source or from an earlier copy.
  const leaderEpoch = sourceId === null ? 0 : unusedLeaderEpoch(0, entry.decidedAtMs);
  const created = { name: topic.name, topicId, errorCode: 0, errorMessage: "", partitions, replicationFactor: factor };
  if (validateOnly) return { ...created, topicId: new Uint8Array(0) };
  entry.write({ case: "topic", value: { topicId, name: topic.name } });
  const placedBy = topic.assignments.length > 0 ? pb.PlacedBy.OPERATOR : pb.PlacedBy.CONTROLLER;
  replicas.forEach((nodes, partition) =>
    entry.write({ case: "partition", value: { ...newPartition(state, topicId, partition, nodes), leaderEpoch, placedBy } }),
  );
  const resource = uuidFromBytes(topicId);
  const ofMirror = sourceId === null ? [] : [{ name: mirrorSettings.firstEpoch, value: String(leaderEpoch) }];
  // A mirror has the settings of its source.
  const implied = sourceId === null ? impliedConfigs(topic) : [];
  for (const { name, value } of [...topic.configs, ...implied, ...ofMirror]) {
    if (value !== undefined)
      entry.write({ case: "config", value: { resourceType: pb.ResourceType.RESOURCE_TOPIC, resource, name, value } });
  }
  return created;
}

/** A default dead-letter topic keeps its records whoever creates it: a worker, an administrator, or a reader through auto-creation. */
function impliedConfigs({ name: topicName, configs }: pb.NewTopic): pb.ConfigEntry[] {
  if (!topicName.startsWith(DEAD_LETTER_TOPIC_PREFIX)) return [];
  const given = new Set(configs.flatMap(({ name, value }) => (value === undefined ? [] : name)));
  return Object.entries(DEAD_LETTER_TOPIC_CONFIGS).flatMap(([name, value]) => (given.has(name) ? [] : { name, value }));
}

function refused(topic: pb.NewTopic, error: unknown): pb.CreatedTopic {
  return { name: topic.name, topicId: new Uint8Array(0), partitions: 0, replicationFactor: 0, ...failedOutcome(error) };
}
