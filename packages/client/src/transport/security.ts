import {
  type Attributes,
  type DialTls,
  inspectKeys,
  KeyPasswordError,
  messageOf,
  readRevocationLists,
  splitRevocationLists,
  type TlsKeys,
  withPemLines,
} from "@ottla/runtime";
import { OptionError } from "../errors.ts";
import { rejectUnknownOptions, describeValue } from "../options.ts";
import { checkSaslOptions, passwordMechanisms, type Sasl, type SaslProvider, type TokenWithExtensions } from "./sasl-options.ts";
import { traitsOf } from "./traits.ts";
import type { Protocol } from "./transport.ts";

export interface TlsOptions {
  /**
   * The CA certificates to trust, in PEM, such as the content of the `ca.pem` that `ottla cert` creates. By default, Node.js's built-in
   * CAs.
   */
  readonly ca?: string | Uint8Array | undefined;
  /**
   * Certificate revocation lists in PEM, such as the content of the `crl.pem` that `ottla cert` creates. A broker with a revoked
   * certificate is refused. Each CA in `ca` needs a list.
   */
  readonly crl?: string | Uint8Array | undefined;
  /** The certificate of this client in PEM, for clusters that ask for one. */
  readonly cert?: string | Uint8Array | undefined;
  /** Its private key in PEM; not needed if `cert` contains it. */
  readonly key?: string | Uint8Array | undefined;
  /** The password of the private key, if that is encrypted. */
  readonly passphrase?: string | undefined;
  /** The host name in the brokers' certificates, if it differs from the host that the client connects to. */
  readonly serverName?: string | undefined;
}

/** How a client encrypts its connections, and how it authenticates. */
export interface SecurityOptions {
  /** Encrypts all connections; `true` trusts Node.js's built-in CAs. */
  readonly tls?: boolean | TlsOptions | undefined;
  /** The name of a user of the cluster; needs `password`. */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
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
  readonly tls: DialTls | null;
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
  const parsed = tls === undefined || tls === false ? null : parseTls(tls);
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
    const who = parsed?.keys().cert === undefined ? null : "the certificate of this client";
    return { tls: parsed, identityLabel: who, credentials: () => Promise.resolve({}), sasl: null };
  }
  // gRPC sends "user:password"; SASL has no such limit.
  if (typeof user !== "string" || user === "" || (user.includes(":") && !traitsOf(options.protocol ?? null).usesSasl))
    throw new OptionError("user", `Cannot use user: ${describeValue(user)}: it must be the name of a user, without a colon`);
  if (typeof password !== "string")
    throw new OptionError(
      "password",
      `The option password is missing for user ${describeValue(user)}. If it comes from an environment variable, set that variable`,
    );
  const authorization = `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`;
  return {
    tls: parsed,
    identityLabel: `user ${describeValue(user)}`,
    credentials: () => Promise.resolve({ authorization }),
    sasl: { mechanisms: passwordMechanisms(options, parsed), secret: { user, password } },
  };
}

function checkToken(token: unknown): string {
  if (typeof token === "string" && /^[\x21-\x7e]+$/.test(token)) return token;
  throw new OptionError("token", "Cannot use token: it must be one line of visible ASCII characters, such as a JSON Web Token");
}

function parseTls(tls: unknown): DialTls {
  if (tls === true) return toDialTls({}, undefined);
  if (typeof tls !== "object" || tls === null)
    throw new OptionError(
      "tls",
      `Cannot use tls: ${describeValue(tls)}: it must be true, or an object such as { ca: readFileSync("ca.pem") }`,
    );
  rejectUnknownOptions("tls", tls, ["ca", "crl", "cert", "key", "passphrase", "serverName"]);
  const options: TlsOptions = tls;
  const ca = pem("tls.ca", options.ca, "CERTIFICATE");
  const cert = pem("tls.cert", options.cert, "CERTIFICATE");
  // Without tls.key, the private key may be in the same PEM text as the certificate.
  const key = pem("tls.key", options.key ?? (cert?.includes("PRIVATE KEY-----") === true ? cert : undefined), "PRIVATE KEY");
  if ((cert === undefined) !== (key === undefined))
    throw new OptionError(
      "tls",
      `Cannot use tls.${cert === undefined ? "key without tls.cert" : "cert without its private key: give it as tls.key"}`,
    );
  const { passphrase } = options;
  if (passphrase !== undefined && (typeof passphrase !== "string" || key === undefined))
    throw new OptionError(
      "tls",
      `Cannot use tls.passphrase${key === undefined ? " without tls.cert and tls.key" : ": it must be the password of tls.key, as a string"}`,
    );
  const keys = {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined || key === undefined ? {} : { cert, key }),
    ...(passphrase === undefined ? {} : { passphrase }),
  };
  const crl = pem("tls.crl", options.crl, "X509 CRL");
  try {
    inspectKeys(keys); // called only to validate them
  } catch (error) {
    const which = cert === undefined ? "tls.ca" : "tls.cert and tls.key";
    const why = messageOf(error);
    const hint = error instanceof KeyPasswordError ? " (option tls.passphrase; --tls-key-password-file of commands)" : "";
    throw new OptionError("tls", `Cannot use ${which}: ${why}${hint}`);
  }
  return toDialTls(crl === undefined ? keys : withRevocationLists(keys, crl), options.serverName);
}

function withRevocationLists(keys: TlsKeys, crl: string): TlsKeys {
  if (keys.ca === undefined) throw new OptionError("tls", "Cannot use tls.crl without tls.ca, the CAs that issued the revocation lists");
  const checked = { ...keys, crls: splitRevocationLists(crl) ?? [] };
  try {
    readRevocationLists(checked);
    return checked;
  } catch (error) {
    // The messages of `readRevocationLists` begin with a verb, so "it" is put before them.
    throw new OptionError("tls", `Cannot use tls.crl: it ${messageOf(error)}`);
  }
}

function toDialTls(keys: TlsKeys, serverName: string | undefined): DialTls {
  return { keys: () => keys, ...(serverName === undefined ? {} : { serverName }) };
}

/** Returns the option as PEM text, with any missing line breaks restored; undefined if it is left out.
 * @param label the end of the PEM label that the text must have, such as `PRIVATE KEY`
 * @throws OptionError */
function pem(option: string, value: unknown, label: string): string | undefined {
  if (value === undefined) return undefined;
  const text = value instanceof Uint8Array ? Buffer.from(value).toString() : value;
  if (typeof text === "string" && text.includes(`${label}-----`)) return withPemLines(text);
  throw new OptionError(option, `Cannot use ${option}: it contains no "${label}" in PEM; ${explainMissingPem(text, label)}`);
}

const opensslCommandByLabel: Readonly<Record<string, string>> = { CERTIFICATE: "x509", "X509 CRL": "crl" };

/** Explains what the text is instead of PEM, and what to do. */
function explainMissingPem(text: unknown, label: string): string {
  if (Array.isArray(text)) return 'it is a list; give one text, as from list.join("\\n")';
  const other = typeof text === "string" ? /-----BEGIN ([A-Z ]+)-----/.exec(text)?.[1] : undefined;
  if (other !== undefined) return `it contains a "${other}", so perhaps two files are swapped`;
  // A DER file usually begins with the bytes 0x30 0x82. Decoded as UTF-8, these become "0" and the replacement character.
  if (typeof text === "string" && text.startsWith("0\ufffd"))
    return `it looks like DER; convert it with: openssl ${opensslCommandByLabel[label] ?? "pkey"} -inform DER -in FILE -out FILE.pem`;
  return "give the content of the file, not its path";
}
