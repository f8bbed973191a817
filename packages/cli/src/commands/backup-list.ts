import { uuidToText } from "@ottla/protocol";
import type { PointName } from "@ottla/remote";
import { Command, Option } from "commander";
import { type BackupSource, pointOption, type SourceFlags, withSourceOptions } from "../backup/source.ts";
import type { CommandContext } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { printItems } from "../output/show.ts";
import { counted, formatAge, formatBytes, formatCount, isoTime } from "../output/size.ts";

interface ListFlags extends SourceFlags {
  readonly limit: string;
  readonly topics: boolean;
  readonly json: boolean;
}

const help = `
It reads only the object store, and needs no cluster. A restore point is written only if something has changed, so the
numbers have gaps. They give the order; the times are those of the controllers' clocks.

Columns of --topics:
  OFFSETS  from start to end, over all partitions; compaction and transactions leave fewer records than that
  SIZE     of the record batches; it can include some that were deleted shortly before

Examples:
  ottla backup list --from s3://backups/shop
  ottla backup list --from s3://backups/shop --topics --until 2026-03-01T02:00Z`;

export function backupListCommand(context: CommandContext): Command {
  return withSourceOptions(new Command("list"))
    .description("the restore points of a backup, newest first, or the topics of one")
    .option("--until <time>", "only points at or before this time, such as 2026-03-01T02:00Z")
    .addOption(pointOption())
    .addOption(new Option("--limit <count>", "how many points to show").default("20").conflicts("topics"))
    .option("--topics", "show the topics of the newest of these points", false)
    .addHelpText("after", help)
    .action(async (flags: ListFlags) => {
      const limit = parseWholeNumber("--limit", flags.limit, 1);
      const { openSource } = await import("../backup/open-source.ts");
      using source = openSource(flags, context);
      const { all, newest } = await source.points();
      if (flags.topics) return await listTopics(source, newest, flags.json, context);
      await printItems(context.terminal, flags.json, all.slice(-limit).toReversed(), {
        columns: [{ title: "RESTORE POINT" }, { title: "AGE", align: "right" }, { title: "NUMBER", align: "right" }],
        row: ({ timeMs, barrier }) => [isoTime(timeMs), formatAge(Math.max(0, Date.now() - timeMs)), barrier],
      });
      const [oldest = newest] = all;
      if (all.length > limit)
        context.terminal.error(
          `and ${counted(all.length - limit, "older point")}, back to ${isoTime(oldest.timeMs)}; see them with --until or --limit\n`,
        );
    });
}

async function listTopics(
  { store, codecs }: BackupSource,
  point: PointName,
  json: boolean,
  { terminal, signal }: CommandContext,
): Promise<void> {
  const { readPoint, topicsOf } = await import("@ottla/remote");
  const topics = topicsOf(await readPoint(store, codecs, point, signal)).map(({ name, id, partitions }) => ({
    name,
    id: uuidToText(id),
    partitions: partitions.length,
    offsets: partitions.reduce(
      (sum, { stored }) => sum + (stored?.cut === undefined ? 0 : stored.cut.endOffset - stored.cut.startOffset),
      0,
    ),
    sizeBytes: partitions.reduce((sum, { stored }) => sum + (stored?.upload?.sizeBytes ?? 0), 0),
  }));
  if (!json) terminal.error(`Restore point ${isoTime(point.timeMs)}\n`);
  await printItems(terminal, json, topics, {
    emptyMessage: "It has no topics",
    columns: [
      { title: "TOPIC" },
      { title: "PARTITIONS", align: "right" },
      { title: "OFFSETS", align: "right" },
      { title: "SIZE", align: "right" },
      { title: "ID" },
    ],
    row: (topic) => [topic.name, topic.partitions, formatCount(topic.offsets), formatBytes(topic.sizeBytes), topic.id],
  });
}
