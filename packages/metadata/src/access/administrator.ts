import { accessOperations, CLUSTER_RESOURCE, WILDCARD_PRINCIPAL, patternTypes, resourceTypes, type pb } from "@ottla/protocol";
import { coversOperation, type Acls } from "./acls.ts";
import type { AccessPolicy } from "./decide.ts";
import { coversHost } from "./hosts.ts";

/** Matches the ACLs on the cluster resource, which govern who may change ACLs, users and the cluster. */
const clusterRules: pb.AclFilter = {
  resourceType: resourceTypes.cluster,
  resource: CLUSTER_RESOURCE,
  patternType: patternTypes.match,
  principal: undefined,
  host: undefined,
  operation: undefined,
  deny: undefined,
};

/** Whether at least one principal may change the ACLs. */
export function hasAdministrator(acls: Acls, { superUsers, allowWithoutAcl }: AccessPolicy): boolean {
  if (superUsers.size > 0) return true;
  const rules = acls.matching(clusterRules);
  if (rules.length === 0) return allowWithoutAcl;
  const [denying, allowing] = [true, false].map((deny) =>
    rules.filter((acl) => acl.deny === deny && coversOperation(acl, accessOperations.alter)),
  );
  // There is an administrator if some allow rule is not entirely overridden by a deny rule.
  return (allowing ?? []).some((allow) => !(denying ?? []).some((deny) => covers(deny, allow)));
}

/** Whether the wide rule applies to every client that the narrow rule applies to. */
function covers(wide: pb.Acl, narrow: pb.Acl): boolean {
  return (wide.principal === WILDCARD_PRINCIPAL || wide.principal === narrow.principal) && coversHost(wide.host, narrow.host);
}
