import type { Ottla } from "@ottla/client";
import { type Logger, silentLogger } from "@ottla/host";
import type { Command } from "commander";
import { type ConnectionFlags, withConnectionOptions } from "./connection/connection-flags.ts";
import { type Connection, renewingSecurity, resolveConnection } from "./connection/resolve-connection.ts";
import { explainingControllerOutage } from "./controller-outage.ts";
import { initialConnection } from "./initial-connection.ts";
import { parseAmount } from "./option-values.ts";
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
export interface ClusterOptions extends Connection {
  readonly json: boolean;
  readonly timeoutMs: number;
  readonly context: CommandContext;
  /**
   * Whether {@link withClient} prints a warning and stops waiting early when the controllers are unavailable. Stopping early is safe only
   * for commands that change nothing.
   */
  readonly explainsOutage?: boolean;
  /** Whether the user has given --timeout. */
  readonly hasOwnTimeout?: boolean;
}

/** The names of the subcommands that only read from the cluster and then end, such as `topic list` and `offsets topic`. */
const readingSubcommands: ReadonlySet<string> = new Set(["list", "describe", "status", "members", "history", "explain", "topic"]);

/** Adds the options that all commands for a cluster share. */
export function withClusterOptions(command: Command): Command {
  return withConnectionOptions(command)
    .setOptionValue("onlyReads", readingSubcommands.has(command.name()))
    .option("--context <name>", "a connection saved with ottla context add (OTTLA_CONTEXT)")
    .option("--timeout <ms>", "how long one request may take, such as 5000 or 5s", "30000")
    .on("option:timeout", () => command.setOptionValue("hasOwnTimeout", true))
    .option("--json", "print JSON, for programs", false);
}

/** The raw values of the options that {@link withClusterOptions} adds. */
export interface ClusterFlags extends ConnectionFlags {
  readonly context?: string;
  readonly timeout: string;
  readonly json: boolean;
  /** Whether the subcommand only reads from the cluster. The user does not set this field: we derive it from the subcommand's name. */
  readonly onlyReads?: boolean;
  /** Whether the user has given --timeout. This field has no command-line flag of its own. */
  readonly hasOwnTimeout?: boolean;
}

/** @throws UsageError */
export function clusterOptions(options: ClusterFlags, context: CommandContext): ClusterOptions {
  return {
    ...resolveConnection(options, context.env),
    json: options.json,
    timeoutMs: parseAmount("--timeout", options.timeout, "milliseconds", 1),
    context,
    explainsOutage: options.onlyReads === true,
    hasOwnTimeout: options.hasOwnTimeout === true,
  };
}

/** Runs `work` with a client that has reached a node, and closes the client afterwards.
 * @param work its argument `isOutdated` returns true while the broker has no contact with the controllers, so that the broker's metadata is
 *   out of date. It always returns false unless `options.explainsOutage` is set
 * @throws Error within seconds when no node can be reached */
export async function withClient<T>(options: ClusterOptions, work: (ottla: Ottla, isOutdated: () => boolean) => Promise<T>): Promise<T> {
  const connection = initialConnection(options);
  return await withClientUnchecked(
    options,
    async (ottla) => {
      await connection.connect(ottla);
      if (!options.explainsOutage) return await work(ottla, () => false);
      return await explainingControllerOutage(ottla, options, (isOutdated) => work(ottla, isOutdated));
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
  const { bootstrap, protocol, timeoutMs } = options;
  const { Ottla } = await import("@ottla/client");
  await using ottla = new Ottla({
    ...renewingSecurity(options),
    bootstrap,
    ...(protocol !== undefined && { protocol }),
    clientId: "ottla-cli",
    requestTimeoutMs: timeoutMs,
    logger,
  });
  return await work(ottla);
}

/** Rejects a command or flag that needs Ottla's own protocol. Commands call it before they change anything.
 * @param what the command or flag, as the user has typed it */
export async function requireGrpc(ottla: Ottla, what: string): Promise<void> {
  if ((await ottla.protocol()) === "kafka")
    throw new Error(`Cannot use ${what} over the Kafka protocol: it needs an Ottla cluster and its gRPC listener (port 9093 by default)`);
}
