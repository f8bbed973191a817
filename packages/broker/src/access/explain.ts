import {
  accessPolicy,
  hasAdministrator,
  principalsOf,
  coversOperation,
  type AuthorizationRequest,
  type Acls,
  type Verdict,
} from "@ottla/metadata";
import {
  accessOperations,
  aclAsCommandArguments,
  escapeControlCharacters,
  formatOperation,
  patternTypes,
  resourceTypes,
  resourceTypeWord,
  WILDCARD,
} from "@ottla/protocol";
import type { NodeConfig } from "@ottla/settings";

/**
 * Advice for a client that lacks the right to describe a resource. Clients describe a resource before they use it, so granting only
 * "describe" would just make the next request fail. The advice therefore names the rights that imply "describe".
 */
const describeAdvice: ReadonlyMap<number, string> = new Map([
  [resourceTypes.topic, "A producer needs write, a consumer read; both imply describe. "],
  [resourceTypes.group, "A consumer needs read, which implies describe. "],
  [resourceTypes.transactionalId, "A producer needs write, which implies describe. "],
]);

/**
 * Puts an authorization decision into words: whether the principal is allowed and why, and for a denial the command that would allow it.
 */
export function explainVerdict(question: AuthorizationRequest, { allowed, by, acl }: Verdict): string {
  const { principal, alias: kafkaPrincipal, host, operation, resourceType, resource } = question;
  const what =
    resourceType === resourceTypes.cluster ? "the cluster" : `${resourceTypeWord(resourceType)} '${escapeControlCharacters(resource)}'`;
  const who =
    kafkaPrincipal === undefined
      ? escapeControlCharacters(principal)
      : `${escapeControlCharacters(principal)} (in Kafka ${escapeControlCharacters(kafkaPrincipal)})`;
  const answer = `${who}${host === "" ? "" : ` at ${host}`} may ${allowed ? "" : "not "}${formatOperation(operation)} ${what}`;
  if (by === "superUsers") return `${answer}: super.users names this user`;
  if (acl !== null && allowed) return `${answer}: a rule allows it, ${aclAsCommandArguments(acl)}`;
  if (acl !== null) return `${answer}: a rule denies it. Remove it with: ottla acl remove ${aclAsCommandArguments(acl)}`;
  if (allowed) return `${answer}: there is no rule for it, and allow.everyone.if.no.acl.found is set`;
  // No topic has a comma in its name. The command would read a list, and grant more than it seems to.
  if (resourceType === resourceTypes.topic && resource.includes(",")) return `${answer}: no rule allows it`;
  const missingAcl = { principal, host: WILDCARD, operation, resourceType, resource, prefixed: false, deny: false };
  const advice = operation === accessOperations.describe ? (describeAdvice.get(resourceType) ?? "") : "";
  return `${answer}: no rule allows it. ${advice}Allow it with: ottla acl ${aclAsCommandArguments(missingAcl)}`;
}

/**
 * If the question names no client host, an ACL for one particular host may reverse the decision. Returns a sentence that names such a host
 * and ACL, or an empty string.
 */
export function hostExceptionNote(acls: Acls, question: AuthorizationRequest, verdict: Verdict): string {
  const { host, operation, resourceType, resource } = question;
  if (host !== "" || verdict.by === "superUsers" || verdict.acl?.deny === true) return "";
  // Looks for host-specific ACLs with the opposite effect: those that deny if the verdict allows, and those that allow if it denies.
  const unfiltered = { principal: undefined, host: undefined, operation: undefined };
  const others = acls
    .matching({ ...unfiltered, resourceType, resource, patternType: patternTypes.match, deny: verdict.allowed })
    .filter((acl) => acl.host !== WILDCARD && principalsOf(question).includes(acl.principal) && coversOperation(acl, operation));
  const [first] = others;
  return first === undefined ? "" : `. From ${first.host} a rule ${first.deny ? "denies" : "allows"} it: ${aclAsCommandArguments(first)}`;
}

/**
 * Returns a warning if no principal may change the ACLs, for example because the authorizer was enabled without super.users; otherwise an
 * empty list.
 */
export function lockoutWarning(config: NodeConfig, acls: Acls): string[] {
  if (config.authorizerClassName === "" || hasAdministrator(acls, accessPolicy(config))) return [];
  return [
    "Nobody may change rules, users or the cluster: no rule allows it, and super.users is empty; set it on every node, such as super.users=User:admin, and restart them",
  ];
}
