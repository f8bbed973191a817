import { aclAsCommandArguments, ANONYMOUS, checkAcl, CLUSTER_RESOURCE } from "@ottla/protocol";
import { messageOf } from "@ottla/runtime";
import { toWire } from "../access/acls.ts";
import type { AccessQuestion, Acl } from "../access/api.ts";
import type { Setup, SetupChange, TopicSetup } from "./api.ts";
import { rejectRepeated } from "./check-shape.ts";
import { lossOf } from "./lock-out.ts";
import { type Planning, validate } from "./planning.ts";
import { aclsOf, principalOf } from "./rights.ts";

type Rule = Required<Acl>;

const ADMINISTER = { operation: "alter", resourceType: "cluster", resource: CLUSTER_RESOURCE } as const;
const HOST = /^(?:\*|(?:[\d.]+|.*:.*?)(?:\/\d+)?)$/;

export async function planUsers(planning: Planning, users: NonNullable<Setup["users"]>, topics: readonly TopicSetup[]): Promise<void> {
  const principals = Object.keys(users).map(principalOf);
  if (principals.length === 0) return;
  rejectRepeated("users", principals);
  const { admin, cluster, call, problems, warnings, steps } = planning;
  const { enabled, superUsers, acls: before } = await admin.describeAcls({}, call);
  // Only over gRPC are rules kept for the day on which an authorizer is turned on.
  if (!enabled && !cluster.traits.isAlwaysOttla) return void warnings.push("Rights are left out, because this cluster has no authorizer");
  if (!enabled) warnings.push("Rights have no effect yet, because this cluster has no authorizer");

  const wanted = new Map(Object.entries(users).flatMap(([user, rights]) => aclsOf(user, rights).map((acl) => [keyOf(acl), acl])));
  const present = new Set(before.map(keyOf));
  // Should a request succeed only in part, a rule that denies is there before those that it restricts, and stays after them.
  const added = [...wanted.values()].filter((acl) => !present.has(keyOf(acl))).toSorted((a, b) => Number(b.deny) - Number(a.deny));
  const removed = before
    .filter((acl) => principals.includes(acl.principal) && !wanted.has(keyOf(acl)))
    .toSorted((a, b) => Number(a.deny) - Number(b.deny));
  const [anyChanged] = [...added, ...removed];
  if (anyChanged === undefined) return;
  for (const acl of added)
    try {
      checkAcl(toWire(acl), (host) => HOST.test(host), !cluster.isOttla);
    } catch (error) {
      problems.push(`Cannot add the rule "${wordsOf(acl)}": ${messageOf(error)}`);
    }
  // No call only validates new rules, but this one needs the same permission.
  const mayChange = await validate(planning, admin.deleteAcls([anyChanged], { ...call, validateOnly: true, force: true }));

  const after = [...before.filter((acl) => !removed.includes(acl)), ...added];
  const risky = enabled && mayChange ? await checkLockOut(planning, { before, after, superUsers, principals, topics }) : [];
  const changeOf = (acl: Rule, isAdded: boolean): SetupChange => ({
    kind: isAdded === acl.deny ? "revoke" : "grant",
    name: acl.principal,
    text: `${isAdded ? "Add" : "Remove"} the rule: ${wordsOf(acl)}`,
    risk: risky.includes(acl) ? `Changing "${wordsOf(acl)}" may lock you out: the cluster does not tell whether it applies to you.` : null,
  });
  // New rules come first, so that a user whose right is replaced is never without one.
  if (added.length > 0) steps.push({ changes: added.map((acl) => changeOf(acl, true)), run: () => admin.createAcls(added, call) });
  if (removed.length > 0) steps.push({ changes: removed.map((acl) => changeOf(acl, false)), run: () => admin.deleteAcls(removed, call) });
}

interface RuleChange {
  readonly before: readonly Rule[];
  readonly after: readonly Rule[];
  readonly superUsers: readonly string[];
  readonly principals: readonly string[];
  readonly topics: readonly TopicSetup[];
}

/** Refuses what certainly locks out the caller, and returns the changed rules that may. */
async function checkLockOut(planning: Planning, { before, after, superUsers, principals, topics }: RuleChange): Promise<Rule[]> {
  const { admin, cluster, user, call } = planning;
  const told = cluster.isOttla ? await admin.explainAccess({ principal: "", ...ADMINISTER }, { ...call, native: true }) : null;
  // Kafka does not tell which principal it makes of a certificate or a token.
  const caller = told?.caller ?? (user === undefined ? (cluster.hasIdentity ? undefined : ANONYMOUS) : `User:${user}`);
  if (caller === undefined)
    return principals.flatMap((principal) => {
      const loss = lossOf({ principal, ...ADMINISTER }, before, after, false);
      const changed = [...before.filter((acl) => !after.includes(acl)), ...after.filter((acl) => acl.deny && !before.includes(acl))];
      return loss === "certain" ? changed.filter(({ resourceType }) => resourceType === "cluster") : loss;
    });
  // Only gRPC lists the super users. Otherwise one shows by being allowed without a rule, where rules exist.
  const needsNoRule = told?.allowed === true && told.acl === null;
  if (superUsers.includes(caller) || (needsNoRule && before.some(({ resourceType }) => resourceType === "cluster"))) return [];
  const isOrdinary = told !== null && (cluster.traits.isAlwaysOttla || !needsNoRule);
  const onTopics = topics.flatMap(({ name, configs = {} }) =>
    (["describe", "describeConfigs"] as const)
      .filter((operation) => operation === "describe" || Object.keys(configs).length > 0)
      .map((operation) => ({ operation, resourceType: "topic" as const, resource: name })),
  );
  const needed: Omit<AccessQuestion, "principal">[] = [ADMINISTER, { ...ADMINISTER, operation: "describe" }, ...onTopics];
  return needed.flatMap((right) => {
    const loss = lossOf({ principal: caller, ...right }, before, after, isOrdinary);
    if (loss !== "certain") return loss;
    const rule = wordsOf({ principal: caller, ...right });
    planning.problems.push(`It would lock you out: to apply it again you need "${rule}". Add that right, or apply it as another user`);
    return [];
  });
}

export function keyOf({ principal, resourceType, resource, prefixed, operation, host, deny }: Rule): string {
  return JSON.stringify([principal, resourceType, resource, prefixed, operation, host, deny]);
}

function wordsOf(acl: Acl): string {
  return aclAsCommandArguments(toWire(acl));
}
