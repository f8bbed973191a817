// What a read-only gateway allows. These are allow lists, so that a new method or call counts as a change until it is added here.
import type { Admin } from "@ottla/client";

export const READ_ONLY_CONSOLE = "this console is read-only; start ottla console with --allow-writes";

const readingMethods: ReadonlySet<string> = new Set<keyof Admin>([
  "describeAcls",
  "describeBackup",
  "describeBalance",
  "describeChanges",
  "describeCluster",
  "describeConfigs",
  "describeEvents",
  "describeGroupConfigs",
  "describeGroups",
  "describeHealth",
  "describeLogDirs",
  "describeQuorum",
  "describeTopicClients",
  "describeTopics",
  "describeTraffic",
  "describeTransactions",
  "estimateDeletion",
  "explainAccess",
  "fetchGroupOffsets",
  "groupHistory",
  "groupLag",
  "groupLagHistory",
  "listGroups",
  "listOffsets",
  "listQuotas",
  "listReassignments",
  "listTopics",
  "listTransactions",
  "listUsers",
  "planBalance",
  "planGroupReset",
  "shareProgress",
]);

const readingCalls: ReadonlySet<string> = new Set([
  "describeAcls",
  "describeBackup",
  "describeBalance",
  "describeChanges",
  "describeCluster",
  "describeConfigs",
  "describeEvents",
  "describeGroups",
  "describeLogDirs",
  "describeQuorum",
  "describeQuotas",
  "describeShareOffsets",
  "describeTopicClients",
  "describeTraffic",
  "describeTransactions",
  "describeUsers",
  "explainAccess",
  "fetchOffsets",
  "groupHistory",
  "groupLagHistory",
  "listGroups",
  "listOffsets",
  "metadata",
]);

/** Whether a method of `Admin` changes nothing. */
export function isReadingMethod(method: string): boolean {
  return readingMethods.has(method);
}

/** Whether a call of client.proto changes nothing. */
export function isReadingCall(name: string, request: unknown): boolean {
  // Asking for the metadata of a topic can create it.
  const mayCreateTopic =
    typeof request === "object" && request !== null && "allowAutoCreation" in request && request.allowAutoCreation !== false;
  return readingCalls.has(name) && !mayCreateTopic;
}
