// Copies ACLs and quotas, and compares users. ACLs and users that the source removes are removed in the target too.
import type { Acl, Quota } from "@ottla/client";
import { aclToWire, errorOfResponse } from "@ottla/client/internal";
import { ProtocolError } from "@ottla/protocol";
import { splitBySize } from "@ottla/runtime";
import { Revocations, type Users } from "./revocations.ts";
import type { Route } from "./route.ts";
import type { Pair } from "./topics/pairs.ts";

const ITEMS_PER_REQUEST = 500;

type Mode = "copy" | "compare";
/** Resolves to null if the round changes nothing. */
type ReadRevocations = () => Promise<Revocations | null>;

export interface AccessReport {
  /** Sentences about what an operator may have to do by hand. */
  readonly notes: string[];
  /** Why ACLs or quotas could not be copied or compared. `ottla mirror finish` does not complete while there is a failure. */
  readonly failures: string[];
}

export async function followAccess(route: Route, mode: Mode, pairs: readonly Pair[]): Promise<AccessReport> {
  const report: AccessReport = { notes: [], failures: [] };
  let read: Promise<Revocations> | undefined;
  const revocations = (): Promise<Revocations | null> =>
    mode === "compare" ? Promise.resolve(null) : (read ??= Revocations.read(route, pairs));
  for (const [what, follow] of Object.entries({ ACLs: followAcls, quotas: followQuotas, users: followUsers }))
    try {
      report.notes.push(...(await follow(route, mode, revocations)));
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      if (what === "users" || error.error === "UNSUPPORTED_VERSION")
        report.notes.push(`Cannot ${what === "users" ? "compare" : "list"} the ${what}: ${error.message}`);
      else report.failures.push(`Cannot ${mode} the ${what} (pass --no-acls to skip them): ${error.message}`);
    }
  return report;
}

async function followAcls({ source, target }: Route, _: Mode, readRevocations: ReadRevocations): Promise<string[]> {
  const revocations = await readRevocations();
  const original = await source.admin.describeAcls({}, source.limits);
  if (!original.enabled) return [];
  const copy = await target.admin.describeAcls({}, target.limits);
  if (!copy.enabled)
    return [
      "The source has an authorizer and the target has none, so its ACLs are not copied and every client may do everything: set authorizer.class.name",
    ];
  const missing = without(original.acls, copy.acls, aclText);
  const notes: string[] = [];
  const freezing = original.acls.filter(({ deny, operation }) => deny && (operation === "write" || operation === "all")).map(aclText);
  if (freezing.length > 0)
    notes.push(
      `These ACLs deny writes in the target too. If they are only meant to stop writes to the source, run the mirror with --no-acls, and delete them in the target: ${freezing.join("; ")}`,
    );
  const foreign = original.acls.filter(({ principal }) => !principal.startsWith("User:")).map(aclText);
  if (foreign.length > 0) notes.push(`These ACLs have no effect in the target, whose principals are all users: ${foreign.join("; ")}`);
  if (revocations === null) {
    if (missing.length > 0) notes.push(`ACLs that are not copied yet: ${missing.length}`);
  } else {
    await revocations.rememberAcls(original.acls);
    await createAcls(target, missing);
  }
  const revoked = (await revocations?.revokeAcls(original.acls, copy.acls)) ?? [];
  if (revoked.length > 0)
    notes.push(`Deleted these ACLs in the target, because the source has revoked them: ${revoked.map(aclText).join("; ")}`);
  const extra = without(copy.acls, [...original.acls, ...revoked], aclText).map(aclText);
  return extra.length === 0 ? notes : [`Only the target has these ACLs: ${extra.join("; ")}`, ...notes];
}

async function createAcls(target: Route["target"], missing: readonly Required<Acl>[]): Promise<void> {
  // Deny rules go first, so that an allow rule is never in force without the deny rules that restrict it.
  for (const rules of [missing.filter(({ deny }) => deny), missing.filter(({ deny }) => !deny)])
    for (const some of splitBySize(rules, ITEMS_PER_REQUEST, () => 1)) {
      // Kafka accepts ACLs that can never match a request, so the target is told to accept them too.
      const value = { acls: some.map(aclToWire), force: false, withIneffective: true };
      const { outcomes } = await target.cluster.call("createAcls", { case: "createAcls", value }, target.limits);
      for (const outcome of outcomes) if (outcome.errorCode !== 0) throw errorOfResponse(outcome);
    }
}

async function followQuotas({ source, target }: Route, mode: Mode): Promise<string[]> {
  const single = (quotas: readonly Quota[]): Quota[] =>
    quotas.flatMap((quota) => Object.entries(quota.limits).map(([kind, limit]) => ({ ...quota, limits: { [kind]: limit } })));
  const textOf = ({ user, clientId, ip, limits }: Quota): string => JSON.stringify({ user, clientId, ip, limits });
  const missing = without(
    single(await source.admin.listQuotas(source.limits)),
    single(await target.admin.listQuotas(target.limits)),
    textOf,
  );
  if (mode === "compare") return missing.length === 0 ? [] : [`Quotas that are not copied yet: ${missing.length}`];
  for (const quota of missing) await target.admin.alterQuotas([quota], target.limits);
  return [];
}

async function followUsers({ source, target }: Route, _: Mode, readRevocations: ReadRevocations): Promise<string[]> {
  const revocations = await readRevocations();
  const [original, copy] = [await usersOf(source), await usersOf(target)];
  const outdated = await revocations?.revokePasswords(original, copy);
  const deleted = (await revocations?.revokeUsers(original, copy)) ?? [];
  const missing = [...original.keys()].filter((name) => !copy.has(name));
  const note = (text: string, names: readonly string[] = []): string[] =>
    names.length === 0 ? [] : [`${text}: ${names.map((name) => JSON.stringify(name)).join(", ")}`];
  return [
    ...note("Passwords cannot be read, so create these users in the target with `ottla user set`", missing),
    ...note("Deleted these users in the target, because the source has deleted them", deleted),
    ...note("Deleted these users in the target, because the source has changed their passwords", outdated?.deleted),
    ...note("The source has changed the passwords of these users, so change them in the target with `ottla user set`", outdated?.kept),
  ];
}

async function usersOf({ cluster, limits }: Route["target"]): Promise<Users> {
  const { users } = await cluster.call("describeUsers", { case: "describeUsers", value: { users: [] } }, limits);
  return new Map(users.map(({ name, passwordId }) => [name, passwordId]));
}

function aclText({ deny, principal, operation, resourceType, resource, prefixed, host }: Required<Acl>): string {
  return `${deny ? "deny" : "allow"} ${principal} from ${host} ${operation} on ${resourceType} ${prefixed ? "prefix " : ""}${JSON.stringify(resource)}`;
}

function without<T>(items: readonly T[], others: readonly T[], keyOf: (item: T) => string): T[] {
  const keys = new Set(others.map(keyOf));
  return items.filter((item) => !keys.has(keyOf(item)));
}
