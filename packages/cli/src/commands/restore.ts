import { Command } from "commander";
import { parseTime } from "../groups/times.ts";
import type { CommandContext } from "../invocation.ts";
import { type ClusterRestoreOptions, restoreIntoDirectory } from "../restore/restore-cluster.ts";

interface Options extends Omit<ClusterRestoreOptions, "untilMs"> {
  readonly until?: string;
}

export function restoreCommand(context: CommandContext): Command {
  return new Command("restore")
    .description("restore a cluster from its backup into the empty data directory of one node; the other nodes copy from that node")
    .argument("[settings...]", "the settings with which the node will be started: --node-id, --controller-quorum-voters")
    .requiredOption("--from <url>", "the remote.storage.url of the cluster that was backed up; it is only read")
    .option("--until <time>", "take the newest restore point at or before this time, such as 2026-03-01T02:00Z; default: the newest")
    .option("--data-dir <path>", "an empty directory, or that of an unfinished restore to continue it; default: data.dir")
    .option("--brokers <ids>", "the node ids of the new cluster's brokers, such as 1,2,3; default: those of the voters")
    .option("--remote-storage-url <url>", "a new, empty prefix for the new cluster: tiered records are copied there instead of to the disk")
    .option("-c, --config <file>", "the node's settings in a .properties file")
    .option("--json", "print JSON, for programs", false)
    .allowUnknownOption()
    .action(async (settings: string[], options: Options) => {
      const until = options.until === undefined ? undefined : parseTime("--until", options.until);
      if (until !== undefined) context.terminal.error(`Looking for the newest restore point at or before ${until.interpretation}\n`);
      await restoreIntoDirectory(settings, { ...options, untilMs: until?.timestamp }, context);
    });
}
