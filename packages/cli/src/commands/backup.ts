import { Command } from "commander";
import { type CommandContext, withClusterOptions } from "../invocation.ts";
import { backupListCommand } from "./backup-list.ts";
import { backupStatusCommand } from "./backup-status.ts";
import { backupVerifyCommand } from "./backup-verify.ts";

export function backupCommand(context: CommandContext): Command {
  return new Command("backup")
    .description("the backup in the object store: its status, its restore points, and whether they are intact")
    .addCommand(withClusterOptions(backupStatusCommand(context)))
    .addCommand(backupListCommand(context))
    .addCommand(backupVerifyCommand(context));
}
