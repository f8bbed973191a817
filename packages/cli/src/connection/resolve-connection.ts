import type { Protocol, SecurityOptions } from "@ottla/client";
import { UsageError } from "../exit-codes.ts";
import { defaultClusterDirectory, localClusterAddresses } from "../local-cluster/control-file.ts";
import { type Environment, fileReaderOf, securityOf } from "../security-flags.ts";
import { ClientProperties } from "./client-properties.ts";
import type { ConnectionFlags } from "./connection-flags.ts";
import { readContext, type SavedContext } from "./contexts.ts";
import { renewing } from "./renewal.ts";

/** Where a cluster is, and how to log in. */
export interface Connection {
  readonly bootstrap: readonly string[];
  /** The client detects it if it is left out. */
  readonly protocol?: Protocol | undefined;
  /** What the files held when the command started. A client gets {@link renewingSecurity}. */
  readonly security: SecurityOptions;
  /** Reads the files again.
   * @throws UsageError */
  readonly readSecurity?: (() => SecurityOptions) | undefined;
  /** The context that the connection comes from, if any. */
  readonly contextName?: string;
  /**
   * The registry of the context or the properties file, in place of the `OTTLA_SCHEMA_REGISTRY…` variables; null if those apply. It is a
   * function so that a command without schemas does not need the registry's password.
   * @throws UsageError
   */
  readonly registryVariables?: (() => Environment | null) | undefined;
}

/** Commands reach a node at this address without --bootstrap. */
export const DEFAULT_BOOTSTRAP = "127.0.0.1:9093";

/**
 * Flags come first, then the context, then the properties file. A context or a file replaces the variables instead of being mixed with
 * them, so that the login of one cluster is not sent to another.
 * @throws UsageError
 */
export function resolveConnection(flags: ConnectionFlags & { readonly context?: string }, env: Environment): Connection {
  const clusterFlag = flags.bootstrap !== undefined ? "--bootstrap" : flags.commandConfig !== undefined ? "--command-config" : null;
  if (flags.context !== undefined && clusterFlag !== null)
    throw new UsageError(`--context and ${clusterFlag} both name a cluster: use one of them`);
  const name = flags.context ?? (clusterFlag === null ? env.OTTLA_CONTEXT || undefined : undefined);
  if (name === undefined) return connectionOf(flags, env);
  if (flags.context === undefined && env.OTTLA_BOOTSTRAP)
    throw new UsageError("OTTLA_CONTEXT and OTTLA_BOOTSTRAP both name a cluster: unset one, or choose with --context or --bootstrap");
  return resolveContext(name, readContext(name, env), flags, env);
}

/** @throws UsageError */
export function resolveContext(name: string, saved: SavedContext, flags: ConnectionFlags, env: Environment): Connection {
  return inContext(name, () => contextConnection(name, saved, flags, env));
}

/** The security options for a client, which then uses renewed certificates and passwords for its new connections. */
export function renewingSecurity({ security, readSecurity }: Connection): SecurityOptions {
  return { ...security, ...(readSecurity && renewing(security, readSecurity)) };
}

function connectionOf(flags: ConnectionFlags, env: Environment): Connection {
  const readFile = (): ClientProperties | null => (flags.commandConfig === undefined ? null : new ClientProperties(flags.commandConfig));
  const file = readFile();
  const text = flags.bootstrap ?? file?.bootstrap() ?? env.OTTLA_BOOTSTRAP;
  if (text === undefined && file !== null)
    throw new UsageError(`${flags.commandConfig} has no bootstrap.servers: add it, or pass --bootstrap HOST:PORT`);
  const security = securityWithFile(flags, env, file);
  return {
    bootstrap: text === undefined ? defaultBootstrap() : text.split(",").map((one) => one.trim()),
    // The default addresses are gRPC listeners.
    protocol: flags.protocol ?? (text === undefined && security.saslMechanism === undefined ? "grpc" : undefined),
    security,
    readSecurity: () => securityWithFile(flags, env, readFile()),
    registryVariables: () => readFile()?.registryVariables(tokenVariables(flags, security)) ?? null,
  };
}

/** A file is named and not read, because the token in it may be rotated. */
function tokenVariables({ tokenFile }: ConnectionFlags, { token }: SecurityOptions): Environment {
  if (tokenFile !== undefined) return { OTTLA_SCHEMA_REGISTRY_TOKEN_FILE: tokenFile };
  return typeof token === "string" ? { OTTLA_SCHEMA_REGISTRY_TOKEN: token } : {};
}

