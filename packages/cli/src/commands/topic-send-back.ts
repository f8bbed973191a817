import { sentBackTopic } from "@ottla/protocol";
import { Command } from "commander";
import { ExitWithCode, exitCodes } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { collectRepeated } from "../option-values.ts";
import { formatCount } from "../output/size.ts";
import { printItems } from "../output/show.ts";

interface Options extends ClusterFlags {
  readonly record: string[];
  readonly again: boolean;
  readonly allGroups: boolean;
  readonly force: boolean;
}

export function sendBackCommand(context: CommandContext): Command {
  return new Command("send-back")
    .description("send the records of a dead-letter topic back to the groups that failed to process them, each once")
    .argument("<topic>")
    .option("--record <partition/offset>", "only this dead letter, such as 0/17; may be repeated", collectRepeated, [])
    .option("--again", "with --record: send it even if it was sent back before", false)
    .option("--all-groups", "write them to their original topics, where every group gets them; for groups of other Kafka clients", false)
    .option("--force", "with --all-groups: also to a compacted topic, where they replace newer values", false)
    .addHelpText("after", "\nDead letters that this command or the console has sent back are left out.")
    .action(async (topic: string, options: Options) => {
      const cluster = clusterOptions(options, context);
      const { signal, terminal } = context;
      const { record, again, allGroups, force } = options;
      const { sendBack } = await import("@ottla/records");
      const { sent, sentBefore, leftBehind, isOttla } = await withClient(cluster, async (ottla) => ({
        ...(await sendBack(ottla, topic, { records: record.length === 0 ? undefined : record, again, allGroups, force, signal })),
        isOttla: ottla.context.cluster.isOttla || (await ottla.protocol()) === "grpc",
      }));
      await printItems(terminal, cluster.json, sent, {
        emptyMessage: leftBehind.length > 0 ? "Nothing was sent back" : `No dead letters in ${topic} are left to send back`,
        columns: [{ title: "TOPIC" }, { title: "GROUP" }, { title: "SENT BACK", align: "right" }],
        row: (one) => [one.topic, one.group ?? "(all)", one.records],
      });
      if (sent.some(({ group }) => group !== null))
        terminal.error("A group reads them once it runs with a dead-letter topic, on Ottla's client 0.3.0 or later\n");
      // A consumer that may not describe the topic of its sent-back dead letters cannot warn that they wait, so the operator is told here.
      for (const { group, topic: original } of isOttla ? [] : sent)
        if (group !== null)
          terminal.error(`If this cluster has ACLs, the user of group ${group} needs Read on topic ${sentBackTopic(group, original)}\n`);
      if (sentBefore > 0)
        terminal.error(`Dead letters left out because they were sent back before: ${formatCount(sentBefore)}. Add --again to send them\n`);
      for (const sentence of leftBehind) terminal.error(`${sentence}\n`);
      if (leftBehind.length > 0) throw new ExitWithCode(exitCodes.failed);
    });
}
