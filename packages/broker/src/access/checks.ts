import { type Requirement, requiredRights } from "@ottla/metadata";
import { ANONYMOUS, CLUSTER_RESOURCE, ProtocolError, type Uuid, uuidToText } from "@ottla/protocol";
import type { Components } from "../operations/components.ts";
import type { AccessOperation, RequestingClient, ResourceType } from "./access.ts";

/**
 * A `Requirement` maps resource types to the right (ACL operation) that is needed on each. These are the resource types in `N`, except the
 * cluster, which has no resource name.
 */
type NamedType<N extends Requirement> = Exclude<keyof N & ResourceType, "cluster">;
/** The components of the broker that the checks use: `access` evaluates the ACLs, `image` is the cluster metadata. */
type AccessComponents = Components<"access" | "image">;

/**
 * The authorization error for an operation on a topic, a group or a transactional id; null if the client is authorized. The result does not
 * depend on whether the resource exists.
 * @param needed the rights that the operation needs, such as `requiredRights.createTopics`
 */
export function authorizationError<N extends Requirement>(
  { access }: AccessComponents,
  context: RequestingClient,
  needed: N,
  type: NamedType<N>,
  name: string,
): ProtocolError | null {
  if (!access.hasAuthorizer) return null;
  const right: AccessOperation | undefined = needed[type];
  if (right === undefined || hasSubstituteRight(access, context, needed)) return null;
  return access.denialError(context, right, type, name);
}

/** @throws ProtocolError as {@link authorizationError} returns it */
export function requireRight<N extends Requirement>(
  components: AccessComponents,
  context: RequestingClient,
  needed: N,
  type: NamedType<N>,
  name: string,
): void {
  const refusal = authorizationError(components, context, needed, type, name);
  if (refusal !== null) throw refusal;
}

/**
 * The authorization error for an operation that needs a right on the cluster; null if the client has that right, or the operation needs
 * none.
 */
export function clusterAuthorizationError(
  { access }: Pick<AccessComponents, "access">,
  context: RequestingClient,
  needed: Requirement,
): ProtocolError | null {
  if (!access.hasAuthorizer || needed.cluster === undefined || hasSubstituteRight(access, context, needed)) return null;
  return access.denialError(context, needed.cluster, "cluster", CLUSTER_RESOURCE);
}

/** @throws ProtocolError as {@link clusterAuthorizationError} returns it */
export function requireClusterRight(components: Pick<AccessComponents, "access">, context: RequestingClient, needed: Requirement): void {
  const refusal = clusterAuthorizationError(components, context, needed);
  if (refusal !== null) throw refusal;
}

/** Requires the right to produce with an idempotent producer. The right to write to any topic is sufficient (KIP-679).
 * @throws ProtocolError CLUSTER_AUTHORIZATION_FAILED */
export function requireIdempotentWrite({ access }: Pick<AccessComponents, "access">, context: RequestingClient): void {
  if (!access.hasAuthorizer || access.allowsAnyResource(context, "write", "topic")) return;
  const refusal = clusterAuthorizationError({ access }, context, requiredRights.produceIdempotently);
  if (refusal === null) return;
  const principal = context.principal ?? ANONYMOUS;
  // Usually the client lacks the right to write to a topic, so the message says that first.
  throw new ProtocolError(refusal.error, `${principal} may not write to any topic (and ${refusal.message})`, {
    details: { missingPermission: { principal, operation: "write", resourceType: "topic", resource: "" } },
  });
}

/** Whether the client may see this resource in a listing. A denial is not logged. */
export function mayList<N extends Requirement>(
  { access }: AccessComponents,
  context: RequestingClient,
  needed: N,
  type: NamedType<N>,
  name: string,
): boolean {
  if (!access.hasAuthorizer) return true;
  const right: AccessOperation | undefined = needed[type];
  return right === undefined || hasSubstituteRight(access, context, needed) || access.allowsQuietly(context, right, type, name);
}

/** The rights of an operation that names topics. */
export type TopicRequirement = Requirement & Required<Pick<Requirement, "topic">>;

/**
 * Like {@link authorizationError}, for a topic given by its id. An unknown id passes, because saying that it is unknown reveals nothing.
 * The message contains the topic's name only if the client may describe the topic.
 */
export function authorizationErrorByTopicId(
  components: AccessComponents,
  context: RequestingClient,
  needed: TopicRequirement,
  topicId: Uuid,
): ProtocolError | null {
  if (!components.access.hasAuthorizer) return null;
  const name = components.image.topic(topicId)?.name;
  if (name === undefined) return null;
  const refusal = authorizationError(components, context, needed, "topic", name);
  if (refusal === null || mayList(components, context, requiredRights.metadata, "topic", name)) return refusal;
  const principal = context.principal ?? ANONYMOUS;
  return new ProtocolError(refusal.error, `${principal} may not ${needed.topic} topic with id ${uuidToText(topicId)}`, {
    details: { missingPermission: { principal, operation: needed.topic, resourceType: "topic", resource: "" } },
  });
}

/** Returns a function like {@link authorizationErrorByTopicId}, which caches its result for each topic of one request.
 * @returns null if the cluster has no authorizer */
export function topicAuthorizer(
  components: AccessComponents,
  context: RequestingClient,
  needed: TopicRequirement,
): ((topicId: Uuid) => ProtocolError | null) | null {
  if (!components.access.hasAuthorizer) return null;
  // A request may name many partitions of one topic, so each topic is checked only once.
  const refusalByTopic = new Map<Uuid, ProtocolError | null>();
  return (topicId) => {
    let refusal = refusalByTopic.get(topicId);
    if (refusal === undefined) refusalByTopic.set(topicId, (refusal = authorizationErrorByTopicId(components, context, needed, topicId)));
    return refusal;
  };
}

/** Executes a request for its authorized items only, and merges their results with those of the refused items.
 * @param authorizationErrorFor null if the cluster has no authorizer: all items are then allowed
 * @param refused builds the result of a refused item
 * @param run carries out the request, and returns results in the order of its items; it is not called when all items are refused
 * @returns the results in the order of the items */
export async function runForAuthorized<T, R>(
  items: readonly T[],
  authorizationErrorFor: ((item: T) => ProtocolError | null) | null,
  refused: (item: T, refusal: ProtocolError) => R,
  run: (allowed: readonly T[]) => Promise<R[]>,
): Promise<R[]> {
  if (authorizationErrorFor === null || items.length === 0) return run(items);
  const refusals = items.map(authorizationErrorFor);
  const allowed = items.filter((_, at) => refusals[at] === null);
  const results = allowed.length === 0 ? [] : await run(allowed);
  // There are no results for refused items, so the results have an index of their own.
  let next = 0;
  return items.flatMap((item, at) => {
    const refusal = refusals[at];
    if (refusal) return [refused(item, refusal)];
    const result = results[next++];
    return result === undefined ? [] : [result];
  });
}

/**
 * Whether the client has a right on the whole cluster that makes the right on a single resource unnecessary, see
 * {@link Requirement.clusterAlternative}.
 */
function hasSubstituteRight(access: AccessComponents["access"], context: RequestingClient, { clusterAlternative }: Requirement): boolean {
  return clusterAlternative !== undefined && access.allowsQuietly(context, clusterAlternative, "cluster", CLUSTER_RESOURCE);
}
