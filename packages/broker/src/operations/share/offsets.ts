import { requiredRights } from "@ottla/metadata";
import { errorName, pb, ProtocolError, uuidFromBytes, errorFields } from "@ottla/protocol";
import {
  runForAuthorized,
  mayList,
  authorizationErrorByTopicId,
  authorizationError,
  requireRight,
  topicAuthorizer,
} from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

/** Each becomes a metadata record of one entry, and takes kilobytes of memory on its way. A mirror fills a request with fewer. */
const MAX_COPIED_BLOCKS = 25_000;

/** Returns the progress of a share group in the named partitions. If none are named, it covers all topics that the client may describe.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED, GROUP_ID_NOT_FOUND */
export async function describeShareOffsets(
  components: Components<"access" | "clock" | "controllerLink" | "image" | "shareGroups">,
  context: RequestContext,
  call: pb.DescribeShareOffsetsCall,
): Promise<pb.DescribeShareOffsetsAnswer> {
  requireRight(components, context, requiredRights.describeShareOffsets, "group", call.group);
  for (const { topicId } of components.access.hasAuthorizer ? call.partitions : []) {
    const refusal = authorizationErrorByTopicId(components, context, requiredRights.describeShareOffsets, uuidFromBytes(topicId));
    if (refusal !== null) throw refusal;
  }
  const answer = await relay(components, context, "describeShareOffsets", call);
  const partitions = answer.partitions.map((offset) => ({
    ...offset,
    // The live delivery counters, which this broker has only for share partitions that it has open.
    activity: components.shareGroups.find(call.group, uuidFromBytes(offset.topicId), offset.partition)?.activity,
  }));
  if (!components.access.hasAuthorizer || call.partitions.length > 0) return { ...answer, partitions };
  const maySee = ({ topicId }: pb.ShareOffset): boolean => {
    const name = components.image.topic(uuidFromBytes(topicId))?.name;
    return name !== undefined && mayList(components, context, requiredRights.describeShareOffsets, "topic", name);
  };
  return { ...answer, partitions: partitions.filter(maySee) };
}

/** Sets the start offsets of a share group that has no members.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED, GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, MESSAGE_TOO_LARGE; errors of single partitions are in the answer */
export async function alterShareOffsets(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  { group, partitions, copies }: pb.AlterShareOffsetsCall,
): Promise<pb.AlterShareOffsetsAnswer> {
  requireRight(components, context, requiredRights.alterShareOffsets, "group", group);
  const blockCount = copies.reduce((sum, { blocks }) => sum + blocks.length, 0);
  if (blockCount > MAX_COPIED_BLOCKS)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `Cannot copy the progress of share group "${group}": its unfinished records are spread over ${blockCount} blocks of offsets, and the limit is ${MAX_COPIED_BLOCKS}; let its workers finish some, or exclude the group from the mirror`,
    );
  const authorizer = topicAuthorizer(components, context, requiredRights.alterShareOffsets); // null if ACLs are not enforced
  // The first callback checks a partition, the second builds the outcome of a refused one, and the third alters those that are allowed.
  const outcomes = await runForAuthorized(
    [...partitions, ...copies],
    authorizer && (({ topicId }) => authorizer(uuidFromBytes(topicId))),
    ({ topicId, partition }, error): pb.OffsetOutcome => ({ topicId, partition, ...errorFields(error) }),
    async (allowed) => {
      const call = {
        group,
        partitions: allowed.filter((each) => "startOffset" in each),
        copies: allowed.filter((each) => "blocks" in each),
      };
      return (await relay(components, context, "alterShareOffsets", call)).partitions;
    },
  );
  return { partitions: outcomes };
}

/** Deletes the offsets of a share group in some topics. The group must have no members. It then starts in those topics like a new group.
 * @returns the error for each topic by name; null where the progress was deleted
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED, GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP */
export async function deleteShareOffsets(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  { group, topics }: { readonly group: string; readonly topics: readonly string[] },
): Promise<ReadonlyMap<string, ProtocolError | null>> {
  requireRight(components, context, requiredRights.deleteShareOffsets, "group", group);
  // Starts with the authorization errors; null marks the topics that are allowed.
  const outcomes = new Map(
    topics.map((name) => [name, authorizationError(components, context, requiredRights.deleteShareOffsets, "topic", name)]),
  );
  if (topics.length > 0 && [...outcomes.values()].every((refusal) => refusal !== null)) return outcomes;
  const { partitions: known } = await relay(components, context, "describeShareOffsets", { group, partitions: [], withBlocks: false });
  const nameOf = ({ topicId }: Pick<pb.ShareOffset, "topicId">): string => components.image.topic(uuidFromBytes(topicId))?.name ?? "";
  // A start offset of -1 means that the group has no progress in the partition, so setting it to -1 deletes the progress.
  const offsetsToDelete = known.filter((each) => each.startOffset >= 0 && outcomes.get(nameOf(each)) === null);
  const answer = await relay(components, context, "alterShareOffsets", {
    group,
    partitions: offsetsToDelete.map(({ topicId, partition }) => ({
      topicId,
      partition,
      startOffset: -1,
      mode: pb.ShareResetMode.SHARE_RESET_RESTART,
    })),
    copies: [],
  });
  const deletedTopics = new Set(offsetsToDelete.map(nameOf));
  for (const [name, refusal] of outcomes)
    if (refusal === null && !deletedTopics.has(name))
      outcomes.set(name, new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `Share group "${group}" has no offsets in topic "${name}"`));
  for (const { topicId, errorCode, errorMessage, errorDetails: details } of answer.partitions)
    if (errorCode !== 0) outcomes.set(nameOf({ topicId }), new ProtocolError(errorName(errorCode), errorMessage, { details }));
  return outcomes;
}
