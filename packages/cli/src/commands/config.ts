import type { ConfigEntry, ConfigResource, GroupConfigEntry, Ottla } from "@ottla/client";
import { Command } from "commander";
import { confirmDeletion, EXECUTE_HELP } from "../confirm-deletion.ts";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { collectRepeated, settingChanges } from "../option-values.ts";
import { nodeConfig } from "../node-config.ts";
import { printItems, printTable, showJson } from "../output/show.ts";

interface Target extends ClusterFlags {
  topic?: string;
  node?: string;
}

export function configCommand(context: CommandContext): Command {
  return new Command("config")
    .addCommand(listCommand(context))
    .addCommand(checkCommand(context))
    .addCommand(withClusterOptions(describeCommand(context)))
    .addCommand(withClusterOptions(alterCommand(context)));
}

function listCommand({ terminal }: CommandContext): Command {
  return new Command("list")
    .description("every setting that a node accepts, with its default and meaning")
    .option("--json", "print JSON, for programs", false)
    .action(async ({ json }: { json: boolean }) => {
      const { describeNodeConfig, loadNodeConfig } = await import("@ottla/settings");
      const settings = describeNodeConfig(loadNodeConfig({})).map(({ name, value, documentation }) => ({
        name,
        default: value ?? null,
        documentation,
      }));
      if (json) return showJson(terminal, settings);
      for (const { name, default: value, documentation } of settings)
        await terminal.write(`${name}=${value ?? ""}\n    ${documentation}\n`);
    });
}

function checkCommand({ terminal, env }: CommandContext): Command {
  return new Command("check")
    .description("check a .properties file together with the environment, without starting a node")
    .argument("<file>")
    .action(async (file: string) => {
      const { warnings, entries } = await nodeConfig({}, file, env);
      for (const warning of warnings) terminal.error(`Warning: ${warning}\n`);
      const set = [...entries].filter(([, { source }]) => source !== "default");
      await printTable(terminal, set, {
        emptyMessage: `${file} is valid and sets nothing`,
        columns: [{ title: "SETTING" }, { title: "VALUE" }, { title: "FROM" }],
        row: ([name, { value, source }]) => [name, value, source],
      });
    });
}

function describeCommand(context: CommandContext): Command {
  return new Command("describe")
    .description("the settings in force for a topic or a node")
    .option("-t, --topic <name>")
    .option("--node <id>")
    .option("--all", "also show settings that have their default value", false)
    .action(async (options: Target & { all: boolean }) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const target = resource(options);
        await checkKafkaBroker(ottla, target, context.signal);
        const [described] = await ottla.admin().describeConfigs([target], { signal: context.signal });
        const configs = (described?.configs ?? []).filter(({ source }) => options.all || source !== "default");
        await showConfigs(context, cluster.json, configs);
      });
    });
}

function alterCommand(context: CommandContext): Command {
  return new Command("alter")
    .description("change settings of a topic or a node while it runs")
    .option("-t, --topic <name>")
    .option("--node <id>", "a node id, or the word default for all nodes")
    .option("-s, --set <name=value>", "a setting, such as retention.ms=7d; may be repeated", collectRepeated, [])
    .option("-d, --delete <name>", "reset a setting to its default, may be repeated", collectRepeated, [])
    .option("--execute", EXECUTE_HELP, false)
    .option("--validate-only", "check, change nothing", false)
    .action(async (options: Target & { set: string[]; delete: string[]; execute: boolean; validateOnly: boolean }) => {
      const cluster = clusterOptions(options, context);
      const target = resource(options);
      const set = settingChanges(options.set, options.delete);
      if (Object.keys(set).length === 0) throw new UsageError("Nothing to alter; give --set name=value or --delete name");
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        await checkKafkaBroker(ottla, target, context.signal);
        await confirmDeletion(admin, { resource: target, set }, options, context);
        await admin.alterConfigs([{ resource: target, set }], { validateOnly: options.validateOnly, signal: context.signal });
        const [described] = await admin.describeConfigs([target], { signal: context.signal });
        await showConfigs(
          context,
          cluster.json,
          (described?.configs ?? []).filter(({ source }) => source !== "default"),
        );
      });
    });
}

/** Only the broker itself has its settings on Kafka, so a request for an unknown one would wait until the timeout. */
async function checkKafkaBroker(ottla: Ottla, target: ConfigResource, signal: AbortSignal): Promise<void> {
  if (!("broker" in target) || target.broker === "default" || (await ottla.protocol()) !== "kafka") return;
  const { nodes } = await ottla.admin().describeCluster({ signal });
  const live = nodes.filter(({ fenced }) => !fenced).map(({ nodeId }) => nodeId);
  if (!live.includes(target.broker)) throw new Error(`Broker ${target.broker} is not live; the live brokers are ${live.join(", ")}`);
}

function resource({ topic, node }: Target): ConfigResource {
  if (topic !== undefined && node === undefined) return { topic };
  if (node === "default" && topic === undefined) return { broker: "default" };
  if (node !== undefined && topic === undefined && /^\d+$/.test(node)) return { broker: Number(node) };
  throw new UsageError("Name the topic or node whose settings you mean: --topic NAME, --node ID or --node default");
}

/** Prints settings of a topic, a node or a group. */
export function showConfigs(
  { terminal }: CommandContext,
  json: boolean,
  configs: readonly (ConfigEntry | GroupConfigEntry)[],
): Promise<void> {
  return printItems(terminal, json, configs, {
    emptyMessage: "Everything is at its default (--all shows it)",
    columns: [{ title: "SETTING" }, { title: "VALUE" }, { title: "FROM" }, { title: "" }],
    // `withoutEffect`: the setting is only stored, for compatibility with Kafka.
    row: ({ name, value, source, withoutEffect }) => [name, value, source, withoutEffect ? "without effect here" : ""],
  });
}
