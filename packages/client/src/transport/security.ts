import type { Attributes } from "@ottla/runtime";
import { OptionError } from "../errors.ts";
import { describeValue } from "../options.ts";
import { checkSaslOptions, passwordMechanisms, type Sasl, type SaslProvider, type TokenWithExtensions } from "./sasl-options.ts";
import { ClientTls, type TlsOptions } from "./client-tls.ts";
import { traitsOf } from "./traits.ts";
import type { Protocol } from "./transport.ts";

export type { TlsOptions };

/** How a client encrypts its connections, and how it authenticates. */
export interface SecurityOptions {
  /**
   * Encrypts all connections; `true` trusts Node.js's built-in CAs. A function is called for each connection, so that it can return renewed
   * certificates. While it throws or returns unusable ones, as in the middle of a renewal, the previous ones stay in use.
   */
  readonly tls?: boolean | TlsOptions | (() => TlsOptions) | undefined;
  /** The name of a user of the cluster; needs `password`. */
  readonly user?: string | undefined;
  /** A function is called for each connection, so that it can return a changed password. */
  readonly password?: string | (() => string | Promise<string>) | undefined;
  /**
   * An OAuth token, instead of `user` and `password`. A function is called for each connection, so that it can return a new token before
   * the old one expires.
   */
  readonly token?: string | (() => string | Promise<string>) | undefined;
  /**
   * The SASL mechanism, with Kafka's protocol. By default `token` uses OAUTHBEARER, and `password` the first of SCRAM-SHA-512, SCRAM-SHA-256
   * and PLAIN that the cluster accepts. PLAIN is chosen only with `tls`.
   */
  readonly saslMechanism?: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512" | "OAUTHBEARER" | undefined;
  /** Sent with `token` over Kafka's protocol (KIP-342), such as `{ logicalCluster: "lkc-123", identityPoolId: "pool-abc" }`. */
  readonly saslExtensions?: Readonly<Record<string, string>> | undefined;
  /** Another SASL mechanism, instead of `user` and `token`. Needs `protocol: "kafka"`. */
  readonly saslProvider?: SaslProvider | undefined;
}

export const securityOptionNames = [
  "tls",
  "user",
  "password",
  "token",
  "saslMechanism",
  "saslExtensions",
  "saslProvider",
] as const satisfies readonly (keyof SecurityOptions)[];

/** The encryption and the credentials with which a client connects. */
export interface Security {
  /** Null for connections that are not encrypted. */
  readonly tls: ClientTls | null;
  /** The client's identity in error messages, such as `user "billing"`; null for a client without user, token and certificate. */
  readonly identityLabel: string | null;
  /** The attributes of a new session that authenticate the client. */
  credentials(): Promise<Attributes>;
  /** The same credentials for Kafka's protocol; null without user and token. */
  readonly sasl: Sasl | null;
}

/** Validates the TLS and authentication options of a client.
 * @throws OptionError naming the option, but never a secret value */
export function parseSecurity(options: SecurityOptions & { readonly protocol?: Protocol | undefined }): Security {
  const { tls, user, password, token, saslProvider: provider } = options;
  checkSaslOptions(options);
  const parsed = tls === undefined || tls === false ? null : new ClientTls(tls);
  if (provider !== undefined) {
    const sasl = { mechanisms: [provider.mechanism], secret: { provider } };
    return { tls: parsed, identityLabel: `the credentials for ${provider.mechanism}`, credentials: () => Promise.resolve({}), sasl };
  }
  if (token !== undefined) {
    if (user !== undefined || password !== undefined)
      throw new OptionError("token", "Cannot use token together with user and password: give one of the two");
    if (typeof token !== "string" && typeof token !== "function")
      throw new OptionError("token", "Cannot use token: it must be a string, or a function that returns one");
    if (typeof token === "string") checkToken(token);
    const current = typeof token === "string" ? () => token : token;
    const fixedExtensions = { ...options.saslExtensions };
    const checked = async (): Promise<TokenWithExtensions> => {
      // The function of `@ottla/kafkajs` returns the extensions with each token.
      const result = (await current()) as string | TokenWithExtensions;
      const { value, extensions } = typeof result === "string" ? { value: result, extensions: {} } : { ...result };
      const saslExtensions = { ...fixedExtensions, ...extensions };
      checkSaslOptions({ token, saslExtensions });
      return { value: checkToken(value), extensions: saslExtensions };
    };
    return {
      tls: parsed,
      identityLabel: "the token",
      credentials: async () => ({ authorization: `Bearer ${(await checked()).value}` }),
      sasl: { mechanisms: ["OAUTHBEARER"], secret: { token: checked } },
    };
  }
  if (user === undefined && password === undefined) {
    const who = parsed?.hasCertificate === true ? "the certificate of this client" : null;
    return { tls: parsed, identityLabel: who, credentials: () => Promise.resolve({}), sasl: null };
  }
  // gRPC sends "user:password"; SASL has no such limit.
  if (typeof user !== "string" || user === "" || (user.includes(":") && !traitsOf(options.protocol ?? null).usesSasl))
    throw new OptionError(
      "user",
      `Cannot use user: ${describeValue(user).replace(/:.*/s, ':[hidden]"')}: it must be the name of a user, without a colon`,
    );
  if (typeof password !== "string" && typeof password !== "function")
    throw new OptionError(
      "password",
      `The option password is missing for user ${describeValue(user)}. If it comes from an environment variable, set that variable`,
    );
  const currentPassword = async (): Promise<string> => {
    const value: unknown = typeof password === "function" ? await password() : password;
    if (typeof value === "string") return value;
    throw new OptionError("password", "Cannot use password: its function must return a string");
  };
  return {
    tls: parsed,
    identityLabel: `user ${describeValue(user)}`,
    credentials: async () => ({ authorization: `Basic ${Buffer.from(`${user}:${await currentPassword()}`).toString("base64")}` }),
    sasl: { mechanisms: passwordMechanisms(options, parsed), secret: { user, password: currentPassword } },
  };
}

function checkToken(token: unknown): string {
  if (typeof token === "string" && /^[\x21-\x7e]+$/.test(token)) return token;
  throw new OptionError("token", "Cannot use token: it must be one line of visible ASCII characters, such as a JSON Web Token");
}
