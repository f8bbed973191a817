import { requiredRights } from "@ottla/metadata";
import { type ErrorName, type pb, ProtocolError, uuidFromBytes, errorFields } from "@ottla/protocol";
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
import { checkProducer } from "../transactions/transactions.ts";

// The controllers store committed offsets. Brokers check the rights and relay the request.

/** The lease that a connection needs to commit a producer's offsets with transactions v1 (T4). */
export interface OffsetLease {
  /** 0 if the connection has none. */
  readonly id: number;
  /** The error after which this client sends the offsets again. */
  readonly staleError: ErrorName;
  /** @returns whether the offsets were rejected, but may be sent again at once with the new lease */
  onReply(reply: Pick<pb.CommitTopicOffsetsReply, "lease" | "isStale">): Promise<boolean>;
}

export type CommitOffsetsRequest = pb.CommitOffsetsCall & { readonly lease?: OffsetLease | undefined };

/** Commits a group's offsets. Offsets of topics for which the client is not authorized get an error; the others are committed. */
export async function commitOffsets(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: CommitOffsetsRequest,
): Promise<pb.CommitOffsetsAnswer> {
  const refusal = commitAuthorizationError(components, context, call);
  if (refusal !== null) throw refusal;
  // Throws if the producer id or epoch is negative.
  checkProducer(call.transaction);
  // Null if ACLs are not enforced.
  const authorizer = topicAuthorizer(components, context, requiredRights.commitOffsets);
  const authorizationErrorFor = authorizer && (({ topicId }: pb.TopicPartition) => authorizer(uuidFromBytes(topicId)));
  const commit = (offsets: readonly pb.OffsetCommit[]): Promise<pb.OffsetOutcome[]> => relayCommit(components, context, call, offsets);
  return { offsets: await runForAuthorized(call.offsets, authorizationErrorFor, refusedOffset, commit) };
}

/**
 * The authorization error if the client may not commit offsets for the group or in the transaction; otherwise null. The rights on the
 * topics are checked separately.
 */
export function commitAuthorizationError(
  components: Components<"access" | "image">,
  context: RequestContext,
  { group, transaction }: Pick<pb.CommitOffsetsCall, "group" | "transaction">,
): ProtocolError | null {
  const transactionError = transaction
    ? authorizationError(components, context, requiredRights.commitOffsets, "transactionalId", transaction.transactionalId)
    : null;
  return transactionError ?? authorizationError(components, context, requiredRights.commitOffsets, "group", group);
}

function refusedOffset({ topicId, partition }: pb.TopicPartition, error: ProtocolError): pb.OffsetOutcome {
  return { topicId, partition, ...errorFields(error) };
}

async function relayCommit(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: CommitOffsetsRequest,
  offsets: readonly pb.OffsetCommit[],
): Promise<pb.OffsetOutcome[]> {
  const { group, retentionMs, transaction, member, lease } = call;
  // The more compact command commitTopicOffsets lacks these fields.
  if (call.copy !== undefined || call.reset !== undefined)
    return (await relay(components, context, "commitOffsets", { ...call, offsets: [...offsets] }, { member })).offsets;
  const send = (id: number | undefined): Promise<pb.CommitTopicOffsetsReply> =>
    relay(components, context, "commitTopicOffsets", { group, retentionMs, transaction, topics: byTopic(offsets), lease: id }, { member });
  let reply = await send(lease?.id);
  if (lease && (await lease.onReply(reply))) reply = await send(reply.lease);
  const { refused, isStale } = reply;
  if (lease && isStale) {
    const error = new ProtocolError(lease.staleError, "The offsets may belong to an earlier transaction; send them again");
    return offsets.map((offset) => refusedOffset(offset, error));
  }
  // The reply lists only the offsets that were refused. All others were committed.
  const errors = new Map(refused.map((outcome) => [keyOf(outcome), outcome]));
  return offsets.map((offset) => {
    const { errorCode = 0, errorMessage = "" } = (errors.size > 0 && errors.get(keyOf(offset))) || {};
    return { topicId: offset.topicId, partition: offset.partition, errorCode, errorMessage };
  });
}

function keyOf({ topicId, partition }: pb.TopicPartition): string {
  return `${uuidFromBytes(topicId)}-${partition}`;
}

/** Groups consecutive offsets of the same topic. */
function byTopic(offsets: readonly pb.OffsetCommit[]): pb.TopicOffsets[] {
  const topics: pb.TopicOffsets[] = [];
  for (const { topicId, partition, offset, leaderEpoch, metadata } of offsets) {
    let topic = topics.at(-1);
    if (!topic || !(topic.topicId === topicId || uuidFromBytes(topic.topicId) === uuidFromBytes(topicId))) {
      topic = { topicId, partitions: [], offsets: [], leaderEpochs: [], metadata: [] };
      topics.push(topic);
    }
    // `topic.metadata` stays an empty list as long as every metadata string is empty. At the first non-empty string, it is padded for the
    // earlier partitions.
    if (metadata !== "") while (topic.metadata.length < topic.partitions.length) topic.metadata.push("");
    if (metadata !== "" || topic.metadata.length > 0) topic.metadata.push(metadata);
    topic.partitions.push(partition);
    topic.offsets.push(offset);
    topic.leaderEpochs.push(leaderEpoch);
  }
  return topics;
}

/**
 * With the new consumer protocol (KIP-848) the consumer identifies itself in `member`. It gets an error if it is no longer a member,
 * because other consumers then own its partitions.
 */
type FetchOffsetsRequest = pb.FetchOffsetsCall & { readonly member?: pb.GroupMember | undefined };

/** Fetches the committed offsets of the named partitions. If none are named, it covers all topics that the client may describe.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED */
export async function fetchOffsets(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  { group, partitions, forLag, member }: FetchOffsetsRequest,
): Promise<pb.FetchOffsetsAnswer> {
  requireRight(components, context, requiredRights.fetchOffsets, "group", group);
  for (const { topicId } of components.access.hasAuthorizer ? partitions : []) {
    const refusal = authorizationErrorByTopicId(components, context, requiredRights.fetchOffsets, uuidFromBytes(topicId));
    if (refusal !== null) throw refusal;
  }
  const answer = await relay(components, context, "fetchOffsets", { group, partitions, forLag }, { member });
  if (!components.access.hasAuthorizer || partitions.length > 0) return answer;
  const maySee = ({ topicId }: pb.FetchedOffset): boolean => {
    const name = components.image.topic(uuidFromBytes(topicId))?.name;
    return name !== undefined && mayList(components, context, requiredRights.fetchOffsets, "topic", name);
  };
  return { ...answer, offsets: answer.offsets.filter(maySee) };
}

export async function deleteOffsets(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  { group, partitions }: pb.DeleteOffsetsCall,
): Promise<pb.DeleteOffsetsAnswer> {
  requireRight(components, context, requiredRights.deleteOffsets, "group", group);
  const authorizer = topicAuthorizer(components, context, requiredRights.deleteOffsets);
  const authorizationErrorFor = authorizer && (({ topicId }: pb.TopicPartition) => authorizer(uuidFromBytes(topicId)));
  const remove = async (allowed: readonly pb.TopicPartition[]): Promise<pb.OffsetOutcome[]> =>
    (await relay(components, context, "deleteOffsets", { group, partitions: [...allowed] })).offsets;
  return { offsets: await runForAuthorized(partitions, authorizationErrorFor, refusedOffset, remove) };
}
