// Converts between the rights of a set-up and ACLs.
import {
  aclAsCommandArguments,
  CLUSTER_RESOURCE,
  defaultDeadLetterTopic,
  operationsOn,
  type ResourceType,
  WILDCARD,
} from "@ottla/protocol";
import { toWire } from "../access/acls.ts";
import type { Acl } from "../access/api.ts";
import { parseOperation, parsePrincipal, parseResourceName, parseResourceType } from "../access/words.ts";
import type { Rights, TopicOperation } from "./api.ts";

export type Rule = Required<Acl>;

/** The fields of {@link Rights} that list names, with what each allows. */
const lists: readonly (readonly [TopicOperation | "groups" | "transactionalIds", ResourceType, Acl["operation"]])[] = [
  ...([...operationsOn.topic, "all"] as TopicOperation[]).map((operation) => [operation, "topic", operation] as const),
  ["groups", "group", "read"],
  ["transactionalIds", "transactionalId", "write"],
];
const HAS_TYPE = /^[A-Z]\w*:/;

export function principalOf(user: string): string {
  return HAS_TYPE.test(user) ? user : parsePrincipal(user);
}

/** @returns null if a set-up cannot name the principal: Kafka stores `user:ann`, which would be read as the name of a `User` */
export function userOf(principal: string): string | null {
  return [principal.replace(/^User:/, ""), principal].find((user) => user !== "" && principalOf(user) === principal) ?? null;
}

export function aclsOf(user: string, rights: Rights): Rule[] {
  const named = lists.flatMap(([field, resourceType, operation]) =>
    (rights[field] ?? []).map((item) => ({ operation, resourceType, resource: typeof item === "string" ? item : item.name })),
  );
  const onCluster = (rights.cluster ?? []).map((operation) => ({
    operation,
    resourceType: "cluster" as const,
    resource: CLUSTER_RESOURCE,
  }));
  const all: Omit<Acl, "principal">[] = [
    ...named,
    ...(rights.shareGroups ?? []).flatMap(aclsOfWorker),
    ...onCluster,
    ...(rights.acls ?? []),
  ];
  const principal = principalOf(user);
  return all.map(({ operation, resourceType, resource, prefixed, host = "*", deny = false }) => ({
    principal,
    operation: parseOperation(operation) ?? operation,
    resourceType: parseResourceType(resourceType) ?? resourceType,
    ...(prefixed === undefined ? parseResourceName(resource) : { resource, prefixed }),
    host,
    deny,
  }));
}

function aclsOfWorker(name: string): Omit<Acl, "principal">[] {
  const group = parseResourceName(name);
  const prefixed = group.prefixed || name === WILDCARD;
  const topic = defaultDeadLetterTopic(name === WILDCARD ? "" : group.resource);
  // The name of a dead-letter topic may end with a hash of its group's whole name. That hash is of no use in a prefix of group names.
  const resource = prefixed ? topic.replace(/--[\da-f]{16}$/, "") : topic;
  return [
    { operation: "read", resourceType: "group", ...group },
    ...(["create", "write"] as const).map((operation) => ({ operation, resourceType: "topic" as const, resource, prefixed })),
  ];
}

/** The reverse of {@link aclsOf}, for the ACLs of one principal. */
export function rightsOf(acls: readonly Rule[]): Rights {
  const rights: Record<string, unknown[]> = {};
  for (const { operation, resourceType, resource, prefixed, host, deny } of acls) {
    const name = prefixed ? `${resource}*` : resource;
    const isUnambiguous = parseResourceName(name).resource === resource;
    const isPlain = host === "*" && !deny && isUnambiguous;
    const [field] = lists.find((list) => list[1] === resourceType && list[2] === operation) ?? [];
    if (isPlain && field !== undefined) (rights[field] ??= []).push(name);
    else if (isPlain && resourceType === "cluster" && resource === CLUSTER_RESOURCE && !prefixed)
      (rights["cluster"] ??= []).push(operation);
    else {
      const unusual = { ...((prefixed || !isUnambiguous) && { prefixed }), ...(host !== "*" && { host }), ...(deny && { deny }) };
      (rights["acls"] ??= []).push({ operation, resourceType, resource, ...unusual });
    }
  }
  return rights;
}

export function keyOf({ principal, resourceType, resource, prefixed, operation, host, deny }: Rule): string {
  return JSON.stringify([principal, resourceType, resource, prefixed, operation, host, deny]);
}

export function wordsOf(acl: Acl): string {
  return aclAsCommandArguments(toWire(acl));
}
