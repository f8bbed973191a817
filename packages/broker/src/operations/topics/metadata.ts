import { minInSync, type Topic, requiredRights } from "@ottla/metadata";
import {
  errorName,
  type pb,
  ProtocolError,
  SENT_BACK_PREFIX,
  type Uuid,
  uuidFromBytes,
  uuidToBytes,
  uuidToText,
  errorFields,
} from "@ottla/protocol";
import { checkTopicName, isInternalTopic } from "@ottla/settings";
import { isCompacted } from "../../partition/cleanup/compaction.ts";
import { effectiveSettings } from "../../partition/settings.ts";
import { mayList, authorizationError, topicAuthorizer } from "../../access/checks.ts";
import { endpointsOf } from "../cluster/addresses.ts";
import type { BrokerComponents, Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { knownLeader } from "../find-partition.ts";
import { withoutStackTracesIfMany, mapInTurns } from "../../bulk.ts";
import { createTopics } from "./topics.ts";

/**
 * Limit on the missing topics that one request auto-creates. Creating a hundred thousand would keep the controllers from serving any other
 * request.
 */
const CREATED_MAX = 1000;
const NO_ID = new Uint8Array(0);

export interface MetadataRequest extends pb.MetadataCall {
  /** Resolves when the response can be sent; null if it can be now. For protocols whose responses wait for those of earlier requests. */
  readonly whenSendable?: () => Promise<void> | null;
  /** Leaves the topics of sent-back dead letters out of all topics. Kafka's clients match their patterns against that list. */
  readonly hidesSentBack?: boolean;
}

/** Describes topics. Named topics that do not exist are auto-created first, if the request and the configuration allow it. */
export async function metadata(
  components: Components<
    "access" | "clock" | "codecs" | "config" | "controllerLink" | "directory" | "image" | "lostBrokers" | "nodeId" | "partitions"
  >,
  context: RequestContext,
  call: MetadataRequest,
): Promise<pb.MetadataAnswer> {
  const { image, config } = components;
  // A topic that is named repeatedly is described only once: a small request must not cause a response of gigabytes.
  const asked = [...new Set(call.names)];
  const denied = await authorizationErrors(components, context, asked);
  const names = asked.filter((name) => !denied.has(name));
  const authorizationErrorById = topicAuthorizer(components, context, requiredRights.metadata);
  const topicIds = [...new Set(call.topicIds.map(uuidFromBytes))];
  const missing = names.filter((name) => image.topicByName(name) === undefined);
  const creationErrors =
    call.allowAutoCreation && config.autoCreateTopicsEnable && missing.length > 0
      ? await withoutStackTracesIfMany(missing.length, () => autoCreate(components, context, missing))
      : new Map<string, ProtocolError>();
  const unknown = (name: string): boolean => !creationErrors.has(name) && image.topicByName(name) === undefined;
  // An unknown topic may have been created through another broker just now, so this broker first applies everything that the controllers
  // have committed. `current` tells the client that this has succeeded, so that a topic which is still unknown really does not exist.
  // The topics of sent-back dead letters are exempt: consumers ask for them every few seconds, and can wait for the next answer.
  const current =
    missing.some((name) => unknown(name) && !name.startsWith(SENT_BACK_PREFIX)) && (await components.controllerLink.waitUntilCaughtUp());
  // The leaders are read as late as possible. A response that waited behind a fetch could otherwise overwrite, in a client without leader
  // epochs, the newer leaders that another broker has told it meanwhile.
  const sendable = call.whenSendable?.() ?? null;
  if (sendable !== null) await sendable;
  // If a leader has just died, wait briefly for its successor instead of returning the dead one.
  await components.lostBrokers.waitForNewLeaders(() => leadersOf(components, call, names, topicIds));
  const topics = call.allTopics
    ? [...image.topics()]
        .filter(({ name }) => call.hidesSentBack !== true || !name.startsWith(SENT_BACK_PREFIX))
        .filter(({ name }) => mayList(components, context, requiredRights.metadata, "topic", name))
        .map((topic) => describe(components, topic))
    : [
        ...(await mapInTurns(components.clock, asked, (name) =>
          describeByName(components, name, denied.get(name) ?? null, creationErrors),
        )),
        ...(await mapInTurns(components.clock, topicIds, (id) => describeById(components, id, authorizationErrorById?.(id) ?? null))),
      ];
  return {
    clusterId: image.clusterId ?? "",
    brokers: endpointsOf(components, context, image.brokers.keys()),
    controllerId: image.controllerId,
    topics,
    current,
  };
}

/** The authorization errors, by topic name, for the topics that the client may not describe. */
async function authorizationErrors(
  components: Components<"access" | "clock" | "image">,
  context: RequestContext,
  names: readonly string[],
): Promise<Map<string, ProtocolError>> {
  const denied = new Map<string, ProtocolError>();
  if (!components.access.hasAuthorizer) return denied;
  await mapInTurns(components.clock, names, (name) => {
    const refusal = authorizationError(components, context, requiredRights.metadata, "topic", name);
    if (refusal !== null) denied.set(name, refusal);
  });
  return denied;
}

/** The current leaders of all partitions of the requested topics. */
function leadersOf(
  { image }: Components<"image">,
  { allTopics }: pb.MetadataCall,
  names: readonly string[],
  ids: readonly Uuid[],
): Set<number> {
  const named = [...names.map((name) => image.topicByName(name)), ...ids.map((id) => image.topic(id))];
  const leaders = new Set<number>();
  for (const topic of allTopics ? image.topics() : named) for (const { leader } of topic?.partitions ?? []) leaders.add(leader);
  return leaders;
}

/** Auto-creates topics, and returns by name the errors of those that could not be created. */
async function autoCreate(
  components: Components<"access" | "clock" | "codecs" | "config" | "controllerLink" | "directory" | "image" | "nodeId">,
  context: RequestContext,
  names: readonly string[],
): Promise<Map<string, ProtocolError>> {
  const refused = new Map<string, ProtocolError>();
  const wanted = names.filter((name) => {
    try {
      checkTopicName(name);
      // Internal topics such as __consumer_offsets are not created, because a tool that reads them would wait for records that never come.
      return !isInternalTopic(name);
    } catch (error) {
      if (error instanceof ProtocolError) refused.set(name, error);
      return false;
    }
  });
  // The topics beyond the limit get a retriable error, so the client asks for them again.
  for (const name of wanted.splice(CREATED_MAX))
    refused.set(
      name,
      new ProtocolError(
        "LEADER_NOT_AVAILABLE",
        `Topic "${name}" was not created yet, because the request names too many missing topics: try again`,
      ),
    );
  if (wanted.length === 0) return refused;
  try {
    // Most clients ask for auto-creation by default, so a denial is not an attempt that the history of changes should have.
    const { topics } = await createTopics(
      components,
      { ...context, attempt: null },
      {
        topics: wanted.map((name) => ({ name, partitions: -1, replicationFactor: -1, assignments: [], configs: [] })),
        validateOnly: false,
      },
    );
    for (const { name, errorCode, errorMessage } of topics)
      if (errorCode !== 0) refused.set(name, new ProtocolError(errorName(errorCode), errorMessage));
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    for (const name of wanted) refused.set(name, error);
  }
  return refused;
}

function describeByName(
  components: Components<"config" | "image" | "nodeId" | "partitions">,
  name: string,
  denied: ProtocolError | null,
  creationErrors: ReadonlyMap<string, ProtocolError>,
): pb.TopicMetadata {
  if (denied !== null) return failed(name, NO_ID, denied);
  const topic = components.image.topicByName(name);
  if (topic) return describe(components, topic);
  let error = creationErrors.get(name);
  try {
    checkTopicName(name);
  } catch (cause) {
    if (cause instanceof ProtocolError) error = cause;
  }
  return failed(name, NO_ID, error ?? unknownTopicError(name, components.config));
}

function unknownTopicError(name: string, { autoCreateTopicsEnable }: BrokerComponents["config"]): ProtocolError {
  const why = isInternalTopic(name)
    ? "Kafka's brokers store their state in it, but here the controllers do; describe groups and their offsets instead"
    : `create it first${autoCreateTopicsEnable ? "" : " (auto.create.topics.enable is false)"}`;
  return new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `There is no topic "${name}": ${why}`);
}

