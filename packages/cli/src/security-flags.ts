import type { SecurityOptions, TlsOptions } from "@ottla/client";
import { decodeText, messageOf } from "@ottla/host";
import { type Command, Option } from "commander";
import { onlyName, withoutCredentials } from "@ottla/protocol";
import { readCredentialFile, whyUnreadable } from "./credential-files.ts";
import { UsageError } from "./exit-codes.ts";
import type { CommandContext } from "./invocation.ts";

export type Environment = CommandContext["env"];

export const saslMechanisms = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"] as const;

/** If this variable is `true`, as in the container image, `ottla start` interprets the `KAFKA_…` variables as Kafka's images do. */
export const REPLACES_KAFKA_VARIABLE = "OTTLA_REPLACES_KAFKA";

/**
 * The flags with which a command reaches a secured cluster. There is none for a password itself: other users of the machine can read
 * command lines.
 */
export interface SecurityFlags {
  readonly tls?: boolean;
  readonly tlsCa?: string;
  readonly tlsCrl?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsKeyPasswordFile?: string;
  readonly user?: string;
  readonly passwordFile?: string;
  readonly tokenFile?: string;
  readonly saslMechanism?: (typeof saslMechanisms)[number];
}

const HELP_GROUP = "Options for secured clusters:";

const options = [
  ["--tls", "encrypt connections, and trust the certificate authorities built into Node.js (OTTLA_TLS=true)"],
  ["--tls-ca <file>", "encrypt connections, and trust the certificate authorities in this PEM file (OTTLA_TLS_CA)"],
  ["--tls-crl <file>", "refuse nodes whose certificates are on a revocation list (CRL) in this PEM file (OTTLA_TLS_CRL)"],
  ["--tls-cert <file>", "the client's certificate in PEM, with or without its key (OTTLA_TLS_CERT)"],
  ["--tls-key <file>", "the key of --tls-cert (OTTLA_TLS_KEY)"],
  [
    "--tls-key-password-file <file>",
    "the password of an encrypted key (OTTLA_TLS_KEY_PASSWORD_FILE, or OTTLA_TLS_KEY_PASSWORD with the password itself)",
  ],
  ["--user <name>", "a user of the cluster (OTTLA_USER)"],
  ["--password-file <file>", "the user's password (OTTLA_PASSWORD_FILE, or OTTLA_PASSWORD with the password itself)"],
  ["--token-file <file>", "an OAuth token instead of user and password (OTTLA_TOKEN_FILE, or OTTLA_TOKEN)"],
] as const;

/** The environment variables of the commands that connect to a cluster. They are not settings of a node. */
const variables: ReadonlySet<string> = new Set([
  "OTTLA_BOOTSTRAP",
  "OTTLA_CONTEXT",
  "OTTLA_SASL_MECHANISM",
  "OTTLA_SASL_EXTENSIONS",
  "OTTLA_TLS",
  "OTTLA_TLS_CA",
  "OTTLA_TLS_CRL",
  "OTTLA_TLS_CERT",
  "OTTLA_TLS_KEY",
  "OTTLA_TLS_KEY_PASSWORD",
  "OTTLA_TLS_KEY_PASSWORD_FILE",
  "OTTLA_USER",
  "OTTLA_PASSWORD",
  "OTTLA_PASSWORD_FILE",
  "OTTLA_NEW_PASSWORD",
  "OTTLA_NEW_PASSWORD_FILE",
  "OTTLA_TOKEN",
  "OTTLA_TOKEN_FILE",
  ...["", "_USER", "_PASSWORD", "_PASSWORD_FILE", "_TOKEN", "_TOKEN_FILE", "_CA", "_HEADERS"].map((end) => `OTTLA_SCHEMA_REGISTRY${end}`),
]);

/** Returns the names in {@link variables} that are set in `env`. */
export function commandVariables(env: Environment): string[] {
  return [...variables].filter((name) => env[name] !== undefined);
}

/** Returns `env` without the variables of this file, so that a node does not take them for its settings. */
export function nodeEnvironment(env: Environment): Environment {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !variables.has(name) && name !== REPLACES_KAFKA_VARIABLE));
}

export function withSecurityOptions(command: Command): Command {
  for (const [flags, description] of options) command.addOption(new Option(flags, description).helpGroup(HELP_GROUP));
  const mechanism = new Option(
    "--sasl-mechanism <name>",
    "for Kafka: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER (OTTLA_SASL_MECHANISM); by default SCRAM, or with TLS also PLAIN",
  );
  return command.addOption(mechanism.argParser((text) => parseMechanism("--sasl-mechanism", text)).helpGroup(HELP_GROUP));
}

