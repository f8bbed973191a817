import { messageOf } from "@ottla/host";
import { type Acls, decideAccess } from "@ottla/metadata";
import {
  accessOperations,
  kafka,
  patternSkipsTopic,
  type pb,
  ProtocolError,
  resourceTypes,
  sentBackTopic,
  type Uuid,
} from "@ottla/protocol";
import { RE2JS } from "re2js";
import type { Group } from "../../state/groups.ts";
import type { State } from "../../state/state.ts";

const MAX_PATTERN_LENGTH = 1000;
const NO_SUPER_USERS: ReadonlySet<string> = new Set();

/**
 * The topics that a consumer subscribes to and that exist, by name or by pattern. A pattern does not match topics that the consumer may not
 * describe, nor default dead-letter topics unless it names them.
 */
export function subscribedTopics({ topics, acls }: State, { subscription, reader }: pb.ConsumerState): Set<Uuid> {
  const subscribed = new Set<Uuid>();
  const { topics: names = [], pattern = "" } = subscription ?? {};
  for (const name of names) {
    const topic = topics.byName(name);
    if (topic) subscribed.add(topic.id);
  }
  if (pattern === "") return subscribed;
  for (const id of topics.matching(pattern, compilePattern)) {
    const name = topics.get(id)?.name ?? "";
    // Without a reader, whose ACLs limit the matches, every matching topic counts.
    if (!patternSkipsTopic(pattern, name) && (reader === undefined || mayDescribe(acls, reader, name))) subscribed.add(id);
  }
  return subscribed;
}

/**
 * The topics that the members of a group subscribe to, and those of the dead letters that were sent back to it from there; null if a
 * member's subscription cannot be decoded, as for members that are not consumers.
 */
export function topicsReadBy(state: State, { record, members }: Group): Set<Uuid> | null {
  const topics = new Set<Uuid>();
  for (const { consumer, protocols } of members.values()) {
    // `consumer` is set for a member with the consumer group protocol (KIP-848). A classic member has its subscription in its protocol
    // metadata.
    if (consumer) {
      for (const id of subscribedTopics(state, consumer)) topics.add(id);
      continue;
    }
    const metadata = protocols.find(({ name }) => name === record.protocol)?.metadata ?? protocols[0]?.metadata;
    const subscription = metadata && kafka.decodeSubscription(metadata);
    if (!subscription) return null;
    for (const name of subscription.topics) {
      const topic = state.topics.byName(name);
      if (topic) topics.add(topic.id);
    }
  }
  return topics.union(sentBackTopicsOf(state, record.group, topics));
}

/** The topics of the dead letters that were sent back to a group. Its members read them beside the originals, without subscribing. */
export function sentBackTopicsOf(state: State, group: string, originals: ReadonlySet<Uuid>): Set<Uuid> {
  const names = [...originals].flatMap((id) => state.topics.get(id)?.name ?? []);
  return new Set(names.flatMap((name) => state.topics.byName(sentBackTopic(group, name))?.id ?? []));
}

function mayDescribe(acls: Acls, { principal, host, seesWithoutRule: allowWithoutAcl }: pb.Reader, resource: string): boolean {
  const request = { principal, host, operation: accessOperations.describe, resourceType: resourceTypes.topic, resource };
  return decideAccess(acls, { superUsers: NO_SUPER_USERS, allowWithoutAcl }, request).allowed;
}

/** Compiles a client's pattern with RE2, which matches in linear time whatever the expression is.
 * @throws ProtocolError INVALID_REGULAR_EXPRESSION */
export function compilePattern(pattern: string): RE2JS {
  const refused = (why: string): ProtocolError =>
    new ProtocolError("INVALID_REGULAR_EXPRESSION", `Cannot subscribe to the pattern "${pattern.slice(0, 100)}": ${why}`);
  if (pattern.length > MAX_PATTERN_LENGTH) throw refused(`it has ${pattern.length} characters, the limit is ${MAX_PATTERN_LENGTH}`);
  try {
    return RE2JS.compile(pattern);
  } catch (error) {
    throw refused(`${messageOf(error)} (the syntax is RE2's)`);
  }
}
