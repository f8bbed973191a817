// Deleting the wrong line of a set-up stops a running service, so a plan names the clients that a change of rules cuts off.
import {
  ANONYMOUS,
  CLUSTER_RESOURCE,
  escapeControlCharacters,
  recentClientLines,
  type TopicClient,
  WILDCARD_PRINCIPAL,
} from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import type { AccessQuestion } from "../access/api.ts";
import type { ClusterChange } from "../cluster/changes.ts";
import { nullIfRejected } from "../configs/estimate-deletion.ts";
import type { TransactionListing } from "../transactions/api.ts";
import { isAbout, lossOf, type RuleChange } from "./lock-out.ts";
import type { Planning } from "./planning.ts";
import type { Rule } from "./rights.ts";

/** A revocation may be urgent, so the search is short. */
const TOPICS_MAX = 32;
const TOPICS_AT_ONCE = 16;
const CHANGES_MAX = 5_000;
const ADMINISTRATORS_MAX = 10;
const TIMEOUT_MS = 2_000;

type Permission = Omit<AccessQuestion, "principal">;

interface Search extends Planning {
  readonly briefly: Planning["call"];
  readonly before: readonly Rule[];
  /** The changed rules that take a permission away. */
  readonly revoking: readonly Rule[];
  /** The changed rule by which the user loses the permission, if it does. */
  readonly ruleAgainst: (principal: string, permission: Permission) => Rule | undefined;
  readonly note: (rule: Rule, lines: readonly string[]) => void;
}

/** @returns for each changed rule, a line about each client that has used a permission and no longer may */
export async function findCutOff(
  planning: Planning,
  { before, after, added, removed, superUsers }: RuleChange,
): Promise<Map<Rule, string[]>> {
  const found = new Map<Rule, string[]>();
  const revoking = [...removed.filter(({ deny }) => !deny), ...added.filter(({ deny }) => deny)];
  // Kafka does not report as which users its clients have logged in.
  if (revoking.length === 0 || !planning.cluster.isOttla) return found;
  const search: Search = {
    ...planning,
    briefly: { ...planning.call, timeoutMs: TIMEOUT_MS },
    before,
    revoking,
    ruleAgainst(principal, permission) {
      const { how, rules } = lossOf({ principal, ...permission }, before, after, false);
      return how === "revoked" && !superUsers.includes(principal) ? rules[0] : undefined;
    },
    note: (rule, lines) => found.set(rule, [...new Set([...(found.get(rule) ?? []), ...lines])].toSorted()),
  };
  await Promise.all([findReadersAndWriters(search), findAdministrators(search)]);
  return found;
}

/** Only the brokers of a topic record the user of a client. So the users of groups and transactional ids are found through their topics. */
async function findReadersAndWriters(search: Search): Promise<void> {
  const { admin, call, briefly, warnings, before, ruleAgainst, note } = search;
  const revoking = search.revoking.filter(({ operation }) => ["read", "write", "all"].includes(operation));
  if (revoking.length === 0) return;
  const [ofGroups, transactions] = await Promise.all([topicsOfGroups(search, revoking), transactionsOf(search, revoking)]);
  if (ofGroups === null || transactions === null)
    warnings.push("It is unknown whether clients use the revoked permissions on groups and transactional ids");
  const producers = transactions?.length ? revoking.filter(({ resourceType }) => resourceType === "transactionalId") : [];
  const isOfProducer = ({ principal, operation }: Rule): boolean =>
    ["write", "all"].includes(operation) &&
    producers.some((rule) => rule.principal === principal || [rule.principal, principal].includes(WILDCARD_PRINCIPAL));
  const rules = [...revoking, ...before.filter(isOfProducer)];
  const all = await admin.listTopics(call);
  const topics = [...new Set([...(ofGroups ?? []), ...all.filter((resource) => covers(rules, "topic", resource))])];
  let unknown = Math.max(0, topics.length - TOPICS_MAX);
  await forEachConcurrently(topics.slice(0, TOPICS_MAX), TOPICS_AT_ONCE, async (topic) => {
    const seen = await admin.describeTopicClients(topic, briefly).catch(nullIfRejected);
    if (seen === null || seen.missingBrokers.length > 0) unknown++;
    if (seen === null) return;
    const usedBy = ({ role, groups, clientId, host }: TopicClient): Permission[] => {
      const ids = (transactions ?? []).filter((each) => role === "writer" && each.clientId === clientId && each.clientHost === host);
      return [
        { operation: role === "writer" ? "write" : "read", resourceType: "topic", resource: topic },
        ...groups.map((resource): Permission => ({ operation: "read", resourceType: "group", resource })),
        ...ids.map(({ transactionalId: resource }): Permission => ({ operation: "write", resourceType: "transactionalId", resource })),
      ];
    };
    // A reader without a rate is known only from its group, which does not tell its user.
    const losses = seen.clients
      .filter(({ bytesPerSecond }) => bytesPerSecond !== null)
      .flatMap((client) => usedBy(client).map((used) => ({ client, rule: ruleAgainst(client.user ?? ANONYMOUS, used) })));
    for (const [rule, same] of Map.groupBy(losses, (loss) => loss.rule)) {
      const clients = [...new Set(same.map(({ client }) => client))];
      const lines = recentClientLines({ ...seen, clients }, isoTime).map((line) => `${topic}: ${line}`);
      if (rule !== undefined) note(rule, lines);
    }
  });
  if (unknown > 0) warnings.push(`For ${unknown} of ${topics.length} topics, it is unknown whether clients use the revoked permissions`);
}