function parseMechanism(source: string, text: string): (typeof saslMechanisms)[number] {
  const mechanism = saslMechanisms.find((one) => one === text.toUpperCase());
  if (mechanism !== undefined) return mechanism;
  throw new UsageError(`${source} must be one of ${saslMechanisms.join(", ")}, not "${text}"`);
}

/** Reads TLS options and credentials from the flags and the environment. Flags override variables.
 * @throws UsageError naming the flag or variable whose file cannot be read, or what is missing */
export function securityOf(flags: SecurityFlags, env: Environment): SecurityOptions {
  const variable = env.OTTLA_SASL_MECHANISM;
  const saslMechanism = flags.saslMechanism ?? (variable ? parseMechanism("OTTLA_SASL_MECHANISM", variable) : undefined);
  return { ...tlsOf(flags, env), ...credentialsOf(flags, env), ...(saslMechanism !== undefined && { saslMechanism }) };
}

function tlsOf(flags: SecurityFlags, env: Environment): SecurityOptions {
  const ca = fileReaderOf("--tls-ca", flags.tlsCa, "OTTLA_TLS_CA", env);
  const crl = fileReaderOf("--tls-crl", flags.tlsCrl, "OTTLA_TLS_CRL", env);
  const cert = fileReaderOf("--tls-cert", flags.tlsCert, "OTTLA_TLS_CERT", env);
  const key = fileReaderOf("--tls-key", flags.tlsKey, "OTTLA_TLS_KEY", env);
  const passphrase =
    fileReaderOf("--tls-key-password-file", flags.tlsKeyPasswordFile, "OTTLA_TLS_KEY_PASSWORD_FILE", env)?.() ?? env.OTTLA_TLS_KEY_PASSWORD;
  const tls: TlsOptions = {
    ...(ca && { ca: ca() }),
    ...(crl && { crl: crl() }),
    ...(cert && { cert: cert() }),
    ...(key && { key: key() }),
    ...(passphrase !== undefined && { passphrase }),
  };
  if (Object.keys(tls).length > 0) return { tls };
  return flags.tls === true || env.OTTLA_TLS === "true" ? { tls: true } : {};
}

function credentialsOf(flags: SecurityFlags, env: Environment): SecurityOptions {
  // Flags override variables, so OTTLA_USER is ignored if --token-file is given.
  const user = flags.user ?? (flags.tokenFile === undefined ? env.OTTLA_USER : undefined);
  if (user !== undefined) {
    const password = fileReaderOf("--password-file", flags.passwordFile, "OTTLA_PASSWORD_FILE", env)?.() ?? env.OTTLA_PASSWORD;
    if (password === undefined)
      throw new UsageError(`User "${onlyName(user)}" needs a password: name its file with --password-file, or set OTTLA_PASSWORD`);
    return { user, password };
  }
  if (flags.passwordFile !== undefined) throw new UsageError("--password-file needs the name of the user: --user NAME, or OTTLA_USER");
  // The file is read again for each connection, because the token in it may be rotated.
  const token = fileReaderOf("--token-file", flags.tokenFile, "OTTLA_TOKEN_FILE", env) ?? env.OTTLA_TOKEN;
  if (typeof token === "function") token(); // reads it once now, so that an unreadable file is reported before connecting
  if (token === undefined) return {};
  return { token, ...(env.OTTLA_SASL_EXTENSIONS && { saslExtensions: parsePairs("OTTLA_SASL_EXTENSIONS", env.OTTLA_SASL_EXTENSIONS) }) };
}

/** Parses `name=value,name=value`. A comma that no name follows is part of a value, as in a list of identity pools.
 * @throws UsageError */
export function parsePairs(source: string, text: string): Record<string, string> {
  const pairs = text.split(/,(?=\s*[\w-]+=)/).map((pair) => {
    const [, name, value] = /^([\w-]+)=([ -~]*)$/.exec(pair.trim()) ?? [];
    if (name === undefined || value === undefined) throw new UsageError(`${source} must have the form name=value,name=value`);
    return [name, value] as const;
  });
  return Object.fromEntries(pairs);
}

/**
 * @returns a function that reads the file named by the flag or the variable, without trailing line breaks; undefined if neither is given
 */
export function fileReaderOf(flag: string, path: string | undefined, variable: string, env: Environment): (() => string) | undefined {
  const file = path ?? env[variable];
  if (file === undefined) return undefined;
  return () => {
    try {
      const isPem = !/password|token/.test(flag);
      return decodeText(readCredentialFile(file), { lenient: isPem }).replace(/[\r\n]+$/, "");
    } catch (error) {
      const why = /password|token|key/.test(flag) ? whyUnreadable(error) : withoutCredentials(messageOf(error));
      throw new UsageError(`Cannot read the file of ${path === undefined ? variable : flag}: ${why}`);
    }
  };
}
