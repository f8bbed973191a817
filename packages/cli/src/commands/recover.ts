import { Command } from "commander";
import type { CommandContext } from "../invocation.ts";
import { collectRepeated } from "../option-values.ts";
import type { RecoverOptions } from "../recover/recover-logs.ts";

export function recoverCommand(context: CommandContext): Command {
  return new Command("recover")
    .option("--data-dir <path>", "default: data.dir")
    .option(
      "--log <log[=topic]>",
      "check only this log, a directory name in <data.dir>/log as ottla cluster status prints it; may be repeated (default: all logs)",
      collectRepeated,
      [],
    )
    .option("--accept-loss", "give up the damaged offsets: their records are lost for good, and consumers skip them", false)
    .option("--commit <log:offset>", "with --accept-loss: this listed transaction was committed; may be repeated", collectRepeated, [])
    .option("--abort <log:offset>", "with --accept-loss: this listed transaction was aborted; may be repeated", collectRepeated, [])
    .option("--json", "print JSON, for programs", false)
    .action(async (options: RecoverOptions) => (await import("../recover/recover-logs.ts")).recoverLogs(options, context));
}
