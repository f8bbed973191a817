// Nodes of earlier releases send only the code and the text of an error. This is the only file that reads those texts. They are frozen, so
// its patterns never follow a change of today's messages.
import { type ErrorDetails, type ErrorFields, type ErrorName, errors, pb } from "@ottla/protocol";

const authorizationErrors: ReadonlySet<ErrorName> = new Set([
  "TOPIC_AUTHORIZATION_FAILED",
  "GROUP_AUTHORIZATION_FAILED",
  "CLUSTER_AUTHORIZATION_FAILED",
  "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
]);

/** The details that a node of this release would have sent with the error. */
export function detailsInReleasedMessage(error: ErrorName, message: string): ErrorDetails | undefined {
  if (authorizationErrors.has(error)) {
    const [, principal, operation = "", resourceType = "", resource = ""] =
      /(User:.+?) may not (\w+) (?:to any )?(\w+) (?:"([^"]*)"|with id |\(and )/.exec(message) ?? [];
    return principal === undefined ? undefined : { missingPermission: { principal, operation, resourceType, resource } };
  }
  if (error === "KAFKA_STORAGE_ERROR") {
    const [, first, last] = /Cannot read offsets (\d+) to (\d+)/.exec(message) ?? [];
    return first === undefined ? undefined : { damagedOffsets: { fromOffset: Number(first), untilOffset: Number(last) + 1 } };
  }
  if (error === "FEATURE_UPDATE_FAILED") {
    const [, level] = / to (\d+): no node supports it/.exec(message) ?? [];
    return level === undefined ? undefined : { unsupportedLevel: { level: Number(level) } };
  }
  return undefined;
}

/** The principal that the answer to `explainAccess` is about; undefined if the node did not know that an empty one means the caller. */
export function callerInReleasedReason(reason: string): string | undefined {
  return /^(User:.+?)(?: at \S+)? may /.exec(reason)?.[1];
}

/** Whether a node has rejected a request for the settings of a group because it does not know that resource type. */
export function isReleasedRejectionOfGroupConfigs({ errorCode, errorMessage }: ErrorFields): boolean {
  return errorCode === errors.INVALID_REQUEST.code && errorMessage.includes(` of type ${pb.ResourceType.RESOURCE_GROUP}:`);
}
