import { accessOperations, originalTopicOf, type pb, resourceTypes, SEND_BACK_TOPIC } from "@ottla/protocol";
import { principalsOf, coversOperation, type AuthorizationRequest, type Acls } from "./acls.ts";

/** The authorization settings from a node's own configuration. */
export interface AccessPolicy {
  /** The principals that may do everything (super.users). */
  readonly superUsers: ReadonlySet<string>;
  /** Whether every client may use a resource that has no ACL (allow.everyone.if.no.acl.found). */
  readonly allowWithoutAcl: boolean;
}

export function accessPolicy(config: {
  readonly superUsers: readonly string[];
  readonly allowEveryoneIfNoAclFound: boolean;
}): AccessPolicy {
  return { superUsers: new Set(config.superUsers), allowWithoutAcl: config.allowEveryoneIfNoAclFound };
}

export interface Verdict {
  readonly allowed: boolean;
  /** The reason for the verdict: super.users, a matching ACL, no ACL for this client, or no ACL on the resource at all. */
  readonly by: "superUsers" | "acl" | "noAclForClient" | "noAclForResource";
  readonly acl: pb.Acl | null;
}

/** Authorizes an operation on a resource, by the same rules as Kafka's StandardAuthorizer. */
export function decideAccess(acls: Acls, { superUsers, allowWithoutAcl }: AccessPolicy, request: AuthorizationRequest): Verdict {
  if (isSuperUser(superUsers, request)) return { allowed: true, by: "superUsers", acl: null };
  const acl = acls.find(decidingRequest(request));
  // null: the resource has no ACL at all. undefined: it has ACLs, but none matches this client and operation.
  if (acl === null) return { allowed: allowWithoutAcl, by: "noAclForResource", acl };
  if (acl === undefined) return { allowed: false, by: "noAclForClient", acl: null };
  return { allowed: !acl.deny, by: "acl", acl };
}

/**
 * Dead letters that were sent back are as secret as their originals, and their group must not need a new ACL. So the ACLs of the original
 * topic decide. Creating their topic is left to those who may send dead letters back.
 */
function decidingRequest(request: AuthorizationRequest): AuthorizationRequest {
  const original = request.resourceType === resourceTypes.topic ? originalTopicOf(request.resource) : null;
  if (original === null) return request;
  return { ...request, resource: request.operation === accessOperations.create ? SEND_BACK_TOPIC : original };
}

/** Whether super.users lists the client, by its principal or by `alias`, a second principal name of the same client. */
export function isSuperUser(
  superUsers: AccessPolicy["superUsers"],
  { principal, alias }: Pick<AuthorizationRequest, "principal" | "alias">,
): boolean {
  return superUsers.has(principal) || (alias !== undefined && superUsers.has(alias));
}

/** Whether the client may perform the operation on every resource of the type, whether or not it exists. */
export function decideAll(acls: Acls, policy: AccessPolicy, request: Omit<AuthorizationRequest, "resource">): boolean {
  if (isSuperUser(policy.superUsers, request)) return true;
  const allows = (resource: string): boolean => decideAccess(acls, policy, { ...request, resource }).allowed;
  if (!allows("")) return false;
  // A rule makes an exception if it denies, or if its resource would be open to everyone without it.
  for (const acl of acls.all())
    if (acl.resourceType === request.resourceType && (acl.deny || policy.allowWithoutAcl) && !allows(nameMatching(acl))) return false;
  return true;
}

/** Whether the client may perform the operation on at least one resource of the type, whether or not it exists. */
export function decideAny(acls: Acls, policy: AccessPolicy, request: Omit<AuthorizationRequest, "resource">): boolean {
  const { operation, resourceType } = request;
  const principals = principalsOf(request);
  const allows = (resource: string): boolean => decideAccess(acls, policy, { ...request, resource }).allowed;
  // Only wildcard rules match the empty name, so this tests them.
  if (allows("")) return true;
  for (const acl of acls.all()) {
    if (acl.deny || acl.resourceType !== resourceType || !principals.includes(acl.principal)) continue;
    if (coversOperation(acl, operation) && allows(nameMatching(acl))) return true;
  }
  return false;
}

/** No real name contains a NUL, so prefix + NUL stands for all names with that prefix that have no rule of their own. */
function nameMatching({ prefixed, resource }: pb.Acl): string {
  return prefixed ? `${resource}\0` : resource;
}
