import type { Credentials } from "@ottla/metadata";
import { clientAuthOf, clientListeners, type NodeConfig } from "@ottla/settings";

/** Returns a warning if clients need a password and no user has one; otherwise an empty list. */
export function firstUserWarning(config: NodeConfig, credentials: Credentials): string[] {
  const listeners = clientListeners(config);
  const hasOtherLogin = config.saslOauthbearerJwksEndpointUrl !== "" || listeners.some(({ name }) => clientAuthOf(config, name) !== "none");
  const hasUsers = credentials.userCount > 0 || !config.saslInitialUsers.isEmpty;
  if (hasUsers || hasOtherLogin || !listeners.some(({ protocol }) => protocol.startsWith("SASL_"))) return [];
  return [
    "Clients need a password, but the cluster has no users yet; to create the first one, start the controllers with sasl.initial.users=admin=PASSWORD",
  ];
}
