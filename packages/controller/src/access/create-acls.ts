import { ProtocolError, type pb } from "@ottla/protocol";
import { bounds, METADATA_VERSION_WITH_ACLS } from "@ottla/metadata";
import { requireMetadataVersion } from "../cluster/metadata-version.ts";
import type { Context } from "../commands/context.ts";
import { outcomeOf } from "../commands/outcome.ts";
import { checkAcl } from "./check-acl.ts";
import { writerWithoutLockout } from "./lockout.ts";

/** Limited because every node holds all ACLs in memory. */
const MAX_ACLS = bounds.acls.limit;

/** Creates ACLs. As in Kafka, creating an ACL that already exists succeeds. `force` allows ACLs that lock out all administrators, and
 * `withIneffective` allows ACLs that could never have an effect. */
export function createAcls(context: Context, { acls, force, withIneffective }: pb.CreateAclsCall): pb.CreateAclsAnswer {
  const { entry } = context;
  // METADATA_VERSION_WITH_ACLS is the first metadata.version with ACLs. The text begins the error message for a cluster that runs an older
  // one.
  requireMetadataVersion(entry.state, METADATA_VERSION_WITH_ACLS, "ACLs are supported");
  const write = writerWithoutLockout(context, force);
  return {
    outcomes: acls.map((acl) =>
      outcomeOf(() => {
        checkAcl(acl, withIneffective);
        if (entry.state.acls.has(acl)) return;
        if (entry.state.acls.size >= MAX_ACLS)
          throw new ProtocolError(
            "POLICY_VIOLATION",
            `The cluster allows at most ${MAX_ACLS} ACLs: remove some with "ottla acl remove", or replace several with one prefixed ACL`,
          );
        write([{ case: "acl", value: { acl } }]);
      }),
    ),
  };
}
