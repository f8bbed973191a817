import { COPY_STAYS_NOTICE } from "@ottla/protocol";
import { Command } from "commander";
import { ExitWithCode, exitCodes } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { collectRepeated } from "../option-values.ts";
import { formatCount } from "../output/size.ts";
import { printItems } from "../output/show.ts";

interface Options extends ClusterFlags {
  readonly record: string[];
  readonly again: boolean;
  readonly force: boolean;
}

export function sendBackCommand(context: CommandContext): Command {
  return new Command("send-back")
    .description("send the records of a dead-letter topic back to their topics, each once and only to the group that failed")
    .argument("<topic>")
    .option("--record <partition/offset>", "only this dead letter, such as 0/17; may be repeated", collectRepeated, [])
    .option("--again", "with --record: send it even if it was sent back before", false)
    .option("--force", "send even if other groups may process the records again, or the topic is compacted", false)
    .addHelpText("after", "\nDead letters that this command or the console has sent back are left out.")
    .action(async (topic: string, options: Options) => {
      const cluster = clusterOptions(options, context);
      const { signal, terminal } = context;
      const { record, again, force } = options;
      const { sendBack } = await import("@ottla/records");
      const { sent, sentBefore, skipped, lost, risks } = await withClient(cluster, (ottla) =>
        sendBack(ottla, topic, { records: record.length === 0 ? undefined : record, again, force, signal }),
      );
      await printItems(terminal, cluster.json, sent, {
        emptyMessage: `No dead letters in ${topic} are left to send back`,
        columns: [{ title: "TOPIC" }, { title: "SENT BACK", align: "right" }],
        row: (one) => [one.topic, one.records],
      });
      if (sent.length > 0) terminal.error(`${COPY_STAYS_NOTICE}\n`);
      for (const risk of risks) terminal.error(`Sent because of --force: ${risk}\n`);
      if (sentBefore > 0)
        terminal.error(`Dead letters left out because they were sent back before: ${formatCount(sentBefore)}. Add --again to send them\n`);
      if (skipped > 0) terminal.error(`Records skipped because no header says where they come from: ${formatCount(skipped)}\n`);
      if (lost === 0) return;
      terminal.error(
        `Dead letters not sent back because they contain no copy of the original record, which is also gone from its topic: ${formatCount(lost)}\n`,
      );
      throw new ExitWithCode(exitCodes.failed);
    });
}
