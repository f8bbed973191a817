// As with kafkajs, the results have nulls where their types have text.
import { kafka } from "@ottla/protocol";
import type { AclFilter } from "../api/admin.ts";
import type { Unchecked } from "../api/client.ts";
import { AclOperationTypes, AclPermissionTypes, AclResourceTypes, ResourcePatternTypes } from "../api/enums.ts";
import { filledListOf, memberOf, textOf } from "./arguments.ts";
import { type Call, type Given, send, throwFirst } from "./call.ts";

/** Version 0 knows only literal names. */
const ROUTE = { minVersion: 1, lane: "admin" } as const;

export async function createAcls(call: Call, { acl }: Given<"createAcls">): Promise<boolean> {
  const creations = filledListOf("acl", acl);
  for (const each of creations) {
    toFilter(each);
    for (const field of ["resourceName", "principal", "host"] as const) textOf(field, each[field]);
  }
  const { results } = await send(call, "CreateAcls", (attempt) => attempt.request(kafka.apis.createAcls, { creations }, ROUTE));
  throwFirst(results, () => "create an ACL");
  return true;
}

export async function describeAcls(call: Call, given: AclFilter): Promise<Unchecked> {
  const filter = toFilter(given);
  const response = await send(call, "DescribeAcls", (attempt) => attempt.request(kafka.apis.describeAcls, filter, ROUTE));
  throwFirst([response], () => "describe ACLs");
  return { resources: response.resources.map(renamePatternType) };
}

export async function deleteAcls(call: Call, change: Given<"deleteAcls">): Promise<Unchecked> {
  const filters = filledListOf("filters", change.filters).map(toFilter);
  const { filterResults } = await send(call, "DeleteAcls", (attempt) => attempt.request(kafka.apis.deleteAcls, { filters }, ROUTE));
  for (const each of filterResults) throwFirst([each, ...each.matchingAcls], () => "delete ACLs");
  return { filterResponses: filterResults.map((each) => ({ ...each, matchingAcls: each.matchingAcls.map(renamePatternType) })) };
}

function toFilter(given: AclFilter): kafka.KafkaAclFilter {
  const optional = (field: keyof AclFilter): string | null => (given[field] === undefined ? null : textOf(field, given[field]));
  return {
    resourceTypeFilter: memberOf("resourceType", given.resourceType, AclResourceTypes),
    resourceNameFilter: optional("resourceName"),
    patternTypeFilter: memberOf("resourcePatternType", given.resourcePatternType, ResourcePatternTypes),
    principalFilter: optional("principal"),
    hostFilter: optional("host"),
    operation: memberOf("operation", given.operation, AclOperationTypes),
    permissionType: memberOf("permissionType", given.permissionType, AclPermissionTypes),
  };
}

function renamePatternType({ patternType, ...rest }: { patternType: number }): object {
  return { ...rest, resourcePatternType: patternType };
}