function securityWithFile(flags: ConnectionFlags, env: Environment, file: ClientProperties | null): SecurityOptions {
  if (file === null) return securityOf(flags, env);
  const { tls: givenTls, ...given } = securityOf(flags, secretsFor(flags, env));
  const tls = file.tls(typeof givenTls === "object" ? givenTls : {}) ?? givenTls;
  const login = given.token === undefined ? file.login(given.user !== undefined) : {};
  const saslExtensions = given.token === undefined ? {} : file.saslExtensions();
  return { ...(tls !== undefined && { tls }), ...login, ...(Object.keys(saslExtensions).length > 0 && { saslExtensions }), ...given };
}

/** The variables with the passwords that belong to flags, such as that of --user. */
function secretsFor(flags: ConnectionFlags, env: Environment): Environment {
  const { OTTLA_PASSWORD, OTTLA_PASSWORD_FILE, OTTLA_TLS_KEY_PASSWORD, OTTLA_TLS_KEY_PASSWORD_FILE, OTTLA_TOKEN } = env;
  return {
    ...(flags.user !== undefined && { OTTLA_PASSWORD, OTTLA_PASSWORD_FILE }),
    ...(flags.tlsCert !== undefined && { OTTLA_TLS_KEY_PASSWORD, OTTLA_TLS_KEY_PASSWORD_FILE }),
    ...(flags.saslMechanism === "OAUTHBEARER" && { OTTLA_TOKEN }),
  };
}

function contextConnection(name: string, saved: SavedContext, flags: ConnectionFlags, env: Environment): Connection {
  const { user: _user, passwordFile: _password, tokenFile: _token, saslMechanism: _mechanism, ...withoutLogin } = saved;
  const hasOwnLogin = flags.user !== undefined || flags.tokenFile !== undefined;
  const needsSecret = !hasOwnLogin && flags.passwordFile === undefined;
  const secrets = {
    ...secretsFor(flags, env),
    // A context has no field for these, nor for the registry's headers.
    OTTLA_SASL_EXTENSIONS: env.OTTLA_SASL_EXTENSIONS,
    ...(needsSecret && { OTTLA_PASSWORD: secretIn(saved.passwordEnv, env), OTTLA_TOKEN: secretIn(saved.tokenEnv, env) }),
    ...(flags.tlsCert === undefined && { OTTLA_TLS_KEY_PASSWORD: secretIn(saved.tlsKeyPasswordEnv, env) }),
  };
  const base = hasOwnLogin ? withoutLogin : saved;
  const usesToken = needsSecret && saved.tokenEnv !== undefined && saved.commandConfig !== undefined;
  const connection = connectionOf({ ...base, ...(usesToken && { saslMechanism: "OAUTHBEARER" }), ...flags }, secrets);
  const registryVariables = (): Environment =>
    saved.registry === undefined ? (connection.registryVariables?.() ?? registryHeaders(saved, env)) : savedRegistry(saved, env);
  return { ...connection, contextName: name, registryVariables: () => inContext(name, registryVariables) };
}

function savedRegistry(saved: SavedContext, env: Environment): Environment {
  const password = fileReaderOf("--registry-password-file", saved.registryPasswordFile, "", {})?.();
  return {
    OTTLA_SCHEMA_REGISTRY: saved.registry,
    OTTLA_SCHEMA_REGISTRY_USER: saved.registryUser,
    OTTLA_SCHEMA_REGISTRY_PASSWORD: password ?? secretIn(saved.registryPasswordEnv, env),
    OTTLA_SCHEMA_REGISTRY_TOKEN: secretIn(saved.registryTokenEnv, env),
    OTTLA_SCHEMA_REGISTRY_TOKEN_FILE: saved.registryTokenFile,
    OTTLA_SCHEMA_REGISTRY_CA: saved.registryCa,
    ...registryHeaders(saved, env),
  };
}

/** Headers may hold a secret, so those that were set for another registry are left out. */
function registryHeaders(saved: SavedContext, { OTTLA_SCHEMA_REGISTRY, OTTLA_SCHEMA_REGISTRY_HEADERS }: Environment): Environment {
  return OTTLA_SCHEMA_REGISTRY && OTTLA_SCHEMA_REGISTRY !== saved.registry ? {} : { OTTLA_SCHEMA_REGISTRY_HEADERS };
}

function secretIn(variable: string | undefined, env: Environment): string | undefined {
  if (variable === undefined) return undefined;
  if (env[variable]) return env[variable];
  throw new UsageError(`the environment variable ${variable} is not set`);
}

/** Says in errors that the flags they name come from a context. */
function inContext<T>(name: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof UsageError ? new UsageError(`Context "${name}": ${error.message}`) : error;
  }
}

/**
 * The default address of `ottla start`, then the nodes of a cluster that `ottla cluster start` runs in ./ottla-cluster. All nodes are
 * listed, because any of them may be down. 127.0.0.1:9093 is left out because it duplicates the first address.
 */
function defaultBootstrap(): string[] {
  return ["localhost:9093", ...localClusterAddresses(defaultClusterDirectory).filter((address) => address !== DEFAULT_BOOTSTRAP)];
}
