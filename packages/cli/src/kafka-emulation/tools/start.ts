import { existsSync } from "node:fs";
import { type Companion, startCommand } from "../../commands/start.ts";
import { UsageError } from "../../exit-codes.ts";
import { variableName, readPropertiesAsVariables } from "../environment/settings-file.ts";
import type { CommandContext } from "../../invocation.ts";
import { REPLACES_KAFKA_VARIABLE } from "../../security-flags.ts";
import { serveRedpandaReadiness } from "./redpanda-admin.ts";
import { redpandaEnvironment } from "./redpanda.ts";

/** Runs `ottla start`. The variable REPLACES_KAFKA_VARIABLE makes it read the KAFKA_… variables in `env` as Kafka's container images do. */
async function start(env: CommandContext["env"], context: CommandContext, companion?: Companion): Promise<void> {
  await startCommand({ ...context, companion, env: { ...env, [REPLACES_KAFKA_VARIABLE]: "true" } })
    .exitOverride()
    .parseAsync([], { from: "user" });
}

/**
 * Emulates `kafka-server-start FILE --override name=value`. A missing FILE is ignored, because Kafka's images generate the usual files
 * themselves.
 */
export async function serverStart(args: readonly string[], context: CommandContext): Promise<void> {
  const words = args.filter((word) => word !== "-daemon" && word !== "--override");
  const unknown = words.find((word) => word.startsWith("-"));
  if (unknown !== undefined)
    throw new UsageError(`${unknown.replace(/=.*/s, "")} is not supported; use kafka-server-start FILE --override name=value`);
  const file = words.find((word) => !word.includes("="));
  const overrides = words.filter((word) => word !== file);
  // The settings of the file become KAFKA_… variables too.
  const fileVariables = file !== undefined && existsSync(file) ? readPropertiesAsVariables(file) : {};
  await start({ ...fileVariables, ...context.env, ...overrideVariables(overrides) }, context);
}

/** Converts the `name=value` arguments of --override to `KAFKA_…` variables. */
export function overrideVariables(overrides: readonly string[]): Record<string, string> {
  return Object.fromEntries(overrides.map((word) => [variableName(word.slice(0, word.indexOf("="))), word.slice(word.indexOf("=") + 1)]));
}

/** Emulates `redpanda start`. A compose file may pass the whole command line as one argument, so arguments are split at spaces. */
export async function redpanda(args: readonly string[], context: CommandContext): Promise<void> {
  const written = args.flatMap((word) => word.trim().split(/\s+/));
  const words = written[0] === "redpanda" ? written.slice(1) : written;
  if (words[0] !== "start") throw new UsageError(`redpanda ${words[0] ?? ""} is not supported; use redpanda start`);
  const unread = ["/etc/redpanda/redpanda.yaml", "/etc/redpanda/.bootstrap.yaml"].find((path) => existsSync(path));
  if (unread !== undefined)
    throw new UsageError(
      `Ottla does not read ${unread}, which may require passwords or encryption: translate the file into Ottla's settings (docs/reference/settings.md), and do not mount it`,
    );
  const { env, note } = redpandaEnvironment(words.slice(1), context.env);
  if (note !== null) context.terminal.error(`${note}\n`);
  await start(env, context, serveRedpandaReadiness);
}
