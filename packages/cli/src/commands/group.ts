import type { Admin } from "@ottla/client";
import { Command } from "commander";
import { deleteCommittedOffsets, showCommittedOffsets } from "../groups/committed-offsets.ts";
import { parseTopics } from "../groups/topic-partitions.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { collectRepeated } from "../option-values.ts";
import { printItems } from "../output/show.ts";
import { configCommand } from "./group-config.ts";
import { describeCommand, membersCommand } from "./group-describe.ts";
import { historyCommand } from "./group-history.ts";
import { listCommand } from "./group-list.ts";
import { resetOffsetsCommand } from "./group-reset.ts";

export function groupCommand(context: CommandContext): Command {
  const command = new Command("group").description(
    "consumer groups and share groups: show their lag, assignments and rebalances; reset their offsets",
  );
  for (const make of [
    listCommand,
    describeCommand,
    membersCommand,
    offsetsCommand,
    historyCommand,
    configCommand,
    resetOffsetsCommand,
    deleteCommand,
  ])
    command.addCommand(withClusterOptions(make(context)));
  return command;
}

function offsetsCommand(context: CommandContext): Command {
  return new Command("offsets")
    .description("the committed offsets of a group, and when they were committed")
    .argument("<group>")
    .action(async (group: string, options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, (ottla) => showCommittedOffsets(ottla, group, cluster.json, context));
    });
}

function deleteCommand(context: CommandContext): Command {
  return new Command("delete")
    .description("delete groups without members, or their committed offsets for some topics")
    .argument("<groups...>")
    .option("--topic <topic>", "only this topic, or some partitions of it (orders:0,1); may be repeated", collectRepeated, [])
    .action(async (groups: string[], options: ClusterFlags & { topic: string[] }) => {
      const cluster = clusterOptions(options, context);
      const topics = parseTopics("--topic", options.topic);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        if (topics.length === 0) await deleteGroups(admin, groups, context);
        else for (const group of groups) await deleteCommittedOffsets(admin, group, topics, context.signal);
        const rows = groups.map((group) => ({ group, topics: options.topic, deleted: true }));
        await printItems(context.terminal, cluster.json, rows, {
          columns: [{ title: "GROUP" }, { title: "TOPICS" }, { title: "" }],
          row: (one) => [one.group, one.topics.length === 0 ? "all" : one.topics.join(" "), "deleted"],
        });
      });
    });
}

/** Deletes groups. If some are refused, prints which of the others are deleted. */
async function deleteGroups(admin: Admin, groups: readonly string[], { terminal, signal }: CommandContext): Promise<void> {
  try {
    await admin.deleteGroups(groups, { signal });
  } catch (error) {
    const { AdminError } = await import("@ottla/client");
    if (error instanceof AdminError) {
      const gone = groups.filter((group) => !error.failures.some(({ resource }) => resource === group));
      if (gone.length > 0) terminal.error(`Deleted: ${gone.join(", ")}\n`);
    }
    throw error;
  }
}
