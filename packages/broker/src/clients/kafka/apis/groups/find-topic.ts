import type { Topic } from "@ottla/metadata";
import type { ErrorName, ProtocolError, Uuid } from "@ottla/protocol";
import { type TopicRequirement, authorizationError } from "../../../../access/checks.ts";
import type { Components } from "../../../../operations/components.ts";
import type { RequestContext } from "../../../../operations/context.ts";

/** The first version of each API that identifies topics by id. */
const FIRST_WITH_IDS = { OffsetCommit: 10, OffsetFetch: 10, TxnOffsetCommit: 6 } as const;

/** An API that commits or fetches the offsets of a group. */
export type OffsetApi = keyof typeof FIRST_WITH_IDS;

interface NamedTopic {
  readonly name: string;
  readonly topicId: Uuid;
}

/** Looks up a topic of a request, by id or by name, depending on the request's version. */
export function findTopic(
  { image }: Components<"image">,
  api: OffsetApi,
  version: number,
  { name, topicId }: NamedTopic,
): Topic | undefined {
  return version >= FIRST_WITH_IDS[api] ? image.topic(topicId) : image.topicByName(name);
}

/**
 * The authorization error for a topic that a request identifies by name or id; null if the client has the needed right. An unknown id is
 * not refused, because that reveals nothing.
 * @param needed the rights that the operation requires
 */
export function topicAuthorizationError(
  components: Components<"access" | "image">,
  context: RequestContext,
  needed: TopicRequirement,
  topic: Topic | undefined,
  { name }: Pick<NamedTopic, "name">,
): ProtocolError | null {
  // `name` is empty in a request that identifies topics by id.
  const topicName = topic?.name ?? name;
  return topicName === "" ? null : authorizationError(components, context, needed, "topic", topicName);
}

/** The error for a topic or a partition that does not exist. */
export function unknownTopicError(api: OffsetApi, version: number, topic: Topic | undefined): ErrorName {
  return version >= FIRST_WITH_IDS[api] && topic === undefined ? "UNKNOWN_TOPIC_ID" : "UNKNOWN_TOPIC_OR_PARTITION";
}
