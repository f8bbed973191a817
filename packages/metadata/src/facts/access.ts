import { assert, type pb } from "@ottla/protocol";
import { aclKey } from "../access/acls.ts";
import { quotaKey } from "../access/quotas.ts";
import type { ClusterTables } from "../cluster-tables.ts";
import type { FactKey, FactHandlers } from "./facts.ts";

// A fact is the latest metadata record stored under a key. The first character of the key sets the order of the kinds of facts (see FactKey).
const aclFactKey = ({ acl }: pb.AclRecord): FactKey => `h/acl/${aclKey(ruleOf({ acl }))}`;
const credentialKey = ({ user, mechanism }: pb.RemoveCredentialRecord): FactKey => `i/credential/${mechanism}/${user}`;
const quotaFactKey = ({ entity }: pb.RemoveQuotaRecord): FactKey => `j/quota/${quotaKey(entity)}`;

/** How the records of ACLs, credentials and quotas are keyed and applied to the tables. `after` is null when a fact is removed. The `remove…`
 * entries return the keys to delete. */
export const accessFacts: FactHandlers<ClusterTables, "acl" | "removeAcl" | "credential" | "removeCredential" | "quota" | "removeQuota"> = {
  acl: {
    key: aclFactKey,
    updateTables: ({ value, after }, { acls }) => (after ? acls.set(ruleOf(value)) : acls.delete(ruleOf(value))),
  },
  removeAcl: (record) => [aclFactKey(record)],
  credential: {
    key: credentialKey,
    updateTables: ({ value, after }, { credentials }) => (after ? credentials.set(after) : credentials.delete(value)),
  },
  removeCredential: (record) => [credentialKey(record)],
  quota: {
    key: quotaFactKey,
    updateTables: ({ value, after }, { quotas }) => (after ? quotas.set(after) : quotas.delete(value.entity)),
  },
  removeQuota: (record) => [quotaFactKey(record)],
};

function ruleOf({ acl }: pb.AclRecord): pb.Acl {
  assert(acl !== undefined, "an ACL record has no rule");
  return acl;
}
