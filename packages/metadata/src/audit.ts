// What brokers and controllers share of the history of changes, which `ottla cluster changes` shows.
import { ANONYMOUS, escapeControlCharacters, type pb } from "@ottla/protocol";
import type { Logger } from "@ottla/runtime";
import { requiredRights } from "./access/required-rights.ts";

const MAX_NAME_LENGTH = 255;
const MAX_VALUE_LENGTH = 1000;
/** The item of an entry that stands for others which the history lacks. Without a resource, those may concern any topic. */
export const NOT_LISTED = "not listed";

/** Whether this ACL operation is needed only by requests that change something. */
export function isRightToChange(operation: unknown): boolean {
  return operation === "create" || operation === "delete" || operation === "alter" || operation === "alterConfigs";
}

/** The calls and commands with which an administrator changes something. The rights that a call needs decide, so new calls count too. */
export const changingCalls: ReadonlySet<string> = new Set([
  ...Object.entries(requiredRights).flatMap(([name, rights]) => (Object.values(rights).some(isRightToChange) ? name : [])),
  "alterShareOffsets",
  "changeSchemas",
]);

/** What an entry says, apart from who did it and when. */
export type AuditedChange = Pick<pb.AuditEntry, "resourceType" | "resource" | "item"> &
  Partial<Pick<pb.AuditEntry, "topic" | "before" | "after" | "denied">>;

/** Creates an entry of bounded size, without its number and time. */
export function auditEntry({ principal, clientId, host }: pb.Requester, change: AuditedChange): pb.AuditEntry {
  const { resourceType, resource, item, topic = resourceType === "topic" ? resource : "", before = "", after = "" } = change;
  return {
    number: 0,
    timeMs: 0,
    user: cut(principal || ANONYMOUS),
    clientId: cut(clientId),
    host: cut(host),
    denied: change.denied ?? false,
    resourceType,
    resource: cut(resource),
    topic: cut(topic),
    item: cut(item),
    before: cut(before, MAX_VALUE_LENGTH),
    after: cut(after, MAX_VALUE_LENGTH),
  };
}

/** The copy through bytes mends a split surrogate pair, and keeps the slice from holding the whole text in memory. */
function cut(text: string, length = MAX_NAME_LENGTH): string {
  return text.length <= length ? text : Buffer.from(`${text.slice(0, length - 1)}…`).toString();
}

export function logAuditEntry(logger: Logger, entry: pb.AuditEntry, note = ""): void {
  const { user, clientId, host, denied, resourceType, resource, item, before, after } = entry;
  const what = `${item === resourceType ? "" : `${item} of `}${resourceType} ${resource}`.trim();
  const text = denied ? `was denied ${what}${after && `: ${after}`}` : `changed ${what}: ${before || "none"} -> ${after || "none"}`;
  logger.info({ audit: entry }, escapeControlCharacters(`${user} (client "${clientId}" at ${host}) ${text}${note}`));
}

/** The topic whose keys or values a subject of the schema registry describes, by its name. */
export function topicOfSubject(subject: string): string | undefined {
  return /^([\w.-]{1,249})-(?:key|value)$/.exec(subject)?.[1];
}

export function quotaEntityText(entity: readonly pb.QuotaEntity[]): string {
  return entity.map(({ type, name = "(default)" }) => `${type}=${name}`).join(", ");
}
