import { type Requirement, requiredRights, requireTopicDeletion } from "@ottla/metadata";
import { type pb, ProtocolError, uuidFromBytes, errorFields } from "@ottla/protocol";
import { lowSpaceError } from "../../partition/errors.ts";
import { runForAuthorized, authorizationErrorByTopicId, authorizationError } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { requireCodec } from "../configs/codec-packages.ts";
import { relay } from "../relay.ts";
import { addedPartitionsError } from "./added-partitions.ts";

const NO_ID = new Uint8Array(0);

// Topics are changed by the controllers. The broker checks the client's ACLs and quota, and relays the allowed topics of each request.
// `runForAuthorized` passes the allowed topics to its last argument, and builds the results of the others with `refused`.

/**
 * @throws ProtocolError KAFKA_STORAGE_ERROR while the disk is nearly full; INVALID_CONFIG if this node lacks the codec of a topic's
 *   compression.type
 */
export async function createTopics(
  components: Components<"access" | "clock" | "codecs" | "config" | "controllerLink" | "directory" | "image" | "nodeId">,
  context: RequestContext,
  { topics, validateOnly }: pb.CreateTopicsCall,
): Promise<pb.CreateTopicsAnswer> {
  const refused = ({ name }: pb.NewTopic, error: ProtocolError): pb.CreatedTopic => {
    return { name, topicId: NO_ID, ...errorFields(error), partitions: 0, replicationFactor: 0 };
  };
  const create = async (allowed: readonly pb.NewTopic[]): Promise<pb.CreatedTopic[]> => {
    requireSpace(components, "create topics");
    if (!validateOnly) requireQuota(context, requiredRights.createTopics, sum(allowed.map((topic) => partitionCountOf(components, topic))));
    for (const { name, configs } of allowed) await requireCodec(components, `create topic ${name}`, configs);
    return (await relay(components, context, "createTopics", { topics: [...allowed], validateOnly })).topics;
  };
  return {
    topics: await runForAuthorized(
      topics,
      ({ name }) => authorizationError(components, context, requiredRights.createTopics, "topic", name),
      refused,
      create,
    ),
  };
}

export async function deleteTopics(
  components: Components<"access" | "clock" | "config" | "controllerLink" | "image">,
  context: RequestContext,
  { names, topicIds }: pb.DeleteTopicsCall,
): Promise<pb.DeleteTopicsAnswer> {
  requireTopicDeletion(components.config);
  const { image } = components;
  type RequestedTopic = Pick<pb.TopicOutcome, "name" | "topicId">;
  const asked: RequestedTopic[] = [
    ...names.map((name) => ({ name, topicId: NO_ID })),
    ...topicIds.map((topicId) => ({ name: "", topicId })),
  ];
  const isByName = ({ topicId }: RequestedTopic): boolean => topicId === NO_ID;
  const authorizationErrorFor = (each: RequestedTopic): ProtocolError | null =>
    isByName(each)
      ? authorizationError(components, context, requiredRights.deleteTopics, "topic", each.name)
      : authorizationErrorByTopicId(components, context, requiredRights.deleteTopics, uuidFromBytes(each.topicId));
  const refused = (each: RequestedTopic, error: ProtocolError): pb.TopicOutcome => ({
    ...each,
    ...errorFields(error),
  });
  const remove = async (allowed: readonly RequestedTopic[]): Promise<pb.TopicOutcome[]> => {
    const topics = allowed.map((each) => (isByName(each) ? image.topicByName(each.name) : image.topic(uuidFromBytes(each.topicId))));
    requireQuota(context, requiredRights.deleteTopics, sum(topics.map((topic) => topic?.partitions.length ?? 0)));
    const call = {
      names: allowed.filter(isByName).map(({ name }) => name),
      topicIds: allowed.filter((each) => !isByName(each)).map(({ topicId }) => topicId),
    };
    return (await relay(components, context, "deleteTopics", call)).topics;
  };
  return { topics: await runForAuthorized(asked, authorizationErrorFor, refused, remove) };
}

/** @throws ProtocolError KAFKA_STORAGE_ERROR while the disk is nearly full */
export async function createPartitions(
  components: Components<"access" | "askBroker" | "clock" | "config" | "controllerLink" | "directory" | "image">,
  context: RequestContext,
  { topics, validateOnly }: pb.CreatePartitionsCall,
): Promise<pb.CreatePartitionsAnswer> {
  const refused = ({ name }: pb.NewPartitions, error: ProtocolError): pb.TopicOutcome => {
    return { name, topicId: NO_ID, ...errorFields(error) };
  };
  const create = async (allowed: readonly pb.NewPartitions[]): Promise<pb.TopicOutcome[]> => {
    requireSpace(components, "create partitions");
    if (!validateOnly)
      requireQuota(
        context,
        requiredRights.createPartitions,
        sum(allowed.map(({ name, total }) => total - (components.image.topicByName(name)?.partitions.length ?? total))),
      );
    const errors = new Map<pb.NewPartitions, ProtocolError | null>();
    for (const topic of allowed) errors.set(topic, await addedPartitionsError(components, context, topic));
    return runForAuthorized(
      allowed,
      (topic) => errors.get(topic) ?? null,
      refused,
      async (safe) => (await relay(components, context, "createPartitions", { topics: [...safe], validateOnly })).topics,
    );
  };
  return {
    topics: await runForAuthorized(
      topics,
      ({ name }) => authorizationError(components, context, requiredRights.createPartitions, "topic", name),
      refused,
      create,
    ),
  };
}

/** @throws ProtocolError THROTTLING_QUOTA_EXCEEDED for a client that has recently created or deleted too many partitions */
function requireQuota({ quota }: RequestContext, { quota: kind }: Required<Pick<Requirement, "quota">>, partitions: number): void {
  if (quota.useIfAllowed(kind, Math.max(0, partitions))) return;
  throw new ProtocolError(
    "THROTTLING_QUOTA_EXCEEDED",
    `Too many partitions were created or deleted recently (${kind}): try again in ${Math.ceil(quota.pauseMs)} ms`,
  );
}

function partitionCountOf({ config }: Components<"config">, { partitions, assignments }: pb.NewTopic): number {
  return assignments.length > 0 ? assignments.length : partitions > 0 ? partitions : config.numPartitions;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

function requireSpace({ directory }: Components<"directory">, action: string): void {
  const { freeBytes, limitBytes, low } = directory.freeSpace;
  if (low) throw lowSpaceError(action, directory.path, freeBytes, limitBytes);
}