function describeById(
  components: Components<"config" | "image" | "nodeId" | "partitions">,
  id: Uuid,
  denied: ProtocolError | null,
): pb.TopicMetadata {
  if (denied !== null) return failed("", uuidToBytes(id), denied);
  const topic = components.image.topic(id);
  if (topic) return describe(components, topic);
  const error = new ProtocolError("UNKNOWN_TOPIC_ID", `There is no topic with id ${uuidToText(id)}`);
  return failed("", uuidToBytes(id), error);
}

function failed(name: string, topicId: Uint8Array, error: ProtocolError): pb.TopicMetadata {
  return { name, topicId, ...errorFields(error), partitions: [], maxMessageBytes: undefined, compacted: false };
}

function describe(components: Components<"config" | "image" | "nodeId" | "partitions">, topic: Topic): pb.TopicMetadata {
  const { image, config } = components;
  const live = (nodeId: number): boolean => image.brokers.get(nodeId)?.fenced === false;
  const settings = effectiveSettings(config, image, topic);
  return {
    name: topic.name,
    topicId: topic.idBytes,
    errorCode: 0,
    errorMessage: "",
    maxMessageBytes: settings.maxMessageBytes,
    compacted: isCompacted(settings),
    partitions: topic.partitions.map((record) => {
      const { partition, leaderEpoch, replicas, isr, elr, adding, removing } = record;
      return {
        partition,
        leader: knownLeader(components, topic.id, record),
        leaderEpoch,
        replicas,
        isr,
        elr,
        adding,
        removing,
        offline: replicas.filter((nodeId) => !live(nodeId)),
        minInSync: minInSync(settings.minInsyncReplicas, record),
      };
    }),
  };
}
