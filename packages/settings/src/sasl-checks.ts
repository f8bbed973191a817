import type { Address } from "@ottla/runtime";
import { formatAddress, isLoopback } from "@ottla/protocol";
import { OFFERED_MECHANISMS } from "./node/sasl.ts";
import type { NodeConfig, NodeKey } from "./node-settings.ts";

/** Checks that clients can authenticate at the SASL listeners, and warns where credentials would cross the network unencrypted. */
export function checkSasl(config: NodeConfig, problem: (key: NodeKey, text: string) => void, warn: (text: string) => void): void {
  const { listeners, listenerSecurityProtocolMap: protocols, saslEnabledMechanisms: mechanisms } = config;
  const keysUrl = config.saslOauthbearerJwksEndpointUrl;
  const saslListeners = listeners.filter(({ name }) => protocols.get(name)?.startsWith("SASL_"));
  if (saslListeners.length > 0 && !mechanisms.some((name) => OFFERED_MECHANISMS.has(name)))
    problem(
      "saslEnabledMechanisms",
      `has none of ${[...OFFERED_MECHANISMS].join(", ")}, so no client could authenticate at listener ${saslListeners[0]?.name}`,
    );
  if (saslListeners.length > 0 && mechanisms.includes("OAUTHBEARER") && keysUrl === "")
    problem("saslEnabledMechanisms", "has OAUTHBEARER, which needs sasl.oauthbearer.jwks.endpoint.url: the keys that sign the tokens");
  if (keysUrl !== "") checkKeysUrl(keysUrl, problem, warn);
  // With SCRAM, the password itself is never sent.
  const cleartext = mechanisms.filter((name) => name === "PLAIN" || name === "OAUTHBEARER");
  const secrets = cleartext.length > 0 ? `passwords and tokens (${cleartext.join(", ")}) and ` : "";
  for (const listener of saslListeners)
    if (protocols.get(listener.name) === "SASL_PLAINTEXT") warnOfCleartext(`listener ${listener.name}`, listener, secrets, warn);
  const { grpcListeners, grpcSecurityProtocol, httpListeners, httpSecurityProtocol } = config;
  const grpcAndHttp = [
    ...(grpcSecurityProtocol === "SASL_PLAINTEXT" ? grpcListeners : []),
    ...(httpSecurityProtocol === "SASL_PLAINTEXT" ? httpListeners : []),
  ];
  for (const address of grpcAndHttp) warnOfCleartext("the listener", address, "passwords, tokens and ", warn);
}

/** @param secrets the credentials that are exposed, as text to put before "all records", such as "passwords and "; may be empty */
function warnOfCleartext(listener: string, address: Address, secrets: string, warn: (text: string) => void): void {
  if (isLoopback(address.host)) return;
  warn(
    `${listener} at ${formatAddress(address)} authenticates clients WITHOUT ENCRYPTION: ${secrets}all records can be read in transit; use SASL_SSL, or keep it inside a network you trust`,
  );
}

function checkKeysUrl(text: string, problem: (key: NodeKey, text: string) => void, warn: (text: string) => void): void {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url === null || !["https:", "http:", "file:"].includes(url.protocol))
    return problem("saslOauthbearerJwksEndpointUrl", "must be a URL that begins with https:// or file:///");
  if (url.protocol === "http:" && url.hostname !== "[::1]" && !isLoopback(url.hostname))
    warn(
      `sasl.oauthbearer.jwks.endpoint.url=${text} is not encrypted: an attacker who replaces the keys in transit can authenticate as anybody; use https`,
    );
}
