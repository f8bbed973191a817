// Deleting the wrong line of a set-up stops a running service, so a plan names the clients that a change of rules cuts off.
import { ANONYMOUS, recentClientLines, type TopicClient } from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import { nullIfRejected } from "../configs/estimate-deletion.ts";
import { isAbout, lossOf, type RuleChange } from "./lock-out.ts";
import type { Planning } from "./planning.ts";
import type { Rule } from "./rights.ts";

/** A revocation may be urgent, so the search is short. */
const TOPICS_MAX = 32;
const TOPICS_AT_ONCE = 16;
const TIMEOUT_MS = 2_000;

/** @returns for each changed rule, a line about each client that has read or written a topic and no longer may */
export async function findCutOff(
  { admin, cluster, call, warnings }: Planning,
  { before, after, added, removed, superUsers }: RuleChange,
): Promise<Map<Rule, string[]>> {
  const found = new Map<Rule, string[]>();
  const revoking = [...removed.filter(({ deny }) => !deny), ...added.filter(({ deny }) => deny)].filter(
    ({ resourceType, operation }) => resourceType === "topic" && ["read", "write", "all"].includes(operation),
  );
  // Kafka does not report as which users a topic's clients have logged in.
  if (revoking.length === 0 || !cluster.isOttla) return found;
  const topics = (await admin.listTopics(call)).filter((resource) =>
    revoking.some((acl) => isAbout(acl, { resourceType: "topic", resource })),
  );
  let unknown = Math.max(0, topics.length - TOPICS_MAX);
  await forEachConcurrently(topics.slice(0, TOPICS_MAX), TOPICS_AT_ONCE, async (resource) => {
    const seen = await admin.describeTopicClients(resource, { ...call, timeoutMs: TIMEOUT_MS }).catch(nullIfRejected);
    if (seen === null || seen.missingBrokers.length > 0) unknown++;
    if (seen === null) return;
    const ruleAgainst = ({ user, role, bytesPerSecond }: TopicClient): Rule | undefined => {
      const principal = user ?? ANONYMOUS;
      // A reader without a rate is known only from its group, which does not tell its user.
      if (bytesPerSecond === null || superUsers.includes(principal)) return undefined;
      const operation = role === "writer" ? "write" : "read";
      const { how, rules } = lossOf({ principal, operation, resourceType: "topic", resource }, before, after, false);
      return how === "revoked" ? rules[0] : undefined;
    };
    for (const [rule, clients] of Map.groupBy(seen.clients, ruleAgainst)) {
      const lines = recentClientLines({ ...seen, clients }, isoTime).map((line) => `${resource}: ${line}`);
      if (rule !== undefined) found.set(rule, [...(found.get(rule) ?? []), ...lines].toSorted());
    }
  });
  if (unknown > 0) warnings.push(`For ${unknown} of ${topics.length} topics, it is unknown whether clients use the revoked permissions`);
  return found;
}

function isoTime(ms: number): string {
  // oxlint-disable-next-line no-restricted-globals -- This formats a given time, and reads no clock.
  return new Date(ms).toISOString();
}
