// The words in which people write ACLs and quotas. Set-ups and the commands share them, so that a word means the same in both.
import { type AccessOperation, accessOperations, type ResourceType, resourceTypes, WILDCARD, WILDCARD_PRINCIPAL } from "@ottla/protocol";
import type { Acl, QuotaTarget } from "./api.ts";

const EVERYBODY = ["everybody", "everyone", "anybody", WILDCARD];
const operationsByWord = new Map<string, Acl["operation"]>([
  ["all", "all"],
  ["produce", "write"],
  ["consume", "read"],
  ...(Object.keys(accessOperations) as AccessOperation[]).map((name): [string, AccessOperation] => [normalize(name), name]),
]);
const typesByWord = new Map<string, ResourceType>([
  ["topics", "topic"],
  ["groups", "group"],
  ["consumergroup", "group"],
  ["txn", "transactionalId"],
  ...(Object.keys(resourceTypes) as ResourceType[]).map((name): [string, ResourceType] => [normalize(name), name]),
]);

/** Reads alice, everybody, or User:everybody for a user who has that name. */
export function parsePrincipal(word: string): string {
  if (EVERYBODY.includes(word.toLowerCase())) return WILDCARD_PRINCIPAL;
  return word.startsWith("User:") ? word : `User:${word}`;
}

/** describe-configs, DescribeConfigs and DESCRIBE_CONFIGS are the same. */
export function parseOperation(word: string): Acl["operation"] | undefined {
  return operationsByWord.get(normalize(word));
}

export function parseResourceType(word: string): ResourceType | undefined {
  return typesByWord.get(normalize(word));
}

/** A final * makes the name a prefix, unless a backslash escapes it. */
export function parseResourceName(name: string): { resource: string; prefixed: boolean } {
  if (name.endsWith("\\*")) return { resource: `${name.slice(0, -2)}*`, prefixed: false };
  const prefixed = name.length > 1 && name.endsWith("*");
  return { resource: prefixed ? name.slice(0, -1) : name, prefixed };
}

/** Replaces * by null, which selects the default quota. A user is written as in an ACL. */
export function parseQuotaTarget({ user, clientId, ip }: QuotaTarget): QuotaTarget {
  const orDefault = (name: string | null): string | null => (name === WILDCARD ? null : name);
  return {
    ...(user !== undefined && { user: orDefault(user && parsePrincipal(user).slice("User:".length)) }),
    ...(clientId !== undefined && { clientId: orDefault(clientId) }),
    ...(ip !== undefined && { ip: orDefault(ip) }),
  };
}

/** The reverse of {@link parseQuotaTarget}: a user whose name would be read as another gets the prefix `User:`. */
export function escapeQuotaTarget<T extends QuotaTarget>(target: T): T {
  const { user } = target;
  return user && parsePrincipal(user) !== `User:${user}` ? { ...target, user: `User:${user}` } : target;
}

/** The target as the arguments of `ottla quota`: user:alice client:*. */
export function formatQuotaTarget(target: QuotaTarget): string {
  const { user, clientId, ip } = escapeQuotaTarget(target);
  const parts = Object.entries({ user, client: clientId, ip }).filter(([, name]) => name !== undefined);
  return parts.map(([type, name]) => `${type}:${name ?? WILDCARD}`).join(" ");
}

function normalize(word: string): string {
  return word.toLowerCase().replaceAll(/[-_]/g, "");
}
