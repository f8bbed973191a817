import { accessPolicy, hasAdministrator } from "@ottla/metadata";
import { aclAsCommandArguments, ProtocolError, resourceTypes, type pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";

/** A filter can match any number of ACLs, and the message must stay short. */
const COMMANDS_MAX = 10;

type AclRecord = Extract<pb.MetadataRecord["record"], { case: "acl" | "removeAcl" }>;

/**
 * Returns a function that writes ACL changes. It refuses a change that would lock out all administrators, leaving no principal that may
 * alter ACLs. If there was no administrator before, nothing is refused.
 * @param force accepts every change
 */
export function writerWithoutLockout({ entry, config }: Context, force: boolean): (records: readonly AclRecord[]) => void {
  const policy = accessPolicy(config);
  const { acls } = entry.state;
  const guarded = !force && config.authorizerClassName !== "" && hasAdministrator(acls, policy);
  return (records) => {
    const savepoint = entry.mark();
    for (const record of records) entry.write(record);
    const onCluster = guarded ? records.filter(({ value }) => value.acl?.resourceType === resourceTypes.cluster) : [];
    if (onCluster.length === 0 || hasAdministrator(acls, policy)) return;
    entry.rollBack(savepoint);
    const commands = onCluster
      .slice(0, COMMANDS_MAX)
      .flatMap(({ case: kind, value: { acl } }) =>
        acl ? `ottla acl ${kind === "acl" ? "" : "remove "}${aclAsCommandArguments(acl)} --force` : [],
      );
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Nobody could change the rules any more: first grant a user that permission with ottla acl allow NAME alter cluster, or add a super user to super.users; to make the change anyway, run: ${commands.join(" && ")}`,
    );
  };
}
