import type { SchemaRegistryOptions, SecurityOptions } from "@ottla/client";
import { isLoopback, onlyName } from "@ottla/protocol";
import { rejectWithoutEffect } from "@ottla/records";
import type { SchemaRegistry } from "@ottla/schemas";
import { type Command, Option } from "commander";
import { renewing } from "../connection/renewal.ts";
import { UsageError } from "../exit-codes.ts";
import type { ClusterOptions, CommandContext } from "../invocation.ts";
import { defaultClusterDirectory, localClusterAddresses } from "../local-cluster/control-file.ts";
import { fileReaderOf, parsePairs } from "../security-flags.ts";

/** The raw values of the options that {@link withRegistryOptions} adds. */
export interface RegistryFlags {
  readonly registry?: string | undefined;
  readonly registryUser?: string | undefined;
  readonly registryPasswordFile?: string | undefined;
  readonly registryTokenFile?: string | undefined;
  readonly registryCa?: string | undefined;
}

type Cluster = Pick<ClusterOptions, "bootstrap" | "security" | "readSecurity" | "registryVariables"> & {
  readonly context: Pick<CommandContext, "env">;
};
type ClusterWithTerminal = Cluster & { readonly context: Pick<CommandContext, "terminal"> };
type Login = Pick<SchemaRegistryOptions, "username" | "password" | "token">;

/** Two windows of a limit that counts by the minute. */
const RATE_LIMIT_WAIT_MS = 125_000;

const options = [
  ["--registry <url>", "the schema registry (OTTLA_SCHEMA_REGISTRY, else http://localhost:9094/registry for a node on this machine)"],
  [
    "--registry-user <name>",
    "a user of the registry (OTTLA_SCHEMA_REGISTRY_USER); the cluster's login is used only for /registry on a host of --bootstrap",
  ],
  [
    "--registry-password-file <file>",
    "that user's password (OTTLA_SCHEMA_REGISTRY_PASSWORD_FILE, or OTTLA_SCHEMA_REGISTRY_PASSWORD with the password itself)",
  ],
  ["--registry-token-file <file>", "a bearer token instead (OTTLA_SCHEMA_REGISTRY_TOKEN_FILE, or OTTLA_SCHEMA_REGISTRY_TOKEN)"],
  ["--registry-ca <file>", "trust the certificate authorities in this PEM file for the registry (OTTLA_SCHEMA_REGISTRY_CA)"],
] as const;

export function withRegistryOptions(command: Command): Command {
  for (const [flags, description] of options)
    command.addOption(new Option(flags, description).helpGroup("Options for the schema registry:"));
  return command;
}

/** For a command line that names a registry but would write its records without a schema.
 * @param reason continues "The option has no effect"
 * @throws UsageError */
export function rejectRegistryFlags(flags: RegistryFlags, reason: string): void {
  const given = {
    registry: flags.registry,
    "registry-user": flags.registryUser,
    "registry-password-file": flags.registryPasswordFile,
    "registry-token-file": flags.registryTokenFile,
    "registry-ca": flags.registryCa,
  };
  rejectWithoutEffect(given, reason);
}

/** Whether a registry is named, or follows from the bootstrap address. */
export function hasRegistry(flags: RegistryFlags, cluster: Cluster): boolean {
  const variables = cluster.registryVariables?.() ?? cluster.context.env;
  return flags.registry !== undefined || Boolean(variables.OTTLA_SCHEMA_REGISTRY) || localHttpPort(cluster.bootstrap) !== null;
}

/** A client of the registry that the flags and variables name. The schema libraries are loaded only now.
 * @throws UsageError as {@link registryOptions} */
export async function openRegistry(flags: RegistryFlags, cluster: ClusterWithTerminal): Promise<SchemaRegistry> {
  const found = renewingRegistryOptions(flags, cluster);
  const { SchemaRegistry } = await import("@ottla/schemas");
  let hasWaited = false;
  const onWait = (ms: number): void => {
    if (!hasWaited) cluster.context.terminal.error(`The schema registry limits the rate of requests; waiting ${Math.ceil(ms / 1000)} s\n`);
    hasWaited = true;
  };
  return new SchemaRegistry(found, { maxWaitMs: RATE_LIMIT_WAIT_MS, onWait });
}

/** Like {@link registryOptions}, but each request uses the certificates and the password that the files hold then. */
export function renewingRegistryOptions(flags: RegistryFlags, cluster: Cluster): SchemaRegistryOptions {
  const first = registryOptions(flags, cluster);
  const read = (): SchemaRegistryOptions => registryOptions(flags, { ...cluster, security: cluster.readSecurity?.() ?? cluster.security });
  const { tls: clusterTrust } = renewing({ tls: first.clusterTrust }, () => ({ tls: read().clusterTrust }));
  return { ...first, ...renewing(first, read), ...(clusterTrust && { clusterTrust }) };
}

