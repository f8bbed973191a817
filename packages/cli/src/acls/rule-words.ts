import type { AccessOperation, Acl, ResourceType } from "@ottla/client";
import { parseOperation, parsePrincipal, parseResourceName, parseResourceType } from "@ottla/client/internal";
import {
  accessOperations,
  CLUSTER_RESOURCE,
  editDistance,
  operationsOn,
  formatOperation,
  resourceTypes,
  resourceTypeWord,
} from "@ottla/protocol";
import { UsageError } from "../exit-codes.ts";

export type Operation = Acl["operation"];

export interface Resource {
  readonly resourceType: ResourceType;
  readonly resource: string;
  readonly prefixed: boolean;
}

/** The parsed arguments of an `ottla acl` command: principal, operations and resources. Each may be missing.
 * Messages to the user call an operation a "right". */
export interface AclArguments {
  readonly principal: string | undefined;
  readonly operations: readonly Operation[];
  readonly resources: readonly Resource[];
}

/** Parses the arguments of an `ottla acl` command, in any order: alice read,write topic:orders group:billing.
 * @throws UsageError for an unknown word */
export function parseRuleWords(words: readonly string[]): AclArguments {
  let principal: string | undefined;
  const operations: Operation[] = [];
  const resources: Resource[] = [];
  for (const word of words) {
    // "User:alice" is a principal, although it has the form TYPE:NAME of a resource.
    const wordResources = word.startsWith("User:") ? null : parseResources(word);
    const wordOperations = word.split(",").map(parseOperation);
    if (wordResources !== null) resources.push(...wordResources);
    else if (wordOperations.every((operation) => operation !== undefined)) operations.push(...wordOperations);
    else if (principal === undefined) principal = parsePrincipal(word);
    else throw new UsageError(`"${word}" is neither a right nor a resource; ${advice(word)}`);
  }
  return { principal, operations, resources };
}

/**
 * Pairs each operation with the resources that support it: `read,write topic:orders group:billing` gives read on both and write on the
 * topic.
 * @throws UsageError for an operation that none of the resources supports, and for a resource that supports none of the operations
 */
export function pairOperationsWithResources({
  operations: wanted,
  resources,
}: AclArguments): (Resource & { readonly operation: Operation })[] {
  const supports = ({ resourceType }: Resource, operation: Operation): boolean =>
    operation === "all" || operationsOn[resourceType].includes(operation);
  for (const operation of wanted)
    if (!resources.some((resource) => supports(resource, operation)))
      throw new UsageError(
        `Nobody can ${operationName(operation)} ${resources.map(({ resourceType }) => `a ${typeWordOf(resourceType)}`).join(" or ")}`,
      );
  for (const resource of resources)
    if (!wanted.some((operation) => supports(resource, operation)))
      throw new UsageError(
        `None of these rights exists for a ${typeWordOf(resource.resourceType)}, which has ${["all", ...operationsOn[resource.resourceType].map(operationName)].join(", ")}`,
      );
  return resources.flatMap((resource) => wanted.filter((one) => supports(resource, one)).map((operation) => ({ ...resource, operation })));
}

/** The operation as it is written on the command line, such as `describe-configs`. */
export function operationName(operation: Operation): string {
  return operation === "all" ? operation : formatOperation(accessOperations[operation]);
}

function typeWordOf(type: ResourceType): string {
  return resourceTypeWord(resourceTypes[type]);
}

/**
 * Parses `topic:orders`, `topic:orders-*` (a prefix), `topic:*` (all topics) or `cluster`. Returns null for a word that names no resource.
 */
function parseResources(word: string): Resource[] | null {
  const colon = word.indexOf(":");
  const resourceType = parseResourceType(colon < 0 ? word : word.slice(0, colon));
  if (resourceType === "cluster") return [{ resourceType, resource: CLUSTER_RESOURCE, prefixed: false }];
  if (resourceType === undefined || colon < 0) return null;
  const rest = word.slice(colon + 1);
  // `topic:a,b` names two topics. Other names are not split, because they may contain a comma.
  const names = resourceType === "topic" ? rest.split(",") : [rest];
  return names.map((name) => {
    if (name === "") throw new UsageError(`"${word}" names no ${typeWordOf(resourceType)}; write ${word}NAME, or ${word}* for all`);
    return { resourceType, ...parseResourceName(name) };
  });
}

/** What to write instead of an unknown word. */
function advice(word: string): string {
  const rights = ["all", ...(Object.keys(accessOperations) as AccessOperation[]).map(operationName)];
  const meant = word
    .split(",")
    .map((part) => (parseOperation(part) !== undefined ? part : rights.find((right) => isMisspelt(part, right))));
  if (meant.every((right) => right !== undefined)) return `did you mean ${meant.join(",")}?`;
  return `write topic:${word}, group:${word}, or one of ${rights.join(", ")}`;
}

/** Whether `word` is `right` with at most one wrong letter in four. A word that differs more is probably the name of a topic. */
function isMisspelt(word: string, right: string): boolean {
  return editDistance(word.toLowerCase(), right) <= right.length / 4;
}
