import { Command } from "commander";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { collectRepeated, settingChanges } from "../option-values.ts";
import { showConfigs } from "./config.ts";

interface Options extends ClusterFlags {
  readonly set: string[];
  readonly delete: string[];
  readonly reset: boolean;
  readonly all: boolean;
}

export function configCommand(context: CommandContext): Command {
  return new Command("config")
    .description("show or change a group's own settings, such as consumer.session.timeout.ms")
    .argument("<group>")
    .option("-s, --set <name=value>", "set a setting, may be repeated", collectRepeated, [])
    .option("-d, --delete <name>", "reset a setting to its default, may be repeated", collectRepeated, [])
    .option("--reset", "reset all settings that are not given with --set, also of a group that was deleted", false)
    .option("--all", "also show settings that have their default value", false)
    .action(async (group: string, options: Options) => {
      const cluster = clusterOptions(options, context);
      const set = settingChanges(options.set, options.delete);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const before = options.reset ? await admin.describeGroupConfigs(group, { signal: context.signal }) : [];
        const changes = { ...Object.fromEntries(before.flatMap(({ name, source }) => (source === "group" ? [[name, null]] : []))), ...set };
        if (Object.keys(changes).length > 0) await admin.alterGroupConfigs(group, changes, { signal: context.signal });
        const configs = await admin.describeGroupConfigs(group, { signal: context.signal });
        const shown = configs.filter(({ source }) => options.all || source !== "default");
        await showConfigs(context, cluster.json, shown);
      });
    });
}
