import { checkAcl } from "@ottla/protocol";
import { messageOf } from "@ottla/runtime";
import { toWire } from "../access/acls.ts";
import type { Setup, SetupChange, TopicSetup } from "./api.ts";
import { rejectRepeated } from "./check-shape.ts";
import { findCutOff } from "./in-use.ts";
import { checkRuleChange } from "./lock-out.ts";
import { type Planning, validate } from "./planning.ts";
import { aclsOf, keyOf, principalOf, type Rule, wordsOf } from "./rights.ts";

const HOST = /^(?:\*|(?:[\d.]+|.*:.*?)(?:\/\d+)?)$/;

export async function planUsers(planning: Planning, users: NonNullable<Setup["users"]>, topics: readonly TopicSetup[]): Promise<void> {
  const principals = Object.keys(users).map(principalOf);
  if (principals.length === 0) return;
  rejectRepeated("users", principals);
  const { admin, cluster, call, problems, skipped, warnings, steps } = planning;
  const { enabled, superUsers, acls: before } = await admin.describeAcls({}, call);
  // Without an authorizer, a cluster accepts new rules only over gRPC. They take effect when an authorizer is turned on.
  if (!enabled && !cluster.traits.isAlwaysOttla)
    return void skipped.push("Rights are left out, because this cluster has no authorizer: everybody may do everything");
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
  // `createAcls` has no dry run, so a dry run of `deleteAcls`, which needs the same permission, shows whether the caller has it.
  const mayChange = await validate(planning, admin.deleteAcls([anyChanged], { ...call, validateOnly: true, force: true }));

  const risks = enabled && mayChange ? await checkRuleChange(planning, { before, added, removed, superUsers, topics }) : null;
  const cutOff = enabled ? await findCutOff(planning, { before, added, removed, superUsers }) : null;
  const changeOf = (acl: Rule, isAdded: boolean): SetupChange => ({
    kind: isAdded === acl.deny ? "revoke" : "grant",
    name: acl.principal,
    text: `${isAdded ? "Add" : "Remove"} the rule: ${wordsOf(acl)}`,
    risk: risks?.get(acl) ?? null,
    ...(cutOff?.has(acl) && { cutOff: cutOff.get(acl) ?? [] }),
  });
  // New rules come first, so that a user whose right is replaced is never without one.
  if (added.length > 0) steps.push({ changes: added.map((acl) => changeOf(acl, true)), run: () => admin.createAcls(added, call) });
  if (removed.length > 0) steps.push({ changes: removed.map((acl) => changeOf(acl, false)), run: () => admin.deleteAcls(removed, call) });
}
