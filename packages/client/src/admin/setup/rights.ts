// Converts between the rights of a set-up and ACLs.
import { aclAsCommandArguments, CLUSTER_RESOURCE, operationsOn, type ResourceType } from "@ottla/protocol";
import { toWire } from "../access/acls.ts";
import type { Acl } from "../access/api.ts";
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
  return HAS_TYPE.test(user) ? user : `User:${user}`;
}

/** @returns null if a set-up cannot name the principal: Kafka stores `user:ann`, which would be read as the name of a `User` */
export function userOf(principal: string): string | null {
  return [principal.replace(/^User:/, ""), principal].find((user) => user !== "" && principalOf(user) === principal) ?? null;
}

export function aclsOf(user: string, rights: Rights): Rule[] {
  const named = lists.flatMap(([field, resourceType, operation]) =>
    (rights[field] ?? []).map((item) => {
      const name = typeof item === "string" ? item : item.name;
      const prefixed = name.length > 1 && name.endsWith("*");
      return { operation, resourceType, resource: prefixed ? name.slice(0, -1) : name, prefixed };
    }),
  );
  const onCluster = (rights.cluster ?? []).map((operation) => ({
    operation,
    resourceType: "cluster" as const,
    resource: CLUSTER_RESOURCE,
  }));
  const all: Omit<Acl, "principal">[] = [...named, ...onCluster, ...(rights.acls ?? [])];
  const principal = principalOf(user);
  return all.map(({ prefixed = false, host = "*", deny = false, ...acl }) => ({ ...acl, principal, prefixed, host, deny }));
}

/** The reverse of {@link aclsOf}, for the ACLs of one principal. */
export function rightsOf(acls: readonly Rule[]): Rights {
  const rights: Record<string, unknown[]> = {};
  for (const { operation, resourceType, resource, prefixed, host, deny } of acls) {
    const isPlain = host === "*" && !deny && (prefixed || !/.\*$/s.test(resource));
    const [field] = lists.find((list) => list[1] === resourceType && list[2] === operation) ?? [];
    if (isPlain && field !== undefined) (rights[field] ??= []).push(prefixed ? `${resource}*` : resource);
    else if (isPlain && resourceType === "cluster" && resource === CLUSTER_RESOURCE && !prefixed)
      (rights["cluster"] ??= []).push(operation);
    else {
      const unusual = { ...(prefixed && { prefixed }), ...(host !== "*" && { host }), ...(deny && { deny }) };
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
