import { requiredRights } from "@ottla/metadata";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { authorizationErrorByTopicId } from "../../access/checks.ts";
import { isBroker } from "../../authentication/identity.ts";
import type { Components } from "../components.ts";
import { hostOf, type Quota, type RequestContext } from "../context.ts";

/** The client id with which a broker writes dead letters. */
export const DEAD_LETTER_CLIENT_ID = "ottla-dead-letters";
/** A client id may have 32,767 bytes. Longer names than this are cut, to bound the memory. */
const NAME_MAX = 255;
const QUIET_PERIOD_MS = 5000;

type KeyFields = [writes: boolean, user: string, clientId: string, host: string, shareGroup: string];

/** The latest key of each connection. A connection's quota stands for it, because its context is copied for many requests. */
const latestKeys = {
  write: new WeakMap<Quota, { clientId: string; group: string; key: string | null }>(),
  read: new WeakMap<Quota, { clientId: string; group: string; key: string | null }>(),
};
const countedPeriods = new WeakMap<Quota, number>();

/**
 * Identifies the sender of a request in `TopicClients`.
 * @returns null for a batch that another broker has forwarded: that broker counts it, because it knows the real client
 */
export function clientKey({ quota, principal, clientId, peer }: RequestContext, role: "write" | "read", group = ""): string | null {
  const keys = latestKeys[role];
  const latest = keys.get(quota);
  if (latest?.clientId === clientId && latest.group === group) return latest.key;
  const fields: KeyFields = [role === "write", principal ?? "", clientId.slice(0, NAME_MAX), hostOf(peer), group.slice(0, NAME_MAX)];
  const key = isBroker(principal) && clientId !== DEAD_LETTER_CLIENT_ID ? null : JSON.stringify(fields);
  keys.set(quota, { clientId, group, key });
  return key;
}

/**
 * Whether a fetch should count its client as a reader of its quiet topics. Doing so every time would take 5 % of a fetch of many topics.
 * It is due for a connection's first fetch in each period, and for a fetch that lasts into a new period, because a connection may have
 * several fetches at once, for different topics.
 */
export function isReaderDue({ quota }: RequestContext, sinceMs: number, nowMs: number): boolean {
  const period = Math.floor(nowMs / QUIET_PERIOD_MS);
  if (period === Math.floor(sinceMs / QUIET_PERIOD_MS) && period === countedPeriods.get(quota)) return false;
  countedPeriods.set(quota, period);
  return true;
}

/** Lists the clients that have written to a topic or read from it at this broker.
 * @throws ProtocolError TOPIC_AUTHORIZATION_FAILED */
export function describeTopicClients(
  components: Components<"access" | "clock" | "image" | "partitions">,
  context: RequestContext,
  call: pb.DescribeTopicClientsCall,
): pb.DescribeTopicClientsAnswer {
  const topicId = uuidFromBytes(call.topicId);
  const denial = authorizationErrorByTopicId(components, context, requiredRights.describeTopicClients, topicId);
  if (denial !== null) throw denial;
  const nowMs = components.clock.wallMs();
  const topic = components.partitions.clients.of(topicId);
  const clients = Array.from(topic?.byKey ?? [], ([key, usage]) => {
    const [writes, user, clientId, host, shareGroup] = JSON.parse(key) as KeyFields;
    return { writes, user, clientId, host, shareGroup, lastSeenMs: Math.floor(usage.lastMs), ...usage.rates(nowMs) };
  });
  return { clients, sinceMs: Math.floor(components.partitions.clients.sinceMs), omittedMs: Math.floor(topic?.omittedMs ?? 0) };
}
