import { initialUsersSetting } from "../initial-users.ts";
import { int, list, long, string } from "../setting-types.ts";

const minute = 60_000;

export const OFFERED_MECHANISMS: ReadonlySet<string> = new Set(["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]);

/** The settings for the authentication of users, at every listener. */
export const saslSettings = {
  saslEnabledMechanisms: list({
    default: [...OFFERED_MECHANISMS].slice(0, 3),
    allowed: `some of ${[...OFFERED_MECHANISMS].join(", ")}, with commas between them`,
    doc: "The SASL mechanisms that Kafka's clients may use on listeners with SASL_PLAINTEXT or SASL_SSL. OAUTHBEARER needs sasl.oauthbearer.jwks.endpoint.url.",
    check(items, warn) {
      for (const item of items)
        if (!OFFERED_MECHANISMS.has(item))
          warn(`${item} is not supported; the supported mechanisms are ${[...OFFERED_MECHANISMS].join(", ")}`);
    },
  }),
  saslInitialUsers: initialUsersSetting(
    "The first users with their passwords, such as admin=PASSWORD. The controllers add them as long as the cluster has no user at all; afterwards the setting has no effect and can be removed. Use `ottla user` to add more users, or to set a password that contains a comma.",
  ),
  saslServerMaxReceiveSize: int({
    default: 524_288,
    min: 1024,
    doc: "The largest message that a Kafka client may send during authentication, in bytes.",
  }),
  connectionsMaxReauthMs: long({
    default: 0,
    max: 2_147_483_647,
    doc: "The longest time between two authentications of a Kafka client (KIP-368), in milliseconds. After that its next request closes the connection. 0: a client re-authenticates only when its token expires. gRPC clients reconnect instead.",
  }),
  connectionFailedAuthenticationDelayMs: int({
    default: 100,
    max: 10_000,
    doc: "How long the response to a failed authentication is delayed, in milliseconds. After many failures from one address it is delayed by up to 3 seconds.",
  }),
  saslOauthbearerJwksEndpointUrl: string({
    default: "",
    allowEmpty: true,
    doc: "Where to read the public keys for the tokens of users, as a JSON Web Key Set: https://… or file:///…. Redirects from https to http are refused. Without this setting no tokens are accepted.",
  }),
  saslOauthbearerJwksEndpointRefreshMs: long({
    default: 60 * minute,
    min: 1000,
    max: 2_147_483_647,
    doc: "The time after which the keys for tokens are read again, in milliseconds. A token that names an unknown key makes the node read them at once.",
  }),
  saslOauthbearerJwksEndpointRetryBackoffMs: long({
    default: 100,
    min: 1,
    max: 2_147_483_647,
    doc: "The minimum time between two attempts to read the keys for tokens, in milliseconds; it doubles while they fail.",
  }),
  saslOauthbearerJwksEndpointRetryBackoffMaxMs: long({
    default: 10_000,
    min: 1,
    max: 2_147_483_647,
    doc: "The maximum time between two attempts to read the keys for tokens, in milliseconds.",
  }),
  saslOauthbearerExpectedIssuer: string({
    default: "",
    allowEmpty: true,
    doc: "The issuer (iss) that tokens must have. Required with sasl.oauthbearer.jwks.endpoint.url.",
  }),
  saslOauthbearerExpectedAudience: list({
    default: [],
    defaultText: "(none)",
    doc: "Tokens must be issued for one of these audiences (aud). Required with sasl.oauthbearer.jwks.endpoint.url, unless the tokens name no audience and sasl.oauthbearer.expected.scope is set.",
  }),
  saslOauthbearerExpectedScope: list({
    default: [],
    defaultText: "(any)",
    doc: "The scopes that every token must have. Kafka has no such setting.",
  }),
  saslOauthbearerClockSkewSeconds: int({
    default: 30,
    max: 3600,
    doc: "The maximum difference between the clocks of the token issuer and this machine, in seconds.",
  }),
  saslOauthbearerScopeClaimName: string({ default: "scope", allowEmpty: false, doc: "The claim with the scopes of a token." }),
  saslOauthbearerSubClaimName: string({
    default: "sub",
    allowEmpty: false,
    doc: "The claim with the name of the user.",
  }),
} as const;