/** @returns the topics that the members of the rules' groups read; null if the cluster does not tell */
async function topicsOfGroups({ admin, briefly: call }: Search, rules: readonly Rule[]): Promise<string[] | null> {
  if (!rules.some(({ resourceType }) => resourceType === "group")) return [];
  const find = async (): Promise<string[]> => {
    const groups = (await admin.listGroups(call)).filter(({ group, members }) => members !== 0 && covers(rules, "group", group));
    const names = groups.map(({ group }) => group);
    const described = names.length === 0 ? [] : await admin.describeGroups(names, call);
    return described.flatMap(({ members }) => members.flatMap(({ assigned }) => assigned.map(({ topic }) => topic)));
  };
  return await find().catch(nullIfRejected);
}

/** @returns null if the cluster does not tell */
async function transactionsOf({ admin, briefly: call }: Search, rules: readonly Rule[]): Promise<TransactionListing[] | null> {
  if (!rules.some(({ resourceType }) => resourceType === "transactionalId")) return [];
  const listed = await admin.listTransactions(call).catch(nullIfRejected);
  const ids = (listed ?? []).map(({ transactionalId }) => transactionalId).filter((id) => covers(rules, "transactionalId", id));
  if (ids.length === 0) return listed && [];
  // Over Kafka's protocol, only Ottla's own description names the client.
  return await admin.describeTransactions(ids, { ...call, native: true }).catch(nullIfRejected);
}

function covers(rules: readonly Rule[], resourceType: Rule["resourceType"], resource: string): boolean {
  return rules.some((acl) => isAbout(acl, { resourceType, resource }));
}

/** The history of changes tells who has used the permissions to create, alter and delete. */
async function findAdministrators({ admin, briefly: call, warnings, revoking, ruleAgainst, note }: Search): Promise<void> {
  if (!revoking.some(({ operation }) => ["create", "alter", "alterConfigs", "delete", "all"].includes(operation))) return;
  const history = await admin.describeChanges({ ...call, limit: CHANGES_MAX }).catch(nullIfRejected);
  if (history === null) return void warnings.push("It is unknown whether clients use the revoked permissions to create, alter or delete");
  const losses = history
    .filter(({ denied, item }) => !denied && item !== "not listed")
    .flatMap((change) => permissionsFor(change).map((used) => ({ change, rule: ruleAgainst(change.user || ANONYMOUS, used) })));
  for (const [rule, same] of Map.groupBy(losses, (loss) => loss.rule)) {
    const lastByClient = new Map(same.map(({ change }) => [JSON.stringify([change.user, change.clientId, change.host]), change]));
    const latest = [...lastByClient.values()].toSorted((one, other) => other.number - one.number).slice(0, ADMINISTRATORS_MAX);
    const lines = latest.map(({ resourceType, resource, clientId, host, user, timeMs }) =>
      escapeControlCharacters(
        `${resourceType === "topic" ? resource : "the cluster"}: administrator ${clientId || "without a client id"} at ${host}, ${user}, last seen ${isoTime(timeMs)}`,
      ),
    );
    if (rule !== undefined) note(rule, lines);
  }
}

/** The permissions that allow a change. Any one of them is enough. */
function permissionsFor({ resourceType, resource, item, after }: ClusterChange): Permission[] {
  const onCluster = (operation: Permission["operation"]): Permission => ({
    operation,
    resourceType: "cluster",
    resource: CLUSTER_RESOURCE,
  });
  if (resourceType === "group") {
    const operation = item === "group" ? "delete" : item === "offsets" ? (after === null ? "delete" : "read") : "alterConfigs";
    return [{ operation, resourceType, resource }];
  }
  if (resourceType === "topic") {
    const onTopic = (operation: Permission["operation"]): Permission => ({ operation, resourceType, resource });
    if (item === "topic") return [onTopic, onCluster].map((on) => on(after === null ? "delete" : "create"));
    if (item === "replicas" || item === "leaders") return [onCluster("alter")];
    return [onTopic(item === "partitions" ? "alter" : item === "start offsets" ? "delete" : "alterConfigs")];
  }
  // The registry's permissions depend on the subject's name, and mostly are those of a topic's writer.
  if (resourceType === "subject") return [];
  return [onCluster(resourceType === "broker" || resourceType === "quota" ? "alterConfigs" : "alter")];
}

function isoTime(ms: number): string {
  // oxlint-disable-next-line no-restricted-globals -- This formats a given time, and reads no clock.
  return new Date(ms).toISOString();
}
