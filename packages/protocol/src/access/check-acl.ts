import { ProtocolError } from "../errors.ts";
import type { Acl } from "../grpc/generated/client.ts";
import { accessOperations, ALL_OPERATIONS, CLUSTER_RESOURCE, operationsOn, type ResourceType, resourceTypes, WILDCARD } from "./names.ts";
import { formatOperation, resourceTypeWord } from "./words.ts";

const MAX_NAME_LENGTH = 1024;

/** Validates an ACL. Refuses ACLs that Kafka refuses, and ACLs that could never have an effect.
 * @param isHost whether a text is `*`, an address or a network
 * @param withIneffective refuses only what Kafka refuses, because Kafka's tools copy ineffective ACLs from other clusters
 * @throws ProtocolError INVALID_REQUEST */
export function checkAcl(acl: Acl, isHost: (text: string) => boolean, withIneffective = false): void {
  const kafkaFault = typeFault(acl) ?? nameFault(acl) ?? principalFault(acl.principal) ?? lengthFault(acl.host, "host");
  const fault =
    kafkaFault ??
    (withIneffective ? null : (operationFault(acl) ?? topicFault(acl) ?? userFault(acl.principal) ?? hostFault(acl.host, isHost)));
  if (fault !== null) throw new ProtocolError("INVALID_REQUEST", fault);
}

function typeOf({ resourceType }: Acl): ResourceType | undefined {
  return (Object.keys(resourceTypes) as ResourceType[]).find((name) => resourceTypes[name] === resourceType);
}

/** This and the following `…Fault` functions return what is wrong, as the message of the error, or null if nothing is. */
function typeFault(acl: Acl): string | null {
  const validOperations = [ALL_OPERATIONS, ...Object.values(accessOperations)];
  if (typeOf(acl) === undefined)
    return `There is no resource type ${acl.resourceType}; valid types are ${Object.values(resourceTypes).map(resourceTypeWord).join(", ")}`;
  return validOperations.includes(acl.operation)
    ? null
    : `There is no operation ${acl.operation}; valid operations are ${validOperations.map(formatOperation).join(", ")}`;
}

function operationFault(acl: Acl): string | null {
  const { resourceType, operation } = acl;
  const type = typeOf(acl);
  if (type === undefined) return null;
  const validOperations = [ALL_OPERATIONS, ...operationsOn[type].map((name) => accessOperations[name])];
  if (validOperations.includes(operation)) return null;
  return `The operation ${formatOperation(operation)} does not apply to a ${resourceTypeWord(resourceType)}; valid operations are ${validOperations.map(formatOperation).join(", ")}`;
}

function nameFault({ resourceType, resource }: Acl): string | null {
  if (resource === "") return "The name of the resource is empty; use * for all resources of a type";
  if (resource.includes("\0")) return "The name of a resource must not contain a NUL character";
  if (resourceType === resourceTypes.cluster && resource !== CLUSTER_RESOURCE)
    return `The cluster's only name is ${CLUSTER_RESOURCE}, not ${quoted(resource)}`;
  return lengthFault(resource, "name of a resource");
}

function lengthFault(text: string, what: string): string | null {
  return text.length > MAX_NAME_LENGTH ? `The ${what} must have at most ${MAX_NAME_LENGTH} characters, not ${text.length}` : null;
}

/** Refuses a topic ACL whose name or prefix no topic can have. `*` is a wildcard only as a literal name, not as a prefix. */
function topicFault({ resourceType, resource, prefixed }: Acl): string | null {
  if (resourceType !== resourceTypes.topic || /^[A-Za-z0-9._-]{1,249}$/.test(resource) || (resource === WILDCARD && !prefixed)) return null;
  // A name like "orders*" is probably meant as a prefix.
  const hint = /^[A-Za-z0-9._-]+\*$/.test(resource)
    ? `; for all topics whose names begin with ${resource.slice(0, -1)}, use that prefix with the pattern type PREFIXED`
    : resource === WILDCARD
      ? " or a name with that prefix; for all topics, use * with the pattern type LITERAL"
      : "";
  return `No topic can have the name ${quoted(resource)}${hint}`;
}

/** Accepts any `Type:name`, as Kafka does. A principal of another form gets the message of {@link userFault}. */
function principalFault(principal: string): string | null {
  return /^[^:]+:./su.test(principal) ? lengthFault(principal, "name of a principal") : userFault(principal);
}

/** Refuses a principal type other than `User`: no client has one, so the ACL would have no effect. */
function userFault(principal: string): string | null {
  return /^User:./su.test(principal) ? null : `A principal must be User:NAME, or User:* for everybody, not ${quoted(principal)}`;
}

function hostFault(host: string, isHost: (text: string) => boolean): string | null {
  if (isHost(host)) return null;
  return `The host of a rule must be *, an address such as 10.0.0.7, or a network such as 10.0.0.0/8, not ${quoted(host)}; host names are not resolved`;
}

function quoted(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 80)}…` : text);
}
