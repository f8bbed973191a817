import { accessPolicy, decideAccess, type Requirement, requiredRights } from "@ottla/metadata";
import { accessOperations, ANONYMOUS, CLUSTER_RESOURCE, pb, ProtocolError, resourceTypes, type AccessOperation } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";

type Command = pb.Command["command"];

/** The permissions that each operation requires, by operation name. A command has the same name as its operation. */
const permissionsByOperation: Readonly<Partial<Record<string, Requirement>>> = requiredRights;

/**
 * Checks that the client has the cluster-level permission that its command requires. The broker has checked this already, but its ACLs may
 * be stale. Commands that brokers send on their own behalf have no requester and are not checked.
 * @throws ProtocolError CLUSTER_AUTHORIZATION_FAILED
 */
export function requireClusterPermission({ entry, config, requester }: Context, command: Command): void {
  const { cluster: required, clusterAlternative } = permissionsFor(command) ?? {};
  if (required === undefined || requester === undefined || config.authorizerClassName === "") return;
  const { host, alias } = requester;
  const principal = requester.principal === "" ? ANONYMOUS : requester.principal;
  const resource = { resourceType: resourceTypes.cluster, resource: CLUSTER_RESOURCE };
  const allows = (operation: AccessOperation): boolean =>
    decideAccess(entry.state.acls, accessPolicy(config), { principal, alias, host, operation: accessOperations[operation], ...resource })
      .allowed;
  if (allows(required) || (clusterAlternative !== undefined && allows(clusterAlternative))) return;
  throw new ProtocolError("CLUSTER_AUTHORIZATION_FAILED", `${principal} may not ${required} cluster "${CLUSTER_RESOURCE}"`, {
    details: { missingPermission: { principal, operation: required, resourceType: "cluster", resource: CLUSTER_RESOURCE } },
  });
}

/** The permissions that a command requires. `alterConfigs` requires a cluster permission only if it changes the configs of a broker. */
function permissionsFor(command: Command): Requirement | undefined {
  if (command.case !== "alterConfigs") return permissionsByOperation[command.case ?? ""];
  const isForBrokers = command.value.resources.some(({ type }) => type === pb.ResourceType.RESOURCE_BROKER);
  return isForBrokers ? requiredRights.alterBrokerConfigs : undefined;
}
