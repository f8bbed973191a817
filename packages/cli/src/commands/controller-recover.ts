import { Command } from "commander";
import type { CommandContext } from "../invocation.ts";
import type { QuorumRecoveryOptions } from "../recover/recover-quorum.ts";

export function controllerRecoverCommand(context: CommandContext): Command {
  return new Command("recover")
    .description(
      "recover from the permanent loss of a majority of controllers: make this stopped node the only voter, with the state in its checkpoints and log",
    )
    .argument(
      "[settings...]",
      "the settings with which the node is started: --node-id, --controller-quorum-voters, --node-advertised-listeners",
    )
    .option("--data-dir <path>", "default: data.dir")
    .option("--accept-loss", "continue even if log entries are lost, or other controllers may hold later ones", false)
    .option("--json", "print JSON, for programs", false)
    .allowUnknownOption()
    .action(async (settings: string[], options: QuorumRecoveryOptions) =>
      (await import("../recover/recover-quorum.ts")).recoverQuorum(settings, options, context),
    );
}
