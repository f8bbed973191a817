import { Command } from "commander";
import { type CommandContext, withClusterOptions } from "../invocation.ts";
import { clusterBalanceCommand } from "./cluster-balance.ts";
import { clusterChangesCommand } from "./cluster-changes.ts";
import { clusterCheckCommand } from "./cluster-check.ts";
import { clusterEventsCommand } from "./cluster-events.ts";
import { clusterNodeCommand } from "./cluster-node.ts";
import { clusterStartCommand } from "./cluster-start.ts";
import { clusterStatusCommand } from "./cluster-status.ts";
import { rollingRestartCommand } from "./rolling-restart.ts";

export function clusterCommand(context: CommandContext): Command {
  const command = new Command("cluster");
  for (const make of [
    clusterStatusCommand,
    clusterCheckCommand,
    clusterEventsCommand,
    clusterChangesCommand,
    clusterBalanceCommand,
    rollingRestartCommand,
  ])
    command.addCommand(withClusterOptions(make(context)));
  for (const make of [clusterStartCommand, clusterNodeCommand("kill"), clusterNodeCommand("stop"), clusterNodeCommand("restart")])
    command.addCommand(make(context));
  return command;
}
