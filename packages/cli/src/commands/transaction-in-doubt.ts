import type { Ottla } from "@ottla/client";
import { byTopicAndPartition } from "@ottla/client/internal";
import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { printItems } from "../output/show.ts";

const resolveHelp = `A transaction is in doubt if a partition may have lost its end marker, and the controllers cannot tell its outcome.
"ottla transaction list --in-doubt" shows them. Read the records with read_uncommitted, compare them with your application's
results, and resolve the transaction in each partition where it is listed. This cannot be undone,
so wait while its producer has an open transaction.`;

/** `ottla transaction list --in-doubt`. Only the partitions' leaders know these transactions. */
export async function listInDoubt(ottla: Ottla, { terminal, signal }: CommandContext, json: boolean): Promise<void> {
  if ((await ottla.protocol()) !== "grpc")
    throw new UsageError("--in-doubt needs Ottla's own protocol: give a gRPC listener with --bootstrap");
  const admin = ottla.admin();
  const { nodes } = await admin.describeCluster({ signal });
  // Naming the brokers makes it an error if one does not answer.
  const live = nodes.filter(({ broker, fenced }) => broker && !fenced).map(({ nodeId }) => nodeId);
  const directories = await admin.describeLogDirs({ nodes: live, signal });
  const rows = directories
    .flatMap(({ partitions }) => partitions)
    // The name is hidden from a user who may not describe the topic.
    .flatMap(({ topic, topicId, partition, inDoubt = [] }) =>
      inDoubt.map((one) => ({ topic: topic ?? `(id ${topicId})`, partition, ...one })),
    )
    .toSorted(byTopicAndPartition);
  const leaderless = (await admin.describeTopics(undefined, { signal }))
    .flatMap(({ partitions }) => partitions)
    .filter(({ leader }) => leader < 0);
  if (leaderless.length > 0)
    terminal.error(`Partitions without a leader cannot be checked: ${leaderless.length} (see ottla cluster status)\n`);
  if (directories.some(({ partitions }) => partitions.some(({ damaged }) => damaged.length > 0)))
    terminal.error(
      "Some records are damaged. A transaction whose end marker is among them may be missing from this list. Run ottla cluster status for the next step\n",
    );
  await printItems(terminal, json, rows, {
    emptyMessage: "No transaction is in doubt",
    columns: [
      { title: "TOPIC" },
      { title: "PARTITION", align: "right" },
      { title: "OFFSET", align: "right" },
      { title: "LAST OFFSET", align: "right" },
      { title: "PRODUCER", align: "right" },
    ],
    row: (one) => [one.topic, one.partition, one.firstOffset, one.lastOffset, one.producerId],
  });
}

export function resolveCommand(context: CommandContext): Command {
  return new Command("resolve")
    .description("commit or abort a transaction in doubt, in one partition")
    .argument("<topic>")
    .argument("<partition>")
    .argument("<offset>", "the transaction's first offset")
    .option("--commit", "read_committed consumers get its records", false)
    .option("--abort", "they skip its records", false)
    .addHelpText("after", `\n${resolveHelp}`)
    .action(
      async (topic: string, partitionText: string, offsetText: string, options: ClusterFlags & { commit: boolean; abort: boolean }) => {
        const cluster = clusterOptions(options, context);
        if (options.commit === options.abort) throw new UsageError("Give either --commit or --abort");
        const partition = parseWholeNumber("PARTITION", partitionText, 0);
        const firstOffset = parseWholeNumber("OFFSET", offsetText, 0);
        const resolution = { topic, partition, firstOffset, outcome: options.commit ? "commit" : "abort" } as const;
        await withClient(cluster, async (ottla) => {
          await ottla.admin().resolveTransaction(resolution, { signal: context.signal });
          await printItems(context.terminal, cluster.json, [resolution], {
            columns: [{ title: "TOPIC" }, { title: "PARTITION", align: "right" }, { title: "OFFSET", align: "right" }, { title: "" }],
            row: (one) => [one.topic, one.partition, one.firstOffset, options.commit ? "committed" : "aborted"],
          });
        });
      },
    );
}
