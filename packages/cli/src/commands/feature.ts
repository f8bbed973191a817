import type { Admin, Feature } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { Command } from "commander";
import { messageOf } from "@ottla/host";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { printItems } from "../output/show.ts";

export function featureCommand(context: CommandContext): Command {
  return new Command("feature")
    .addCommand(withClusterOptions(describeCommand(context)))
    .addCommand(withClusterOptions(upgradeCommand(context)));
}

function describeCommand(context: CommandContext): Command {
  return new Command("describe")
    .description("the level of each feature, and what every node supports")
    .action(async (options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const { features } = await ottla.admin().describeCluster({ signal: context.signal });
        await showFeatures(context, cluster.json, features);
      });
    });
}

function upgradeCommand(context: CommandContext): Command {
  return new Command("upgrade")
    .description("raise a feature, once every node runs a version that supports it; there may be no way back")
    .argument("[name]", "the feature", "metadata.version")
    .option("--level <number>", "default: the highest that every node supports")
    .option("--validate-only", "check, change nothing", false)
    .action(async (name: string, options: ClusterFlags & { level?: string; validateOnly: boolean }) => {
      const cluster = clusterOptions(options, context);
      const { signal } = context;
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const { features } = await admin.describeCluster({ signal });
        const known = features.find((feature) => feature.name === name);
        if (known === undefined)
          throw new Error(`There is no feature "${name}": the cluster has ${features.map((feature) => feature.name).join(", ")}`);
        const level = options.level === undefined ? known.supportedMax : parseWholeNumber("--level", options.level, 0);
        if (level === known.level) {
          const obstacle = options.level === undefined ? await upgradeObstacle(admin, name, level + 1, signal) : null;
          if (!cluster.json) context.terminal.error(`${name} is at level ${level} already${obstacle === null ? "" : `. ${obstacle}`}\n`);
          return showFeatures(context, cluster.json, [known]);
        }
        const feature = await admin.updateFeature(name, level, { validateOnly: options.validateOnly, signal });
        await showFeatures(context, cluster.json, [feature]);
      });
    });
}

/**
 * Why the cluster cannot be raised to a level that some of its nodes support; null if no node supports the level, or the upgrade is
 * possible.
 */
async function upgradeObstacle(admin: Admin, name: string, level: number, signal: AbortSignal): Promise<string | null> {
  try {
    await admin.updateFeature(name, level, { validateOnly: true, signal });
    return null;
  } catch (error) {
    if (error instanceof ProtocolError && error.details?.unsupportedLevel !== undefined) return null;
    return messageOf(error);
  }
}

function showFeatures({ terminal }: CommandContext, json: boolean, features: readonly Feature[]): Promise<void> {
  return printItems(terminal, json, features, {
    emptyMessage: "The cluster names no features",
    columns: [{ title: "FEATURE" }, { title: "LEVEL", align: "right" }, { title: "SUPPORTED" }],
    row: ({ name, level, supportedMin, supportedMax }) => [name, level, `${supportedMin} to ${supportedMax}`],
  });
}
