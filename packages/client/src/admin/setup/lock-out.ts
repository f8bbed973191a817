// Finds out whether changes of ACLs take away what their author needs to apply the set-up again.
import { WILDCARD, WILDCARD_PRINCIPAL } from "@ottla/protocol";
import type { AccessQuestion, Acl } from "../access/api.ts";

type Rule = Required<Acl>;

/** The operations that an ACL allows along with its own. */
const implied: Partial<Record<Acl["operation"], Acl["operation"]>> = {
  read: "describe",
  write: "describe",
  delete: "describe",
  alter: "describe",
  alterConfigs: "describeConfigs",
};

/**
 * @param isOrdinary whether the principal is known to be no super user
 * @returns `certain` if the change takes the right away; or else the changed rules that may, depending on the client's address
 */
export function lossOf(right: AccessQuestion, before: readonly Rule[], after: readonly Rule[], isOrdinary: boolean): "certain" | Rule[] {
  const [old, next] = [before.filter((acl) => isAbout(acl, right)), after.filter((acl) => isAbout(acl, right))];
  const [had, has] = [old.filter((acl) => decides(acl, right)), next.filter((acl) => decides(acl, right))];
  const mayAllow = (acls: Rule[]): boolean => acls.some(({ deny }) => !deny) && !acls.some(({ deny, host }) => deny && host === WILDCARD);
  // With allow.everyone.if.no.acl.found, the first rule for a resource closes it to all others.
  const isClosed = isOrdinary && old.length === 0 && next.length > 0;
  if (!isClosed && !mayAllow(had)) return [];
  if (!mayAllow(has)) return "certain";
  const staysAllowed = has.some(({ deny, host }) => !deny && host === WILDCARD);
  return [...has.filter((acl) => acl.deny && !had.includes(acl)), ...had.filter((acl) => !staysAllowed && !acl.deny && !has.includes(acl))];
}

function isAbout(acl: Rule, { resourceType, resource }: AccessQuestion): boolean {
  return (
    acl.resourceType === resourceType && (acl.prefixed ? resource.startsWith(acl.resource) : [WILDCARD, resource].includes(acl.resource))
  );
}

function decides(acl: Rule, { principal, operation }: AccessQuestion): boolean {
  const operations = [acl.operation, acl.deny ? null : implied[acl.operation]];
  return [principal, WILDCARD_PRINCIPAL].includes(acl.principal) && (acl.operation === "all" || operations.includes(operation));
}
