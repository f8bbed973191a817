import type { Ottla, SecurityOptions } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import type { Command } from "commander";
import { initialConnection } from "./initial-connection.ts";
import { defaultClusterDirectory, localClusterAddresses } from "./local-cluster/control-file.ts";
import { parseWholeNumber } from "./option-values.ts";
import { type SecurityFlags, securityOf, withSecurityOptions } from "./security-flags.ts";
import type { Terminal } from "./terminal.ts";

/** The context of every command: its output, the environment variables, and the signal that aborts it (Ctrl-C). */
export interface CommandContext {
  readonly terminal: Terminal;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
  /** Called by commands that run until they are stopped, so that an interrupt exits with code 0 instead of 130. */
  readonly runsUntilStopped: () => void;
}

/** The parsed options of a command that connects to a cluster. */
export interface ClusterOptions {
  readonly bootstrap: readonly string[];
  readonly security: SecurityOptions;
  readonly json: boolean;
  readonly timeoutMs: number;
  readonly context: CommandContext;
}

/** Adds the options that all commands for a cluster share. */
export function withClusterOptions(command: Command): Command {
  const general = command
    .option(
      "-b, --bootstrap <list>",
      "brokers for the first connection, host:port[,host:port…], may be repeated (OTTLA_BOOTSTRAP, else localhost:9093 and the nodes of ./ottla-cluster)",
      (text: string, before: string | undefined) => (before === undefined ? text : `${before},${text}`),
    )
    .option("--timeout <ms>", "how long one request may take", "30000")
    .option("--json", "print JSON, for programs", false);
  return withSecurityOptions(general);
}

/** The raw values of the options that {@link withClusterOptions} adds. */
export interface ClusterFlags extends SecurityFlags {
  readonly bootstrap?: string;
  readonly timeout: string;
  readonly json: boolean;
}

export function clusterOptions(options: ClusterFlags, context: CommandContext): ClusterOptions {
  const text = options.bootstrap ?? context.env.OTTLA_BOOTSTRAP;
  return {
    bootstrap: text === undefined ? defaultBootstrap() : text.split(",").map((one) => one.trim()),
    security: securityOf(options, context.env),
    json: options.json,
    timeoutMs: parseWholeNumber("--timeout", options.timeout, 1),
    context,
  };
}

/** Commands reach a node at this address without --bootstrap. */
export const DEFAULT_BOOTSTRAP = "127.0.0.1:9093";

/**
 * The default address of `ottla start`, then the nodes of a cluster that `ottla cluster start` runs in ./ottla-cluster. All nodes are
 * listed, because any of them may be down. 127.0.0.1:9093 is left out because it duplicates the first address.
 */
function defaultBootstrap(): string[] {
  return ["localhost:9093", ...localClusterAddresses(defaultClusterDirectory).filter((address) => address !== DEFAULT_BOOTSTRAP)];
}

/** Runs `work` with a client that has reached a node, and closes the client afterwards.
 * @throws Error within seconds when no node can be reached */
export async function withClient<T>(options: ClusterOptions, work: (ottla: Ottla) => Promise<T>): Promise<T> {
  const connection = initialConnection(options);
  return await withClientUnchecked(
    options,
    async (ottla) => {
      await connection.connect(ottla);
      return await work(ottla);
    },
    connection.logger,
  );
}

/** Like {@link withClient}, but does not check first that a node can be reached: `work` gets that error from its own calls. */
export async function withClientUnchecked<T>(
  options: ClusterOptions,
  work: (ottla: Ottla) => Promise<T>,
  logger: Logger = silentLogger,
): Promise<T> {
  const { bootstrap, security, timeoutMs } = options;
  const { Ottla } = await import("@ottla/client");
  await using ottla = new Ottla({
    ...security,
    bootstrap,
    // Most commands need calls that Kafka's protocol does not have.
    protocol: "grpc",
    clientId: "ottla-cli",
    requestTimeoutMs: timeoutMs,
    logger,
  });
  return await work(ottla);
}
