import {
  type AccessOperation,
  accessOperations,
  ALL_OPERATIONS,
  patternTypes,
  type pb,
  ProtocolError,
  type ResourceType,
  resourceTypes,
} from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { enumOption } from "../../options.ts";
import { countdown } from "../call-options.ts";
import { waitForBrokers } from "../propagation.ts";
import { requireSuccess } from "../results.ts";
import type { AccessExplanation, AccessQuestion, Acl, AclDescription, AclFilter } from "./api.ts";

const operationNumbers = { all: ALL_OPERATIONS, ...accessOperations };
const operationNames = new Map(
  Object.entries(operationNumbers).map(([name, number]): [number, AccessOperation | "all"] => [number, name as AccessOperation | "all"]),
);
const typeNames = new Map(Object.entries(resourceTypes).map(([name, number]): [number, ResourceType] => [number, name as ResourceType]));

export async function describeAcls(cluster: Cluster, filter: AclFilter, limits: CallLimits): Promise<AclDescription> {
  const call = { case: "describeAcls", value: { filter: filterOf(filter), usesOf: [] as string[] } } as const;
  const { enabled, superUsers, acls } = await cluster.call("describeAcls", call, limits);
  return { enabled, superUsers, acls: acls.map(fromWire) };
}

/** @param force adds the rules (ACLs) even if they leave nobody with the right to change ACLs
 * @throws AdminError naming each rule that was refused */
export async function createAcls(cluster: Cluster, acls: readonly Acl[], force: boolean, limits: CallLimits): Promise<void> {
  const remaining = countdown(cluster, limits);
  // With `withIneffective: false`, the cluster refuses rules that can never match, such as one with a host name instead of an IP address.
  const call = { case: "createAcls", value: { acls: acls.map(toWire), force, withIneffective: false } } as const;
  const { outcomes } = await cluster.call("createAcls", call, limits);
  const named = outcomes.map((outcome, at) => ({ ...outcome, item: `the rule for ${principalAndResource(acls[at])}` }));
  requireSuccess("create", named, ({ item }) => item);
  await waitForAcl(cluster, acls.at(-1), true, remaining());
}

/** @throws AdminError naming each filter whose rules could not be deleted */
export async function deleteAcls(
  cluster: Cluster,
  filters: readonly AclFilter[],
  options: { force: boolean; validateOnly: boolean },
  limits: CallLimits,
): Promise<Required<Acl>[]> {
  const remaining = countdown(cluster, limits);
  const call = { case: "deleteAcls", value: { ...options, filters: filters.map(filterOf) } } as const;
  const { results } = await cluster.call("deleteAcls", call, limits);
  const named = results.map((result, at) => ({ ...result, item: `the rules for ${principalAndResource(filters[at])}` }));
  const deleted = requireSuccess("delete", named, ({ item }) => item).flatMap(({ acls }) => acls.map(fromWire));
  if (!options.validateOnly) await waitForAcl(cluster, deleted.at(-1), false, remaining());
  return deleted;
}

/** Brokers replay the changes of one call together, so one rule stands for all. */
async function waitForAcl(cluster: Cluster, acl: Acl | undefined, exists: boolean, limits: CallLimits): Promise<void> {
  if (acl === undefined) return;
  const filter = { ...acl, prefixed: acl.prefixed ?? false, host: acl.host ?? "*", deny: acl.deny ?? false };
  await waitForBrokers(cluster, limits, async (atBroker) => {
    const { enabled, acls } = await describeAcls(cluster, filter, atBroker);
    return !enabled || acls.length > 0 === exists;
  });
}

export async function explainAccess(cluster: Cluster, question: AccessQuestion, limits: CallLimits): Promise<AccessExplanation> {
  const { principal, host = "", resource } = question;
  const operation = numberOf("operation", accessOperations, question.operation);
  const resourceType = numberOf("resourceType", resourceTypes, question.resourceType);
  const call = { case: "explainAccess", value: { principal, host, operation, resourceType, resource } } as const;
  const { allowed, reason, acl, caller } = await cluster.call("explainAccess", call, limits);
  return { allowed, reason, acl: acl === undefined ? null : fromWire(acl), ...(principal === "" && caller !== undefined && { caller }) };
}

/** Returns the wire number of an operation or a resource type.
 * @throws OptionError for an unknown name, which an untyped JavaScript caller can pass */
function numberOf<T extends string>(option: string, numbers: Readonly<Record<T, number>>, name: T): number {
  // `enumOption` is used only to check the name. It requires a default, but these options have none.
  const defaultName = name;
  return numbers[enumOption(option, name, defaultName, Object.keys(numbers) as T[])];
}

export function toWire({ principal, operation, resourceType, resource, prefixed = false, host = "*", deny = false }: Acl): pb.Acl {
  return {
    principal,
    operation: numberOf("operation", operationNumbers, operation),
    resourceType: numberOf("resourceType", resourceTypes, resourceType),
    resource,
    prefixed,
    host,
    deny,
  };
}

/** @throws ProtocolError UNSUPPORTED_VERSION for a rule that a newer version has written */
export function fromWire({ operation, resourceType, ...acl }: pb.Acl): Required<Acl> {
  const [operationName, typeName] = [operationNames.get(operation), typeNames.get(resourceType)];
  if (operationName === undefined || typeName === undefined)
    throw new ProtocolError(
      "UNSUPPORTED_VERSION",
      "An ACL has an operation or resource type that this client does not know; upgrade the client",
    );
  return { ...acl, operation: operationName, resourceType: typeName };
}

/**
 * Converts a filter to its wire form. `concerning` selects every rule that applies to `resource`, including prefix and wildcard rules
 * (Kafka's MATCH).
 */
function filterOf({ principal, operation, resourceType, resource, prefixed, host, deny, concerning = false }: AclFilter): pb.AclFilter {
  return {
    principal,
    operation: operation === undefined ? undefined : numberOf("operation", operationNumbers, operation),
    resourceType: resourceType === undefined ? undefined : numberOf("resourceType", resourceTypes, resourceType),
    resource,
    patternType: patternTypes[concerning ? "match" : prefixed === undefined ? "any" : prefixed ? "prefixed" : "literal"],
    host,
    deny,
  };
}

function principalAndResource({ principal = "everybody", resourceType, resource }: AclFilter = {}): string {
  return [principal, "on", resourceType ?? "all resources", ...(resource === undefined ? [] : [`"${resource}"`])].join(" ");
}
