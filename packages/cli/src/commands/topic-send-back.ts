import type { Ottla } from "@ottla/client";
import { Command } from "commander";
import { ExitWithCode, exitCodes } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { formatCount } from "../output/size.ts";
import { printItems } from "../output/show.ts";
import { deadLetterOf, originalOf } from "../records/dead-letter.ts";

/** The consumer group whose committed offsets record which dead letters of a topic have been sent back. */
const groupOf = (topic: string): string => `ottla-send-back.${topic}`;

export function sendBackCommand(context: CommandContext): Command {
  return new Command("send-back")
    .description("send the records of a dead-letter topic back to the topics that they came from, each once")
    .argument("<topic>")
    .addHelpText(
      "after",
      "\nAll groups that read those topics get the records again. A later run sends only the dead letters that have arrived since.\nTo send the last ten again, first run\n  ottla group reset-offsets ottla-send-back.TOPIC --all-topics --shift-by -10 --execute",
    )
    .action(async (topic: string, options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      const { signal, terminal } = context;
      const { sent, skipped, lost } = await withClient(cluster, (ottla) => sendBack(ottla, topic, signal));
      const rows = Array.from(sent, ([name, records]) => ({ topic: name, records }));
      await printItems(terminal, cluster.json, rows, {
        emptyMessage: `No dead letters in ${topic} are left to send back`,
        columns: [{ title: "TOPIC" }, { title: "SENT BACK", align: "right" }],
        row: (one) => [one.topic, one.records],
      });
      if (skipped > 0) terminal.error(`Records skipped because no header says where they come from: ${formatCount(skipped)}\n`);
      if (lost === 0) return;
      terminal.error(
        `Dead letters not sent back because they contain no copy of the original record, which is also gone from its topic: ${formatCount(lost)}\n`,
      );
      throw new ExitWithCode(exitCodes.failed);
    });
}

interface SentBack {
  /** How many records went to each topic. */
  readonly sent: ReadonlyMap<string, number>;
  /** How many records lack the headers of a dead letter. */
  readonly skipped: number;
  /** How many dead letters contain no copy of the original record, which is also gone from its topic. */
  readonly lost: number;
}

async function sendBack(ottla: Ottla, topic: string, signal: AbortSignal): Promise<SentBack> {
  const sent = new Map<string, number>();
  let [skipped, lost] = [0, 0];
  await using letters = ottla.consumer({ group: groupOf(topic), topics: [topic], until: "end", signal });
  await letters.runExactlyOnce({
    async eachRecord(record, tx) {
      const letter = deadLetterOf(record);
      if (letter === null) return void skipped++;
      // `isEmpty`: the broker wrote the dead letter without key and value, so the original is read from its topic.
      const original = letter.isEmpty ? await originalOf(ottla, letter, signal) : record;
      if (original === null) return void lost++;
      const headers = letter.isEmpty ? original.headers.map(({ key, value }) => [key, value] as const) : letter.headers;
      await tx.send(letter.topic, { key: original.key, value: original.value, headers });
      sent.set(letter.topic, (sent.get(letter.topic) ?? 0) + 1);
    },
  });
  return { sent, skipped, lost };
}
