import { getOrCreate } from "@ottla/host";
import { kafka, patternTypes, ProtocolError, type pb } from "@ottla/protocol";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { noError, ResponseErrors } from "../response-errors.ts";

/**
 * In Kafka's codes for resource types, operations and permission types, 0 is UNKNOWN and 1 is ANY, which matches everything in a filter.
 */
const ANY = 1;
/** The only other permission types. */
const [DENY, ALLOW] = [2, 3];

export const describeAcls = defineApi({
  api: kafka.apis.describeAcls,
  versions: [0, 3],
  async handle(broker, { version, context, body }) {
    try {
      requireAuthorizer(broker);
      const { acls } = broker.operations.call("describeAcls", withTimeout(broker.components, context), {
        filter: filterOf(body),
        usesOf: [],
      });
      return { ...noError, resources: groupByResource(acls) };
    } catch (error) {
      return { ...new ResponseErrors(broker, kafka.apis.describeAcls, version).fromCaught(error), resources: [] };
    }
  },
});

export const createAcls = defineApi({
  api: kafka.apis.createAcls,
  versions: [0, 3],
  async handle(broker, { version, context, body: { creations } }) {
    checkItemCount("CreateAcls", creations);
    const responseErrors = new ResponseErrors(broker, kafka.apis.createAcls, version);
    const validationErrors = creations.map(validationErrorOf);
    try {
      requireAuthorizer(broker);
      const acls = creations.filter((_, at) => validationErrors[at] === null).map(aclOf);
      const { outcomes } = await broker.operations.call("createAcls", withTimeout(broker.components, context), {
        acls,
        // Without `force`, a change is refused if no principal could alter ACLs afterwards.
        force: false,
        // Accepts ACLs that can never match, such as those for a host name, because Kafka's tools copy them from other clusters.
        withIneffective: true,
      });
      // Only the valid creations have an outcome, in the order of the request.
      const decided = outcomes.values();
      return {
        results: validationErrors.map((invalid) =>
          invalid === null ? responseErrors.fromResult(nextOutcome(decided)) : responseErrors.fromError(invalid),
        ),
      };
    } catch (error) {
      const failure = responseErrors.fromCaught(error);
      return { results: creations.map(() => failure) };
    }
  },
});

export const deleteAcls = defineApi({
  api: kafka.apis.deleteAcls,
  versions: [0, 3],
  async handle(broker, { version, context, body }) {
    checkItemCount("DeleteAcls", body.filters);
    const responseErrors = new ResponseErrors(broker, kafka.apis.deleteAcls, version);
    try {
      requireAuthorizer(broker);
      const call = { filters: body.filters.map(filterOf), force: false, validateOnly: false };
      const { results } = await broker.operations.call("deleteAcls", withTimeout(broker.components, context), call);
      return {
        filterResults: results.map((result) => ({
          ...responseErrors.fromResult(result),
          matchingAcls: result.acls.map((acl) => ({ ...noError, ...resourceOf(acl), ...entryOf(acl) })),
        })),
      };
    } catch (error) {
      const failure = responseErrors.fromCaught(error);
      return { filterResults: body.filters.map(() => ({ ...failure, matchingAcls: [] })) };
    }
  },
});

/** @throws ProtocolError SECURITY_DISABLED without an authorizer, as in Kafka. Tools then say that the cluster has no ACLs */
function requireAuthorizer({ components }: KafkaComponents): void {
  if (components.access.hasAuthorizer) return;
  throw new ProtocolError(
    "SECURITY_DISABLED",
    "No authorizer is configured, and every client may do everything: set authorizer.class.name. You can create ACLs with `ottla acl` before you set it",
  );
}

/** @throws ProtocolError INVALID_REQUEST */
function filterOf({
  resourceTypeFilter,
  resourceNameFilter,
  patternTypeFilter,
  operation,
  permissionType,
  ...principalAndHost
}: kafka.KafkaAclFilter): pb.AclFilter {
  const isKnownPatternType = Object.values(patternTypes).some((type) => type === patternTypeFilter);
  // A code below ANY is UNKNOWN or negative, and ALLOW is the highest permission type.
  if (!isKnownPatternType || [resourceTypeFilter, operation, permissionType].some((code) => code < ANY) || permissionType > ALLOW)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `An ACL filter contains an unknown code: resource type ${resourceTypeFilter}, pattern type ${patternTypeFilter}, operation ${operation}, permission ${permissionType}`,
    );
  return {
    resourceType: resourceTypeFilter === ANY ? undefined : resourceTypeFilter,
    resource: resourceNameFilter ?? undefined,
    patternType: patternTypeFilter,
    principal: principalAndHost.principalFilter ?? undefined,
    host: principalAndHost.hostFilter ?? undefined,
    operation: operation === ANY ? undefined : operation,
    deny: permissionType === ANY ? undefined : permissionType === DENY,
  };
}

function validationErrorOf({
  resourcePatternType: pattern,
  permissionType,
  resourceType,
  operation,
}: kafka.KafkaAclCreation): ProtocolError | null {
  if (pattern !== patternTypes.literal && pattern !== patternTypes.prefixed)
    return new ProtocolError(
      "INVALID_REQUEST",
      `An ACL must have the pattern type ${patternTypes.literal} (literal) or ${patternTypes.prefixed} (prefixed), not ${pattern}`,
    );
  if (permissionType !== ALLOW && permissionType !== DENY)
    return new ProtocolError(
      "INVALID_REQUEST",
      `An ACL must have the permission type ${DENY} (deny) or ${ALLOW} (allow), not ${permissionType}`,
    );
  if (resourceType > ANY && operation > ANY) return null;
  return new ProtocolError(
    "INVALID_REQUEST",
    `An ACL must have a specific resource type and operation, not ANY or UNKNOWN; got resource type ${resourceType} and operation ${operation}`,
  );
}

function aclOf({
  resourceType,
  resourceName,
  resourcePatternType,
  principal,
  host,
  operation,
  permissionType,
}: kafka.KafkaAclCreation): pb.Acl {
  const prefixed = resourcePatternType === patternTypes.prefixed;
  return { resourceType, resource: resourceName, prefixed, principal, host, operation, deny: permissionType === DENY };
}

function nextOutcome(outcomes: Iterator<pb.Outcome>): pb.Outcome {
  const { value, done } = outcomes.next();
  if (done === true) throw new ProtocolError("UNKNOWN_SERVER_ERROR", "The controllers returned fewer results than ACLs were sent");
  return value;
}

function groupByResource(acls: readonly pb.Acl[]) {
  const groups = new Map<string, { acls: ReturnType<typeof entryOf>[] } & ReturnType<typeof resourceOf>>();
  for (const acl of acls) {
    const key = `${acl.resourceType} ${acl.prefixed} ${acl.resource}`;
    const group = getOrCreate(groups, key, () => ({ ...resourceOf(acl), acls: [] }));
    group.acls.push(entryOf(acl));
  }
  return [...groups.values()];
}

function resourceOf({ resourceType, resource, prefixed }: pb.Acl) {
  return { resourceType, resourceName: resource, patternType: prefixed ? patternTypes.prefixed : patternTypes.literal };
}

function entryOf({ principal, host, operation, deny }: pb.Acl) {
  return { principal, host, operation, permissionType: deny ? DENY : ALLOW };
}
