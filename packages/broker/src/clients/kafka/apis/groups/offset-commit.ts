import { splitBySize } from "@ottla/host";
import { requiredRights } from "@ottla/metadata";
import { type ErrorName, errors, kafka, NO_OFFSET, type pb } from "@ottla/protocol";
import type { RequestContext } from "../../../../operations/context.ts";
import { commitAuthorizationError, type CommitOffsetsRequest } from "../../../../operations/groups/group-offsets.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { groupContext, groupErrorName, memberOf, itemError } from "./group-errors.ts";
import { findTopic, type OffsetApi, topicAuthorizationError, unknownTopicError } from "./find-topic.ts";

/**
 * Size limit of one command to the controllers. It stays well below their own limit of 4 MiB for the state changes and replies of one
 * command.
 */
const COMMAND_BYTES = 1 << 20;
/** Size of one offset in the controllers' state and in their reply, without the group id and the metadata string. */
const OFFSET_BYTES = 120;

/** An offset to commit, and the part of the response that reports on it. */
interface OffsetToCommit {
  readonly offset: pb.OffsetCommit;
  readonly answer: { errorCode: number };
}

/**
 * Handles OffsetCommit by relaying the offsets to the controllers, which store them. Version 0, which stores offsets in ZooKeeper, is not
 * supported.
 */
export const offsetCommit = defineApi<kafka.OffsetCommitRequest, kafka.OffsetCommitResponse>({
  api: kafka.apis.offsetCommit,
  versions: [1, 10],
  handle,
});

async function handle(broker: KafkaComponents, request: KafkaRequest<kafka.OffsetCommitRequest>): Promise<kafka.OffsetCommitResponse> {
  const { version, body } = request;
  const { memberId, groupInstanceId, generationIdOrMemberEpoch: generationId } = body;
  // A tool resets a group as a non-member and without leader epochs. The history of changes records such a commit if it is denied.
  const isReset = generationId < 0 && body.topics.every(({ partitions }) => partitions.every((each) => each.committedLeaderEpoch < 0));
  const context = groupContext(broker.components, request.context);
  const topics = await commitTopics(broker, isReset ? { ...context, attempt: { call: "commitOffsets" } } : context, body.topics, {
    api: "OffsetCommit",
    version,
    group: body.groupId,
    transaction: undefined,
    // A consumer that assigns its partitions itself is not a member and has no generation, although newer clients still send a member id.
    member: generationId < 0 ? undefined : memberOf({ memberId, groupInstanceId, generationId }),
    // The client sends -1 to ask for the cluster's retention time. The controllers expect 0 for that.
    retentionMs: Math.max(0, body.retentionTimeMs),
  });
  return { topics };
}

/** One topic of a request that commits offsets. */
type TopicToCommit = Pick<kafka.OffsetCommitRequest["topics"][number], "name" | "topicId"> & {
  readonly partitions: readonly Omit<kafka.OffsetCommitRequest["topics"][number]["partitions"][number], "commitTimestamp">[];
};

/** The group, member and transaction for which offsets are committed, and the API whose error codes the response needs. */
interface Commit extends Pick<CommitOffsetsRequest, "group" | "retentionMs" | "member" | "transaction" | "lease"> {
  readonly api: OffsetApi;
  readonly version: number;
  /** Called before each command is sent to the controllers; rejects if nothing may be committed. */
  readonly check?: () => Promise<void>;
}

/**
 * A client that commits this offset wants to read from the earliest record. The controllers cannot store a negative offset, so the commit
 * is stored as offset 0 with leader epoch -2. OffsetFetch recognizes such a commit by that epoch.
 */
export const EARLIEST = -2;

/** Commits the offsets of a request, inside or outside of a transaction.
 * @returns the result of each partition */
export async function commitTopics<T extends TopicToCommit>(
  { operations, components, metrics, clientWarnings }: KafkaComponents,
  context: RequestContext,
  requested: readonly T[],
  { api, version, check, ...commit }: Commit,
): Promise<(T & { partitions: { partitionIndex: number; errorCode: number }[] })[]> {
  checkItemCount(api, requested, ({ partitions }) => partitions);
  const code = (error: ErrorName): number => countErrorAndGetCode(metrics, api, version, error);
  // The authorization error if the client lacks the rights for the group or the transactional id, else null. Rights for topics are checked
  // below.
  const requestRefusal = commitAuthorizationError(components, context, commit);
  const toCommit: OffsetToCommit[] = [];
  const topics = requested.map((named) => {
    const topic = findTopic(components, api, version, named);
    const refusal = requestRefusal ?? topicAuthorizationError(components, context, requiredRights.commitOffsets, topic, named);
    const partitions = named.partitions.map(({ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata }) => {
      const partitionExists = topic?.partitions[partitionIndex] !== undefined;
      const error = refusal?.error ?? (partitionExists ? "NONE" : unknownTopicError(api, version, topic));
      const answer = { partitionIndex, errorCode: code(error) };
      if (topic !== undefined && error === "NONE") {
        const metadata = committedMetadata ?? "";
        // kafkajs and sarama reset a group by committing -2 (earliest) or -1 (latest).
        const isEarliest = committedOffset === EARLIEST;
        const leaderEpoch = isEarliest ? EARLIEST : Math.max(-1, committedLeaderEpoch);
        // Any negative offset other than -2 becomes NO_OFFSET, which makes the controllers remove the committed offset of the partition.
        const storedOffset = isEarliest ? 0 : committedOffset < 0 ? NO_OFFSET : committedOffset;
        const offset = { topicId: topic.idBytes, partition: partitionIndex, offset: storedOffset, leaderEpoch, metadata };
        toCommit.push({ offset, answer });
      }
      return answer;
    });
    return { ...named, partitions };
  });
  for (const chunk of splitIntoCommands(toCommit, commit.group)) {
    try {
      await check?.();
      const { offsets } = await operations.call("commitOffsets", context, { ...commit, offsets: chunk.map(({ offset }) => offset) });
      // Each `answer` is the same object as in `topics`, so this fills in the response. -1 is UNKNOWN_SERVER_ERROR.
      chunk.forEach(({ answer }, at) => (answer.errorCode = code(itemError(offsets[at]?.errorCode ?? -1))));
      // The response has no field for the reason, which names the command that forces the reset.
      const rejected = offsets.find(({ errorCode }) => errorCode === errors.POLICY_VIOLATION.code);
      if (rejected !== undefined)
        clientWarnings.warn("rejected commit", { peer: context.peer, group: commit.group }, rejected.errorMessage);
    } catch (error) {
      const errorCode = code(groupErrorName(error));
      for (const { answer } of chunk) answer.errorCode = errorCode;
    }
  }
  return topics;
}

/** Splits the offsets into commands that are small enough for the controllers. */
function splitIntoCommands(toCommit: readonly OffsetToCommit[], group: string): Iterable<OffsetToCommit[]> {
  // A UTF-16 code unit takes at most 3 bytes in UTF-8.
  return splitBySize(toCommit, COMMAND_BYTES, ({ offset }) => OFFSET_BYTES + 3 * (group.length + offset.metadata.length));
}
