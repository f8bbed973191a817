import { Command } from "commander";
import { showCommittedOffsets } from "../groups/committed-offsets.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { configCommand } from "./group-config.ts";
import { deleteCommand } from "./group-delete.ts";
import { describeCommand, membersCommand } from "./group-describe.ts";
import { historyCommand } from "./group-history.ts";
import { listCommand } from "./group-list.ts";
import { resetOffsetsCommand } from "./group-reset.ts";

export function groupCommand(context: CommandContext): Command {
  const command = new Command("group");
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
