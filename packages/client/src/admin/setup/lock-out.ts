// Finds the changes of ACLs that do more than they say: they lock out their author, or open a resource to everybody.
import { ANONYMOUS, CLUSTER_RESOURCE, WILDCARD, WILDCARD_PRINCIPAL } from "@ottla/protocol";
import type { AccessQuestion, Acl } from "../access/api.ts";
import { nullIfRejected } from "../configs/estimate-deletion.ts";
import type { TopicSetup } from "./api.ts";
import { describeAnyBroker, type Planning } from "./planning.ts";
import { type Rule, wordsOf } from "./rights.ts";

const ADMINISTER = { operation: "alter", resourceType: "cluster", resource: CLUSTER_RESOURCE } as const;
export const OPEN_BY_DEFAULT = "allow.everyone.if.no.acl.found";

/** The operations that an ACL allows along with its own. */
const implied: Partial<Record<Acl["operation"], Acl["operation"]>> = {
  read: "describe",
  write: "describe",
  delete: "describe",
  alter: "describe",
  alterConfigs: "describeConfigs",
};

export interface RuleChange {
  readonly before: readonly Rule[];
  readonly after: readonly Rule[];
  readonly added: readonly Rule[];
  readonly removed: readonly Rule[];
  readonly superUsers: readonly string[];
  readonly topics: readonly TopicSetup[];
}

/** Refuses what certainly locks out the caller, and returns the risks of the other changed rules. */
export async function checkRuleChange(planning: Planning, change: RuleChange, mayBeOpen: boolean): Promise<Map<Rule, string>> {
  const { removed, after } = change;
  const risks = new Map<Rule, string>();
  for (const acl of await checkLockOut(planning, change, mayBeOpen))
    risks.set(acl, `Changing "${wordsOf(acl)}" may lock you out: the cluster does not tell whether it applies to you.`);
  for (const acl of mayBeOpen ? removed : []) {
    // No name has a NUL, so this one stands for those with the prefix that have no rule of their own.
    const resource = acl.prefixed ? `${acl.resource}\0` : acl.resource;
    if (!after.some((other) => isAbout(other, { resourceType: acl.resourceType, resource })))
      risks.set(acl, `Removing "${wordsOf(acl)}" leaves its resource without a rule. With ${OPEN_BY_DEFAULT}, everybody may then use it.`);
  }
  return risks;
}

/** @returns null if the cluster does not tell. Apache Kafka shows whether this setting is set, but not its value. */
export async function isOpenByDefault({ admin, call }: Planning): Promise<boolean | null> {
  const entries = await describeAnyBroker(admin, call).catch(nullIfRejected);
  if (entries === null) return null;
  const entry = entries.find(({ name }) => name === OPEN_BY_DEFAULT);
  return entry?.value === null ? null : entry?.value === "true";
}

/** @returns the changed rules that may take away what the caller needs to apply the set-up again */
async function checkLockOut(planning: Planning, change: RuleChange, mayBeOpen: boolean): Promise<Rule[]> {
  const { admin, cluster, user, call } = planning;
  const { before, after, added, superUsers, topics } = change;
  const told = cluster.isOttla ? await admin.explainAccess({ principal: "", ...ADMINISTER }, { ...call, native: true }) : null;
  // A rule may know a certificate's subject in Kafka's spelling, which is not the caller's own name.
  const named = told?.acl?.principal === WILDCARD_PRINCIPAL ? undefined : told?.acl?.principal;
  const caller = named ?? told?.caller ?? (user === undefined ? (cluster.hasIdentity ? undefined : ANONYMOUS) : `User:${user}`);
  // Kafka does not tell which principal it makes of a certificate or a token.
  if (caller === undefined)
    return [...new Set([...before, ...added].map(({ principal }) => principal)).add(WILDCARD_PRINCIPAL)].flatMap(
      (principal) => lossOf({ principal, ...ADMINISTER }, before, after, mayBeOpen).rules,
    );
  // No ACL can lock out a super user. Kafka's protocol does not say who they are, so there we infer it: the caller is a super user if it
  // may administer the cluster without an ACL although an ordinary user would need one.
  const needsNoRule = told?.allowed === true && told.acl === null;
  if (superUsers.includes(caller) || (needsNoRule && (!mayBeOpen || before.some((acl) => isAbout(acl, ADMINISTER))))) return [];
  const isOrdinary = told !== null && (cluster.traits.isAlwaysOttla || !needsNoRule);
  const onTopics = topics.flatMap(({ name, configs = {} }) =>
    (["describe", "describeConfigs"] as const)
      .filter((operation) => operation === "describe" || Object.keys(configs).length > 0)
      .map((operation) => ({ operation, resourceType: "topic" as const, resource: name })),
  );
  const needed: Omit<AccessQuestion, "principal">[] = [ADMINISTER, { ...ADMINISTER, operation: "describe" }, ...onTopics];
  return needed.flatMap((right) => {
    const { how, rules } = lossOf({ principal: caller, ...right }, before, after, mayBeOpen);
    if (how === "perhaps" || (how === "closed" && !isOrdinary)) return rules;
    const rule = wordsOf({ principal: caller, ...right });
    planning.problems.push(`It would lock you out: to apply it again you need "${rule}". Add that right, or apply it as another user`);
    return [];
  });
}

/** A right is lost because it is `revoked`, because the first rule has `closed` an open resource, or `perhaps`, depending on the address. */
interface Loss {
  readonly how: "revoked" | "closed" | "perhaps";
  /** The changed rules that cause it. Empty if the right is not lost. */
  readonly rules: Rule[];
}

export function lossOf(right: AccessQuestion, before: readonly Rule[], after: readonly Rule[], mayBeOpen: boolean): Loss {
  const [old, next] = [before.filter((acl) => isAbout(acl, right)), after.filter((acl) => isAbout(acl, right))];
  const [had, has] = [old.filter((acl) => decides(acl, right)), next.filter((acl) => decides(acl, right))];
  const mayAllow = (acls: Rule[]): boolean => acls.some(({ deny }) => !deny) && !acls.some(({ deny, host }) => deny && host === WILDCARD);
  const staysAllowed = has.some(({ deny, host }) => !deny && host === WILDCARD);
  const newDenials = has.filter((acl) => acl.deny && !had.includes(acl));
  if (mayBeOpen && old.length === 0 && next.length > 0)
    return { how: mayAllow(has) ? "perhaps" : "closed", rules: staysAllowed ? newDenials : next };
  if (!mayAllow(had)) return { how: "perhaps", rules: [] };
  const rules = [...newDenials, ...had.filter((acl) => !staysAllowed && !acl.deny && !has.includes(acl))];
  return { how: mayAllow(has) ? "perhaps" : "revoked", rules };
}

export function isAbout(acl: Rule, { resourceType, resource }: Pick<Acl, "resourceType" | "resource">): boolean {
  return (
    acl.resourceType === resourceType && (acl.prefixed ? resource.startsWith(acl.resource) : [WILDCARD, resource].includes(acl.resource))
  );
}

function decides(acl: Rule, { principal, operation }: AccessQuestion): boolean {
  const operations = [acl.operation, acl.deny ? null : implied[acl.operation]];
  return [principal, WILDCARD_PRINCIPAL].includes(acl.principal) && (acl.operation === "all" || operations.includes(operation));
}
