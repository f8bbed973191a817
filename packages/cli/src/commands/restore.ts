import { isLost } from "@ottla/remote";
import { Command } from "commander";
import { pointChoice, pointOption } from "../backup/source.ts";
import { UsageError } from "../exit-codes.ts";
import { parseTime } from "../groups/times.ts";
import { type ClusterFlags, type CommandContext, withClusterOptions } from "../invocation.ts";
import type { ClusterRestoreOptions } from "../restore/restore-cluster.ts";

interface Options extends Omit<ClusterRestoreOptions, "choice">, ClusterFlags {
  readonly point?: string;
  readonly until?: string;
  readonly topic?: string;
  readonly as?: string;
}

/** The options for a whole cluster, and those for both uses. All others go with --topic. */
const CLUSTER_OPTIONS: readonly string[] = ["--data-dir", "--brokers", "--remote-storage-url", "--config"];
const SHARED_OPTIONS: readonly string[] = ["--from", "--until", "--point", "--accept-loss", "--json"];

const restoreTopicHelp = `
With --topic, the committed records of one topic are copied into a new topic of a running cluster, from the newest restore point that has
it, so also if it was deleted since. Partitions, order, keys, values, headers and timestamps stay; offsets begin at 0. Under another name,
the new topic keeps its records until you set a retention. If the copy is interrupted, the same command continues it.
  ottla restore --from s3://backups/shop --topic orders --as orders-restored
  ottla restore --from s3://backups/shop --topic orders --as orders-at-2 --until 2026-03-01T02:00Z`;

export function restoreCommand(context: CommandContext): Command {
  const command = new Command("restore")
    .argument("[settings...]", "the settings with which the node will be started: --node-id, --controller-quorum-voters")
    .requiredOption("--from <url>", "the remote.storage.url of the cluster that was backed up; it is only read")
    .option("--until <time>", "take the newest restore point at or before this time, such as 2026-03-01T02:00Z; default: the newest")
    .addOption(pointOption())
    .option(
      "--accept-loss",
      "leave out the records whose objects are missing or damaged, and list their offsets; downloads all twice",
      false,
    )
    .option("--data-dir <path>", "an empty directory, or that of an unfinished restore to continue it; default: data.dir")
    .option("--brokers <ids>", "the node ids of the new cluster's brokers, such as 1,2,3; default: those of the voters")
    .option("--remote-storage-url <url>", "a new, empty prefix for the new cluster: tiered records are copied there instead of to the disk")
    .option("-c, --config <file>", "the node's settings in a .properties file")
    .optionsGroup("One topic, into a running cluster:")
    .option("--topic <name>", "the topic's name in the backup")
    .option("--as <name>", "the name of the new topic");
  withClusterOptions(command)
    .options.find(({ long }) => long === "--json")
    ?.helpGroup("Options:");
  return command
    .addHelpText(
      "after",
      `\nA whole cluster is restored onto one node; the other nodes start empty and copy from it.\n  ottla restore --from s3://backups/shop --data-dir ./restored\n${restoreTopicHelp}`,
    )
    .allowUnknownOption()
    .action(async (settings: string[], options: Options) => {
      const { topic } = options;
      rejectOptionsOfOtherUse(command, topic !== undefined, settings);
      const until = options.until === undefined ? undefined : parseTime("--until", options.until);
      if (until !== undefined) context.terminal.error(`Looking for the newest restore point at or before ${until.interpretation}\n`);
      try {
        if (topic !== undefined) {
          const { runRestoreTopic } = await import("./restore-topic.ts");
          await runRestoreTopic({ ...options, topic }, context);
        } else {
          const { restoreIntoDirectory } = await import("../restore/restore-cluster.ts");
          await restoreIntoDirectory(settings, { ...options, choice: pointChoice(options) }, context);
        }
      } catch (error) {
        if (isDamage(error))
          context.terminal.error(
            `The backup is damaged. ${options.acceptLoss ? "Find" : "Add --accept-loss to restore all that is left, or find"} an intact restore point with ottla backup verify --all, and choose it with --until.\n`,
          );
        throw error;
      }
    });
}

function isDamage(error: unknown): boolean {
  if (isLost(error)) return true;
  return error instanceof Error && isDamage(error.cause);
}

function rejectOptionsOfOtherUse(command: Command, hasTopic: boolean, settings: readonly string[]): void {
  const given = command.options.filter((option) => command.getOptionValueSource(option.attributeName()) === "cli");
  const wrong = given.find(({ long = "" }) => !SHARED_OPTIONS.includes(long) && CLUSTER_OPTIONS.includes(long) === hasTopic)?.long;
  if (!hasTopic && wrong !== undefined)
    throw new UsageError(`${wrong} needs --topic: a whole cluster is restored offline, into --data-dir`);
  // Only the name: the value may be a secret.
  const unused = wrong ?? settings[0]?.split("=")[0];
  if (hasTopic && unused !== undefined) throw new UsageError(`${unused} cannot be used with --topic; see ottla restore --help`);
}
