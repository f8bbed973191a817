import { isHost } from "@ottla/metadata";
import { checkAcl, ProtocolError, type pb } from "@ottla/protocol";
import { metadataLimits } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import { outcomeOf } from "../commands/outcome.ts";
import { writerWithoutLockout } from "./lockout.ts";

/** Creates ACLs. As in Kafka, creating an ACL that already exists succeeds. `force` allows ACLs that lock out all administrators, and
 * `withIneffective` allows ACLs that could never have an effect. */
export function createAcls(context: Context, { acls, force, withIneffective }: pb.CreateAclsCall): pb.CreateAclsAnswer {
  const { entry } = context;
  const limit = metadataLimits(context.config).acls;
  const write = writerWithoutLockout(context, force);
  return {
    outcomes: acls.map((acl) =>
      outcomeOf(() => {
        checkAcl(acl, isHost, withIneffective);
        if (entry.state.acls.has(acl)) return;
        if (entry.state.acls.size >= limit)
          throw new ProtocolError(
            "POLICY_VIOLATION",
            `The cluster allows at most ${limit} ACLs: remove some with "ottla acl remove", replace several with one prefixed ACL, or give the controllers more memory`,
          );
        write([{ case: "acl", value: { acl } }]);
      }),
    ),
  };
}
