import { Command } from "commander";
import { type CommandContext, withClusterOptions } from "../invocation.ts";
import { backupListCommand } from "./backup-list.ts";
import { backupRepairCommand, backupTakeOverCommand } from "./backup-repair.ts";
import { backupStatusCommand } from "./backup-status.ts";
import { backupVerifyCommand } from "./backup-verify.ts";

export function backupCommand(context: CommandContext): Command {
  return new Command("backup")
    .addCommand(withClusterOptions(backupStatusCommand(context)))
    .addCommand(backupListCommand(context))
    .addCommand(backupVerifyCommand(context))
    .addCommand(withClusterOptions(backupRepairCommand(context)))
    .addCommand(withClusterOptions(backupTakeOverCommand(context)));
}
