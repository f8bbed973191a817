import { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { readPosition } from "../groups/times.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { printItems } from "../output/show.ts";

export function offsetsCommand(context: CommandContext): Command {
  const command = new Command("offsets");
  command.addCommand(withClusterOptions(topicCommand(context)));
  return command;
}

function topicCommand(context: CommandContext): Command {
  return new Command("topic")
    .description("the first and the next offset of each partition, or the offsets at a time")
    .argument("<name>")
    .option("--at <time>", "a date or @milliseconds: the first record at or after it")
    .action(async (name: string, options: ClusterFlags & { at?: string }) => {
      const cluster = clusterOptions(options, context);
      const at = options.at === undefined ? undefined : readPosition("--at", options.at, context.terminal);
      if (at && at.kind !== "time") throw new UsageError(`--at is "${options.at}"; it takes a date (2001-03-01) or @milliseconds`);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        const [topic] = await admin.describeTopics([name], { signal: context.signal });
        const partitions = (topic?.partitions ?? []).map(({ partition }) => ({ topic: name, partition }));
        const list = (which: "earliest" | "latest" | number): ReturnType<typeof admin.listOffsets> =>
          admin.listOffsets(
            partitions.map((one) => ({ ...one, at: which })),
            { signal: context.signal },
          );
        if (at) {
          await printItems(context.terminal, cluster.json, await list(at.timestamp), {
            columns: [{ title: "PARTITION", align: "right" }, { title: "OFFSET", align: "right" }, { title: "TIMESTAMP" }],
            row: ({ partition, offset, timestamp }) => [
              partition,
              offset < 0 ? null : offset,
              timestamp < 0 ? null : new Date(timestamp).toISOString(),
            ],
          });
          return;
        }
        const [starts, ends] = await Promise.all([list("earliest"), list("latest")]);
        const rows = starts.map(({ partition, offset }, index) => ({
          topic: name,
          partition,
          start: offset,
          end: ends[index]?.offset ?? offset,
        }));
        await printItems(context.terminal, cluster.json, rows, {
          columns: [
            { title: "PARTITION", align: "right" },
            { title: "START", align: "right" },
            { title: "END", align: "right" },
            { title: "OFFSETS", align: "right" },
          ],
          row: ({ partition, start, end }) => [partition, start, end, end - start],
        });
      });
    });
}
