import { messageOf } from "@ottla/runtime";
import { errorName, ProtocolError, type ErrorName } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { GroupError } from "../../errors.ts";
import type { GroupSettings } from "./settings.ts";

/** Errors that say that another process has the member's instance id. */
const instanceErrors: ReadonlySet<ErrorName> = new Set<ErrorName>(["UNRELEASED_INSTANCE_ID", "FENCED_INSTANCE_ID"]);

/** The error of a member that stops trying to join.
 * @param hint appended to the message */
export function refusalError({ group, instanceId }: GroupSettings, cause: unknown, hint = ""): GroupError {
  const error = cause instanceof ProtocolError ? cause.error : "UNKNOWN_SERVER_ERROR";
  const why = instanceErrors.has(error) ? `another process has instanceId "${instanceId}"; give each process its own` : messageOf(cause);
  return new GroupError(error, group, `Cannot join group "${group}": ${why}${hint}`, cause);
}

export function notMemberError({ group }: GroupSettings, cause: unknown): GroupError {
  const why = "this consumer is not a member at present, and its partitions go to other members";
  return new GroupError("UNKNOWN_MEMBER_ID", group, `Cannot commit for group "${group}": ${why}`, cause);
}

/** Finds in the metadata which topics the user may not describe. */
export async function deniedTopicsHint(cluster: Cluster, { names }: GroupSettings, signal: AbortSignal): Promise<string> {
  if (cluster.traits.namesDeniedTopics) return "";
  const value = { names: [...names], topicIds: [], allTopics: false, allowAutoCreation: false };
  const { topics = [] } = (await cluster.call("metadata", { case: "metadata", value }, { signal }).catch(() => null)) ?? {};
  const denied = topics.filter(({ errorCode }) => errorName(errorCode) === "TOPIC_AUTHORIZATION_FAILED").map(({ name }) => `"${name}"`);
  return denied.length === 0 ? "" : ` The user needs the permission Read on topic ${denied.join(", ")}`;
}
