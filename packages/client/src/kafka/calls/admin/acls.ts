import { errorName, kafka, patternTypes, pb } from "@ottla/protocol";
import type { KafkaAttempt, Route } from "../../attempt.ts";
import { outcomeOf } from "./outcomes.ts";

/** In a filter, this matches every resource type, operation or permission. */
const ANY = 1;
const PERMISSION = { deny: 2, allow: 3 };
/** Version 0 has no prefixes. */
const ROUTE: Route = { minVersion: 1, lane: "admin" };

type KafkaAcl = Omit<kafka.KafkaAclCreation, "resourcePatternType"> & { readonly patternType: number };

export async function describeAcls(attempt: KafkaAttempt, { filter }: pb.DescribeAclsCall): Promise<pb.DescribeAclsAnswer> {
  const {
    errorCode,
    errorMessage: message,
    acls,
  } = await matching(attempt, filter ?? pb.AclFilter.create({ patternType: patternTypes.any }));
  if (errorName(errorCode) === "SECURITY_DISABLED") return { enabled: false, superUsers: [], acls: [], uses: [], hasAllUses: false };
  attempt.check(errorCode, "Cannot describe ACLs", { message });
  return { enabled: true, superUsers: [], acls, uses: [], hasAllUses: false };
}

export async function createAcls(attempt: KafkaAttempt, { acls }: pb.CreateAclsCall): Promise<pb.CreateAclsAnswer> {
  const creations = acls.map(({ resourceType, resource, prefixed, principal, host, operation, deny }) => ({
    resourceType,
    resourceName: resource,
    resourcePatternType: prefixed ? patternTypes.prefixed : patternTypes.literal,
    principal,
    host,
    operation,
    permissionType: deny ? PERMISSION.deny : PERMISSION.allow,
  }));
  return { outcomes: (await attempt.request(kafka.apis.createAcls, { creations }, ROUTE)).results.map(outcomeOf) };
}

export async function deleteAcls(attempt: KafkaAttempt, { filters, validateOnly }: pb.DeleteAclsCall): Promise<pb.DeleteAclsAnswer> {
  if (validateOnly) return { results: await Promise.all(filters.map((filter) => matching(attempt, filter))) };
  const { filterResults } = await attempt.request(kafka.apis.deleteAcls, { filters: filters.map(toFilter) }, ROUTE);
  return {
    results: filterResults.map((result) => ({
      ...outcomeOf([result, ...result.matchingAcls].find(({ errorCode }) => errorCode !== 0) ?? result),
      acls: result.matchingAcls.map(fromKafka),
    })),
  };
}

async function matching(attempt: KafkaAttempt, filter: pb.AclFilter): Promise<pb.DeletedAcls> {
  const response = await attempt.request(kafka.apis.describeAcls, toFilter(filter), { ...ROUTE, lane: "calls" });
  return {
    ...outcomeOf(response),
    acls: response.resources.flatMap((resource) => resource.acls.map((entry) => fromKafka({ ...resource, ...entry }))),
  };
}

function toFilter({ resourceType, resource, patternType, principal, host, operation, deny }: pb.AclFilter): kafka.KafkaAclFilter {
  return {
    resourceTypeFilter: resourceType ?? ANY,
    resourceNameFilter: resource ?? null,
    patternTypeFilter: patternType,
    principalFilter: principal ?? null,
    hostFilter: host ?? null,
    operation: operation ?? ANY,
    permissionType: deny === undefined ? ANY : deny ? PERMISSION.deny : PERMISSION.allow,
  };
}

function fromKafka({ resourceType, resourceName, patternType, principal, host, operation, permissionType }: KafkaAcl): pb.Acl {
  const [prefixed, deny] = [patternType === patternTypes.prefixed, permissionType === PERMISSION.deny];
  return { resourceType, resource: resourceName, prefixed, principal, host, operation, deny };
}
