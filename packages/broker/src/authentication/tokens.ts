import { type Clock, messageOf } from "@ottla/host";
import type { NodeConfig } from "@ottla/settings";
import { errors, type JWTPayload } from "jose";
import { AuthenticationFailed } from "./failure.ts";
import { type Identity, identityOf } from "./identity.ts";
import type { TokenKeys } from "./token-keys.ts";

/** Only algorithms with public keys. With a shared secret, any party that can verify tokens could also forge them. */
const ALGORITHMS = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA", "Ed25519"] as const;

/** Advice for the log, by the name of the claim that has a wrong value. */
const advice: Readonly<Record<string, string>> = {
  iss: "sasl.oauthbearer.expected.issuer names another issuer",
  aud: "none of the token's audiences is in sasl.oauthbearer.expected.audience",
  exp: "get a new token, or synchronize the clocks",
  nbf: "it is not valid yet; synchronize the clocks, or raise sasl.oauthbearer.clock.skew.seconds",
};

/** Why each claim is required, for the message about a token that lacks it. */
const whyRequired: Readonly<Record<string, string>> = {
  iss: "sasl.oauthbearer.expected.issuer requires it",
  aud: "sasl.oauthbearer.expected.audience requires it",
  exp: "every token must have an expiry time",
};

/** Checks the tokens (JWT) of clients. The texts of refusals are for the broker's log; "its token" in them means the client's token. */
export class TokenVerifier {
  readonly #config: NodeConfig;
  readonly #clock: Clock;
  readonly #keys: TokenKeys;

  constructor(config: NodeConfig, clock: Clock, keys: TokenKeys) {
    this.#config = config;
    this.#clock = clock;
    this.#keys = keys;
  }

  /** Verifies a token, and returns the identity of its user, which expires with the token.
   * @throws AuthenticationFailed */
  async check(token: string): Promise<Identity> {
    const { saslOauthbearerJwksEndpointUrl, saslOauthbearerSubClaimName: nameClaim } = this.#config;
    if (saslOauthbearerJwksEndpointUrl === "")
      throw refusal(
        "it sends a token, but tokens are not enabled; set sasl.oauthbearer.jwks.endpoint.url to the URL of the keys that verify them",
      );
    const claims = await this.#verify(token);
    // A scope stands in for the audience only in tokens that name none. Any other token is meant for another application.
    if (claims.aud !== undefined && this.#config.saslOauthbearerExpectedAudience.length === 0)
      throw refusal(`its token is refused for the claim "aud": ${advice["aud"]}`);
    this.#checkScopes(claims);
    const name = claims[nameClaim];
    if (typeof name !== "string")
      throw refusal(`its token has no name in the claim "${nameClaim}"; sasl.oauthbearer.sub.claim.name says which claim has it`);
    // `exp` is in seconds since the Unix epoch. #verify has refused a token without it.
    return identityOf(name, "token", 1000 * ((claims.exp ?? 0) + this.#config.saslOauthbearerClockSkewSeconds));
  }

  async #verify(token: string): Promise<JWTPayload> {
    const { saslOauthbearerExpectedIssuer: issuer, saslOauthbearerExpectedAudience: audience } = this.#config;
    try {
      return await this.#keys.verify(token, {
        algorithms: [...ALGORITHMS],
        requiredClaims: ["exp"],
        clockTolerance: this.#config.saslOauthbearerClockSkewSeconds,
        // oxlint-disable-next-line no-restricted-globals -- the time is that of the host's clock, and jose takes it as a Date
        currentDate: new Date(this.#clock.wallMs()),
        issuer,
        ...(audience.length > 0 && { audience: [...audience] }),
      });
    } catch (error) {
      if (error instanceof errors.JWTExpired) throw refusal(`its token has expired; ${advice["exp"]}`);
      if (error instanceof errors.JWTClaimValidationFailed && error.reason === "missing")
        throw refusal(`its token has no claim "${error.claim}"; ${whyRequired[error.claim] ?? "it is needed"}`);
      if (error instanceof errors.JWTClaimValidationFailed)
        throw refusal(`its token is refused for the claim "${error.claim}": ${advice[error.claim] ?? error.message}`);
      if (error instanceof errors.JWKSNoMatchingKey)
        throw refusal("its token is signed with a key that is not listed at sasl.oauthbearer.jwks.endpoint.url");
      if (error instanceof errors.JOSEError) throw refusal(`its token cannot be used: ${error.message}`);
      if (error instanceof AuthenticationFailed) throw error;
      // jose throws errors of other kinds for keys that are damaged or too short.
      throw refusal(`the key that sasl.oauthbearer.jwks.endpoint.url has for its token cannot be used: ${messageOf(error)}`);
    }
  }

  #checkScopes(claims: JWTPayload): void {
    const { saslOauthbearerExpectedScope: expected, saslOauthbearerScopeClaimName: claim } = this.#config;
    const value = claims[claim];
    const scopes: readonly unknown[] = Array.isArray(value) ? value : typeof value === "string" ? value.split(" ") : [];
    const missing = expected.find((scope) => !scopes.includes(scope));
    if (missing !== undefined)
      throw refusal(`its token lacks the scope "${missing}" in the claim "${claim}", which sasl.oauthbearer.expected.scope requires`);
  }
}

function refusal(why: string): AuthenticationFailed {
  return new AuthenticationFailed("token", why);
}