/** @throws UsageError if no registry is named and none follows from the bootstrap address, or for a wrong URL or an unreadable file */
export function registryOptions(flags: RegistryFlags, cluster: Cluster): SchemaRegistryOptions {
  const { bootstrap, security } = cluster;
  const saved = cluster.registryVariables?.() ?? null;
  const variables = saved ?? cluster.context.env;
  const named = variables.OTTLA_SCHEMA_REGISTRY || undefined;
  const text = flags.registry ?? named ?? localRegistry(bootstrap, security);
  const url = URL.canParse(text) ? new URL(text) : null;
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new UsageError(
      `${flags.registry === undefined ? (saved === null ? "OTTLA_SCHEMA_REGISTRY" : "schema.registry.url") : "--registry"} must be a URL that begins with http:// or https://, such as http://registry:8081`,
    );
  // The login in the variables belongs to the URL in the variable.
  const { OTTLA_SCHEMA_REGISTRY_PASSWORD, OTTLA_SCHEMA_REGISTRY_PASSWORD_FILE } = cluster.context.env;
  const passwordOfFlag = saved !== null && flags.registryUser !== undefined;
  const env: CommandContext["env"] = {
    ...((named === undefined || named === text) && variables),
    ...(passwordOfFlag && { OTTLA_SCHEMA_REGISTRY_PASSWORD, OTTLA_SCHEMA_REGISTRY_PASSWORD_FILE }),
  };
  const host = canonicalHost(url.hostname);
  const isOnBroker = bootstrap.some((address) => hostOf(address) === host);
  // Another product may listen on a broker's host, so the host alone does not make it the cluster's registry. And what is encrypted on
  // the way to the brokers is not sent in the clear.
  const getsClusterLogin =
    isOnBroker && /^\/registry\/?$/.test(url.pathname) && (url.protocol === "https:" || !security.tls || isLoopback(host));
  const ownLogin = loginOf(flags, env) ?? (url.username === "" ? null : {});
  const clusterTls = typeof security.tls === "object" && isOnBroker ? security.tls : {};
  const ca = fileReaderOf("--registry-ca", flags.registryCa, "OTTLA_SCHEMA_REGISTRY_CA", env)?.();
  // A client certificate is no secret, and a node's listener may ask for one whoever logs in.
  const tls = definedIn({ ...clusterTls, ...(ca !== undefined && { ca, crl: undefined }) });
  const headers = env.OTTLA_SCHEMA_REGISTRY_HEADERS;
  const clusterTrust =
    typeof security.tls === "object" && tls.ca === undefined ? definedIn({ ca: security.tls.ca, crl: security.tls.crl }) : {};
  const { user: username, password, token } = security;
  return {
    url: text,
    ...(headers && { headers: parsePairs("OTTLA_SCHEMA_REGISTRY_HEADERS", headers) }),
    ...(ownLogin ?? (getsClusterLogin ? definedIn({ username, password, token }) : {})),
    ...(url.protocol === "https:" && Object.keys(tls).length > 0 && { tls }),
    ...(url.protocol === "https:" && clusterTrust.ca !== undefined && { clusterTrust }),
  };
}

function localRegistry(bootstrap: readonly string[], { tls }: SecurityOptions): string {
  const port = localHttpPort(bootstrap);
  if (port !== null) return `${tls ? "https" : "http"}://localhost:${port}/registry`;
  throw new UsageError(
    `Name the schema registry of ${bootstrap[0]} with --registry URL or OTTLA_SCHEMA_REGISTRY. An Ottla node serves it at /registry on its HTTP port (9094 by default)`,
  );
}

/**
 * Null unless the first broker is one of `ottla start` or `ottla cluster start`. Another local port may be a tunnel to a remote cluster,
 * whose ids mean other schemas than those of a node on this machine.
 */
function localHttpPort([first = ""]: readonly string[]): number | null {
  if (hostOf(first) !== "localhost") return null;
  const portOf = (address: string): number => Number(/:(\d+)$/.exec(address)?.[1] ?? 9093);
  const port = portOf(first);
  if (port === 9092 || port === 9093) return 9094;
  return localClusterAddresses(defaultClusterDirectory).some((address) => portOf(address) === port) ? port + 1 : null;
}

function loginOf(flags: RegistryFlags, env: CommandContext["env"]): Login | null {
  const username = flags.registryUser ?? (flags.registryTokenFile === undefined ? env.OTTLA_SCHEMA_REGISTRY_USER : undefined);
  if (username !== undefined) {
    const password =
      fileReaderOf("--registry-password-file", flags.registryPasswordFile, "OTTLA_SCHEMA_REGISTRY_PASSWORD_FILE", env)?.() ??
      env.OTTLA_SCHEMA_REGISTRY_PASSWORD;
    if (password !== undefined) return { username, password };
    throw new UsageError(
      `The registry's user "${onlyName(username)}" needs a password: name its file with --registry-password-file, or set OTTLA_SCHEMA_REGISTRY_PASSWORD`,
    );
  }
  if (flags.registryPasswordFile !== undefined)
    throw new UsageError("--registry-password-file needs the name of the user: --registry-user NAME, or OTTLA_SCHEMA_REGISTRY_USER");
  const token =
    fileReaderOf("--registry-token-file", flags.registryTokenFile, "OTTLA_SCHEMA_REGISTRY_TOKEN_FILE", env) ??
    env.OTTLA_SCHEMA_REGISTRY_TOKEN;
  // An unreadable file is reported before connecting.
  if (typeof token === "function") token();
  return token === undefined ? null : { token };
}

function hostOf(address: string): string {
  return canonicalHost(address.replace(/:\d+$/, ""));
}

function canonicalHost(name: string): string {
  const host = name.replace(/^\[(.*)\]$/, "$1").toLowerCase();
  return host === "127.0.0.1" || host === "::1" ? "localhost" : host;
}

function definedIn<T extends object>(object: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as ReturnType<typeof definedIn<T>>;
}
