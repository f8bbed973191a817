import type { SchemaRegistryOptions } from "@ottla/client";
import { renewingSecurity } from "../connection/resolve-connection.ts";
import { messageOf } from "@ottla/host";
import { CONSOLE_CLIENT_ID, shellQuote } from "@ottla/protocol";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { untilAborted } from "../interrupt.ts";
import {
  type ClusterFlags,
  type ClusterOptions,
  clusterOptions,
  type CommandContext,
  withClient,
  withClusterOptions,
} from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { checkRegistry } from "../schemas/check-registry.ts";
import { type RegistryFlags, renewingRegistryOptions, withRegistryOptions } from "../schemas/registry-options.ts";

interface ConsoleFlags extends ClusterFlags, RegistryFlags {
  readonly port: string;
  readonly allowWrites: boolean;
}

export function consoleCommand(context: CommandContext): Command {
  const command = new Command("console")
    .option("--allow-writes", "let the page write records and change the cluster; it is read-only by default", false)
    .option("--port <port>", "the port on 127.0.0.1; 0 picks a free one", "0")
    .addHelpText("after", "\nExamples:\n  ottla console -b broker:9092 --registry http://registry:8081\n  ottla console --context prod");
  return withRegistryOptions(withClusterOptions(command)).action(async (flags: ConsoleFlags) => {
    const { terminal, signal } = context;
    const port = parseWholeNumber("--port", flags.port, 0, 65_535);
    const options = clusterOptions(flags, context);
    const { bootstrap, timeoutMs, contextName } = options;
    const named = namesRegistry(flags, options) ? renewingRegistryOptions(flags, options) : null;
    const protocol = await withClient(options, (ottla) => ottla.protocol());
    if (named !== null) await checkRegistry(named, signal).catch((error: unknown) => terminal.error(`Warning: ${messageOf(error)}\n`));
    const registry = named ?? (protocol === "grpc" ? await localRegistry(flags, options) : null);
    const name = contextName ?? bootstrap[0] ?? "";
    const { StandaloneConsole } = await import("@ottla/gateway");
    await using served = await StandaloneConsole.open({
      cluster: {
        ...renewingSecurity(options),
        bootstrap,
        protocol: options.protocol,
        clientId: CONSOLE_CLIENT_ID,
        requestTimeoutMs: timeoutMs,
      },
      kind: protocol === "grpc" ? "ottla" : "kafka",
      name,
      flags: flagsToRepeat(command, options),
      registry,
      isReadOnly: !flags.allowWrites,
      port,
      failed: (error) => terminal.error(`${error instanceof Error ? error.stack : String(error)}\n`),
    });
    context.runsUntilStopped();
    const mode = flags.allowWrites ? "writes allowed" : "read-only; --allow-writes changes that";
    await terminal.write(
      flags.json
        ? `${JSON.stringify({ url: served.url, cluster: name, readOnly: !flags.allowWrites })}\n`
        : `The console for ${name} (${mode}):\n\n  ${served.url}\n\nWith this URL, anyone on this machine can use your login. Ctrl-C stops the console.\n`,
    );
    await untilAborted(signal);
  });
}

function namesRegistry(flags: RegistryFlags, { registryVariables, context }: ClusterOptions): boolean {
  return flags.registry !== undefined || Boolean((registryVariables?.() ?? context.env).OTTLA_SCHEMA_REGISTRY);
}

/** The registry of a node on this machine; null if there is none that answers. */
async function localRegistry(flags: RegistryFlags, options: ClusterOptions): Promise<SchemaRegistryOptions | null> {
  try {
    const found = renewingRegistryOptions(flags, options);
    await checkRegistry(found, options.context.signal);
    return found;
  } catch (error) {
    if (error instanceof UsageError || (error instanceof Error && error.name === "SchemaRegistryError")) return null;
    throw error;
  }
}

/** The options of this command line that the commands on the page need too. They name files, and never hold a secret. */
function flagsToRepeat(command: Command, { bootstrap, contextName }: ClusterOptions): { cluster: string; registry: string } {
  const skipped = ["allowWrites", "port", "json", "timeout", "context", "bootstrap"];
  const given = command.options.flatMap((option) => {
    const name = option.attributeName();
    if (skipped.includes(name) || command.getOptionValueSource(name) !== "cli") return [];
    const value = command.getOptionValue(name) as string | string[] | boolean;
    if (typeof value === "boolean") return [`${option.long}`];
    return [value].flat().map((each) => `${option.long} ${shellQuote(name === "registry" ? withoutLogin(each) : each)}`);
  });
  const cluster = contextName === undefined ? `-b ${shellQuote(bootstrap.join(","))}` : `--context ${shellQuote(contextName)}`;
  const isForRegistry = (flag: string): boolean => flag.startsWith("--registry");
  return { cluster: [cluster, ...given.filter((flag) => !isForRegistry(flag))].join(" "), registry: given.filter(isForRegistry).join(" ") };
}

function withoutLogin(text: string): string {
  const { origin, pathname } = new URL(text);
  return origin + pathname.replace(/\/$/, "");
}
