import { checkAcl, WILDCARD } from "@ottla/protocol";
import { messageOf } from "@ottla/runtime";
import { toWire } from "../access/acls.ts";
import type { Setup, SetupChange, TopicSetup } from "./api.ts";
import { rejectRepeated } from "./check-shape.ts";
import { findCutOff } from "./in-use.ts";
import { checkRuleChange, isAbout, isOpenByDefault, OPEN_BY_DEFAULT } from "./lock-out.ts";
import { type Planning, validate } from "./planning.ts";
import { aclsOf, keyOf, principalOf, type Rule, userOf, wordsOf } from "./rights.ts";

const RULES_SHOWN = 3;

export async function planUsers(planning: Planning, { users, partial }: Setup, topics: readonly TopicSetup[]): Promise<void> {
  if (users === undefined) return;
  const principals = Object.keys(users).map(principalOf);
  if (partial && principals.length === 0) return;
  rejectRepeated("users", principals);
  const { admin, cluster, call, problems, skipped, steps } = planning;
  const { enabled, superUsers, acls: before } = await admin.describeAcls({}, call);
  if (!enabled && principals.length > 0)
    skipped.push("The permissions have no effect, because this cluster has no authorizer: everybody may do everything");
  // Without an authorizer, a cluster accepts new rules only over gRPC. They take effect when an authorizer is turned on.
  if (!enabled && !cluster.traits.isAlwaysOttla) return;

  const wanted = new Map(Object.entries(users).flatMap(([user, rights]) => aclsOf(user, rights).map((acl) => [keyOf(acl), acl])));
  const present = new Set(before.map(keyOf));
  // Should a request succeed only in part, a rule that denies is there before those that it restricts, and stays after them.
  // Administrators come before both, because the cluster rejects any single rule after which nobody may change the rules.
  const rank = ({ deny, resourceType, operation }: Rule): number =>
    deny ? 1 : resourceType === "cluster" && (operation === "alter" || operation === "all") ? 0 : 2;
  const added = [...wanted.values()].filter((acl) => !present.has(keyOf(acl))).toSorted((a, b) => rank(a) - rank(b));
  const named = new Set(principals);
  const unnamed = before.filter(({ principal }) => !named.has(principal) && userOf(principal) !== null);
  // Another team's set-up may have granted these, so they are revoked only if this one says that there is no other.
  if (partial === undefined) skipped.push(...describeUnnamed(unnamed));
  const covered = new Set([...named, ...(partial === false ? unnamed.map(({ principal }) => principal) : [])]);
  const removed = before
    .filter((acl) => covered.has(acl.principal) && !wanted.has(keyOf(acl)))
    .toSorted((a, b) => Number(a.deny) - Number(b.deny));
  const after = [...new Set(before).difference(new Set(removed)), ...added];
  const isOpen = enabled ? await isOpenByDefault(planning) : false;
  for (const { name } of isOpen === true && principals.length > 0 ? topics : [])
    if (!after.some((acl) => isAbout(acl, { resourceType: "topic", resource: name })))
      skipped.push(`Everybody may use topic "${name}", because it has no ACL and ${OPEN_BY_DEFAULT} is true. Grant a permission on it`);
  const [anyChanged] = [...added, ...removed];
  if (anyChanged === undefined) return;
  for (const acl of added)
    try {
      checkAcl(toWire(acl), isHost, !cluster.isOttla);
    } catch (error) {
      problems.push(`Cannot add the rule "${wordsOf(acl)}": ${messageOf(error)}`);
    }
  // `createAcls` has no dry run, so a dry run of `deleteAcls`, which needs the same permission, shows whether the caller has it.
  const mayChange = await validate(planning, admin.deleteAcls([anyChanged], { ...call, validateOnly: true, force: true }));

  const change = { before, after, added, removed, superUsers, topics };
  const risks = enabled && mayChange ? await checkRuleChange(planning, change, isOpen ?? true) : null;
  const cutOff = enabled ? await findCutOff(planning, change) : null;
  const riskOfUnnamed = ({ principal }: Rule): string[] =>
    named.has(principal) ? [] : [`${principal} is not in the set-up, and loses all its rules.`];
  const changeOf = (acl: Rule, isAdded: boolean): SetupChange => ({
    kind: isAdded === acl.deny ? "revoke" : "grant",
    name: acl.principal,
    text: `${isAdded ? "Add" : "Remove"} the rule: ${wordsOf(acl)}`,
    risk: [...riskOfUnnamed(acl), risks?.get(acl) ?? []].flat().join(" ") || null,
    ...(cutOff?.has(acl) && { cutOff: cutOff.get(acl) ?? [] }),
  });
  // New rules come first, so that a user whose right is replaced is never without one.
  if (added.length > 0)
    steps.push({
      changes: added.map((acl) => changeOf(acl, true)),
      adds: { acls: added.length },
      run: () => admin.createAcls(added, call),
    });
  if (removed.length > 0) steps.push({ changes: removed.map((acl) => changeOf(acl, false)), run: () => admin.deleteAcls(removed, call) });
}

function describeUnnamed(acls: readonly Rule[]): string[] {
  return Array.from(
    Map.groupBy(acls, ({ principal }) => principal),
    ([principal, own]) => {
      const rules = [...own.slice(0, RULES_SHOWN).map(wordsOf), ...(own.length > RULES_SHOWN ? [`${own.length - RULES_SHOWN} more`] : [])];
      return `${principal} is not in the set-up, but has rules: ${rules.join("; ")}. To remove them, add ${JSON.stringify(userOf(principal))}: {} to the users. If another set-up covers this user, add "partial": true to this one`;
    },
  );
}

/** `createAcls` has no dry run, so the client must know which hosts the cluster accepts: `*`, an address or a network. */
function isHost(text: string): boolean {
  const [, address = "", bits = "0"] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const isV6 = address.includes(":");
  // A URL has no zone, such as %eth0. It accepts other spellings of an IPv4 address, but gives back only the decimal one.
  const parsed = URL.parse(`http://${isV6 ? `[${address.replace(/%\w+$/, "")}]` : address}`)?.hostname;
  const isAddress = isV6 ? parsed !== undefined : /^[\d.]+$/.test(address) && parsed === address;
  const isV4 = !isV6 || /^\[::ffff:\w+:\w+]$/.test(parsed ?? "");
  return text === WILDCARD || (isAddress && Number(bits) <= (isV4 ? 32 : 128));
}
