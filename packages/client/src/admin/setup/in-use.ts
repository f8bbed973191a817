// Deleting the wrong line of a set-up stops a running service, so a plan names the clients that a change of rules cuts off.
import { escapeControlCharacters, pb } from "@ottla/protocol";
import { fromWire } from "../access/acls.ts";
import { callLimits } from "../call-options.ts";
import { nullIfRejected } from "../configs/estimate-deletion.ts";
import { isAbout, lossOf, type RuleChange } from "./lock-out.ts";
import type { Planning } from "./planning.ts";
import type { Rule } from "./rights.ts";

/** A revocation may be urgent, so the search is short. */
const TIMEOUT_MS = 2_000;
const CLIENTS_PER_RULE = 10;
const ROLES: Partial<Record<Rule["operation"], string>> = {
  read: "reader",
  write: "writer",
  idempotentWrite: "writer",
  describe: "observer",
  describeConfigs: "observer",
};

/** A permission that a client has used. Its `host` is the client's. */
type Use = Rule & Pick<pb.PermissionUse, "clientId" | "lastMs">;

/** @returns for each changed rule, a line about each client that has used a permission and no longer may */
export async function findCutOff(
  planning: Planning,
  { before, after, added, removed, superUsers }: RuleChange,
): Promise<Map<Rule, string[]>> {
  const revoking = [...removed.filter(({ deny }) => !deny), ...added.filter(({ deny }) => deny)];
  // Kafka does not report as which users its clients have logged in.
  if (revoking.length === 0 || !planning.cluster.isOttla) return new Map();
  const uses = await askBrokers(planning, [...new Set(revoking.map(({ principal }) => principal))]);
  const losses = uses.flatMap((use) => {
    const { operation, principal } = use;
    if (operation === "all" || superUsers.includes(principal) || !revoking.some((rule) => isAbout(rule, use))) return [];
    const { how, rules } = lossOf({ ...use, operation }, before, after, false);
    return how === "revoked" && rules[0] !== undefined ? { rule: rules[0], use } : [];
  });
  return new Map(
    Array.from(
      Map.groupBy(losses, ({ rule }) => rule),
      ([rule, same]) => [rule, linesOf(same.map(({ use }) => use))],
    ),
  );
}

async function askBrokers({ cluster, call, warnings }: Planning, usesOf: string[]): Promise<Use[]> {
  const { brokers } = await cluster.call("metadata", { case: "metadata", value: pb.MetadataCall.create() }, callLimits(call));
  const answers = await Promise.all(
    brokers.map(({ nodeId: node }) => {
      const limits = { ...callLimits(call), timeoutMs: TIMEOUT_MS, node, native: true };
      return cluster.call("describeAcls", { case: "describeAcls", value: { filter: undefined, usesOf } }, limits).catch(nullIfRejected);
    }),
  );
  if (!answers.every((answer) => answer?.hasAllUses))
    warnings.push("Clients that are not named here may use the revoked permissions too: not every broker tells you of all its clients");
  return answers
    .flatMap((answer) => answer?.uses ?? [])
    .flatMap(({ permission, ...use }) => (permission ? { ...fromWire(permission), ...use } : []));
}

/**
 * One line for each client, with the most recent first. Reading or writing is named in preference to describing, which every client does.
 */
function linesOf(uses: readonly Use[]): string[] {
  const isDescribe = ({ operation }: Use): number => Number(operation === "describe");
  const sorted = uses.toSorted((one, other) => isDescribe(one) - isDescribe(other) || other.lastMs - one.lastMs);
  const byClient = Map.groupBy(sorted, ({ principal, clientId, host }) => JSON.stringify([principal, clientId, host]));
  const latest = [...byClient.values()].flatMap((same) => same.slice(0, 1));
  const lines = latest.slice(0, CLIENTS_PER_RULE).map(({ resourceType, resource, operation, clientId, host, principal, lastMs }) => {
    const what = resourceType === "topic" ? resource : resourceType === "cluster" ? "the cluster" : `${resourceType} ${resource}`;
    const who = `${ROLES[operation] ?? "administrator"} ${clientId || "without a client id"} at ${host}`;
    // oxlint-disable-next-line no-restricted-globals -- This formats a given time, and reads no clock.
    return escapeControlCharacters(`${what}: ${who}, ${principal}, last seen ${new Date(lastMs).toISOString()}`);
  });
  return latest.length > lines.length ? [...lines, `this rule: ${latest.length - lines.length} more are not listed`] : lines;
}
