import type { ConnectionFlags } from "./connection-flags.ts";
import type { Connection } from "./resolve-connection.ts";

/** None of these flags holds a secret: passwords, keys and tokens are given as the names of files. */
const flagNames: Record<Exclude<keyof ConnectionFlags, "bootstrap">, string> = {
  commandConfig: "--command-config",
  protocol: "--protocol",
  tls: "--tls",
  tlsCa: "--tls-ca",
  tlsCrl: "--tls-crl",
  tlsCert: "--tls-cert",
  tlsKey: "--tls-key",
  tlsKeyPasswordFile: "--tls-key-password-file",
  user: "--user",
  passwordFile: "--password-file",
  tokenFile: "--token-file",
  saslMechanism: "--sasl-mechanism",
};

/**
 * The flags with which a printed command reaches the same cluster as the running command. The flags name the cluster even if the running
 * command took it from an environment variable or the default, because the user may paste the command into a shell with other variables.
 */
export function repeatedFlags(flags: ConnectionFlags, { contextName, bootstrap }: Pick<Connection, "contextName" | "bootstrap">): string[] {
  const given: Readonly<Record<string, unknown>> = { ...flags };
  return [
    ...(contextName === undefined ? ["--bootstrap", bootstrap.join(",")] : ["--context", contextName]),
    ...Object.entries(flagNames).flatMap(([key, flag]) => {
      const value = given[key];
      return typeof value === "string" ? [flag, value] : value === true ? [flag] : [];
    }),
  ];
}
