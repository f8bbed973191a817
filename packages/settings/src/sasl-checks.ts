import { isLoopback } from "@ottla/protocol";
import { OFFERED_MECHANISMS } from "./node/sasl.ts";
import type { NodeConfig, NodeKey } from "./node-settings.ts";

/** Checks that clients can authenticate at the SASL listeners, and that only tokens for this cluster are accepted. */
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
  if (keysUrl === "") return;
  checkKeysUrl(keysUrl, problem, warn);
  const required = "is required with sasl.oauthbearer.jwks.endpoint.url, because a provider signs the tokens of";
  if (config.saslOauthbearerExpectedIssuer === "")
    problem("saslOauthbearerExpectedIssuer", `${required} other tenants with the same keys; set it to the claim "iss" of your tokens`);
  if (config.saslOauthbearerExpectedAudience.length === 0 && config.saslOauthbearerExpectedScope.length === 0)
    problem(
      "saslOauthbearerExpectedAudience",
      `${required} other applications with the same keys; set it to the claim "aud" of the tokens for this cluster, or if they have none, set sasl.oauthbearer.expected.scope to a scope that only they have`,
    );
}

function checkKeysUrl(text: string, problem: (key: NodeKey, text: string) => void, warn: (text: string) => void): void {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url === null || !["https:", "http:", "file:"].includes(url.protocol))
    return problem("saslOauthbearerJwksEndpointUrl", "must be a URL that begins with https:// or file:///");
  if (url.username !== "" || url.password !== "")
    return problem("saslOauthbearerJwksEndpointUrl", "must not contain a user or password; the keys for tokens are public");
  if (url.protocol === "http:" && url.hostname !== "[::1]" && !isLoopback(url.hostname))
    warn(
      "sasl.oauthbearer.jwks.endpoint.url is not encrypted: an attacker who replaces the keys in transit can authenticate as anybody; use https",
    );
}
