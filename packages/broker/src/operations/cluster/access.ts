import { hashOf } from "@ottla/host";
import { patternTypes, type pb } from "@ottla/protocol";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";

// Read-only admin operations on ACLs, users and quotas. They are answered from this broker's copy of the cluster metadata (`image`).

const matchAll: pb.AclFilter = {
  resourceType: undefined,
  resource: undefined,
  patternType: patternTypes.any,
  principal: undefined,
  host: undefined,
  operation: undefined,
  deny: undefined,
};

export function describeAcls(
  { access, config, image }: Components<"access" | "config" | "image">,
  context: RequestContext,
  { filter, usesOf }: pb.DescribeAclsCall,
): pb.DescribeAclsAnswer {
  const found =
    usesOf.length > 0
      ? { acls: [], ...access.describeUses(context, usesOf) }
      : { acls: image.acls.matching(filter ?? matchAll), uses: [], hasAllUses: false };
  return { enabled: access.hasAuthorizer, superUsers: [...config.superUsers], ...found };
}

/** Explains whether the ACLs allow an operation, and why. An empty `principal` stands for the calling client. */
export function explainAccess(
  { access }: Components<"access">,
  context: RequestContext,
  call: pb.ExplainAccessCall,
): pb.ExplainAccessAnswer {
  return call.principal === "" ? access.explainForCaller(context, call) : access.explain(call);
}

/** Describes the named users, or all. Users that do not exist are left out. */
export function describeUsers(
  { image: { credentials } }: Components<"image">,
  _: RequestContext,
  { users }: pb.DescribeUsersCall,
): pb.DescribeUsersAnswer {
  const names = users.length === 0 ? [...credentials.users()].sort() : [...new Set(users)];
  return {
    users: names.flatMap((name) => {
      const stored = [...(credentials.of(name)?.values() ?? [])].sort((a, b) => a.mechanism - b.mechanism);
      if (stored.length === 0) return [];
      // Each new password has a random salt, so a hash of the salts identifies it. That reveals nothing: SCRAM sends the salt to every
      // client that tries to log in.
      const salts = hashOf("sha256", Buffer.concat(stored.map(({ salt }) => salt)));
      const passwordId = Buffer.from(salts).toString("hex", 0, 8);
      return { name, credentials: stored.map(({ mechanism, iterations, salt }) => ({ mechanism, iterations, salt })), passwordId };
    }),
  };
}

export function describeQuotas({ image }: Components<"image">): pb.DescribeQuotasAnswer {
  return { quotas: [...image.quotas.all()] };
}
