import type { SeekTarget } from "@ottla/client";
import { Command } from "commander";
import { throwIfListIsHidden } from "../acls/missing-right.ts";
import { UsageError } from "../exit-codes.ts";
import { deleteCommittedOffsets, showCommittedOffsets } from "../groups/committed-offsets.ts";
import { DATABASE_FORCE_HELP, requireNoDatabase } from "../groups/database-offsets.ts";
import { commitTime, listGroups } from "../groups/listed-groups.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient, withClusterOptions } from "../invocation.ts";
import { collectRepeated, parseWholeNumber } from "../option-values.ts";
import { printItems } from "../output/show.ts";
import { parsePosition } from "@ottla/records";

export function offsetsCommand(context: CommandContext): Command {
  const command = new Command("offsets").description("the offsets of a topic's partitions");
  command.addCommand(withClusterOptions(topicCommand(context)));
  // These duplicate `ottla group`, and stay for the scripts that call them.
  for (const make of [groupsCommand, groupCommand, resetCommand, deleteCommand])
    command.addCommand(withClusterOptions(make(context)), { hidden: true });
  return command;
}

function topicCommand(context: CommandContext): Command {
  return new Command("topic")
    .description("the first and the next offset of each partition, or the offsets at a time")
    .argument("<name>")
    .option("--at <time>", "a date or @milliseconds: the first record at or after it")
    .action(async (name: string, options: ClusterFlags & { at?: string }) => {
      const cluster = clusterOptions(options, context);
      const at = options.at === undefined ? undefined : parsePosition("--at", options.at);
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

function groupsCommand(context: CommandContext): Command {
  return new Command("groups").description("the groups that have committed offsets").action(async (options: ClusterFlags) => {
    const cluster = clusterOptions(options, context);
    await withClient(cluster, async (ottla) => {
      const admin = ottla.admin();
      const groups = await listGroups(admin, context.signal);
      if (groups.length === 0) await throwIfListIsHidden(admin, "group", context.signal);
      await printItems(context.terminal, cluster.json, groups, {
        emptyMessage: "No group has committed offsets",
        columns: [{ title: "GROUP" }, { title: "PARTITIONS", align: "right" }, { title: "LAST COMMIT" }],
        row: ({ group, partitions, lastCommitMs }) => [group, partitions, commitTime(lastCommitMs)],
      });
    });
  });
}

function groupCommand(context: CommandContext): Command {
  return new Command("group")
    .description("the committed offsets of a group, and its lag")
    .argument("<group>")
    .action(async (group: string, options: ClusterFlags) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, (ottla) => showCommittedOffsets(ottla, group, cluster.json, context));
    });
}

function resetCommand(context: CommandContext): Command {
  return new Command("reset")
    .description("set the committed offsets of a group; stop its readers first, or they overwrite them")
    .argument("<group>")
    .requiredOption("--topic <name>", "may be repeated", collectRepeated, [])
    .option("--partition <number>", "only this partition")
    .requiredOption("--to <position>", "beginning, end, an offset, a date, @milliseconds")
    .action(async (group: string, options: ClusterFlags & { topic: string[]; partition?: string; to: string }) => {
      const cluster = clusterOptions(options, context);
      const partition = options.partition === undefined ? undefined : parseWholeNumber("--partition", options.partition, 0);
      const target = seekTarget(options.to);
      await withClient(cluster, async (ottla) => {
        const which = options.topic.map((topic) => (partition === undefined ? topic : { topic, partition }));
        await ottla.admin().resetGroupOffsets(group, which, target, { signal: context.signal });
        await showCommittedOffsets(ottla, group, cluster.json, context);
      });
    });
}

function deleteCommand(context: CommandContext): Command {
  return new Command("delete")
    .description("delete a group, or its committed offsets for a topic")
    .argument("<group>")
    .option("--topic <name>", "only this topic")
    .option("--force", DATABASE_FORCE_HELP, false)
    .action(async (group: string, options: ClusterFlags & { topic?: string; force: boolean }) => {
      const cluster = clusterOptions(options, context);
      await withClient(cluster, async (ottla) => {
        const admin = ottla.admin();
        if (!options.force) await requireNoDatabase(admin, [group], context.signal);
        if (options.topic === undefined) await admin.deleteGroups([group], { signal: context.signal });
        else await deleteCommittedOffsets(admin, group, [options.topic], context.signal);
        await printItems(context.terminal, cluster.json, [{ group, topic: options.topic ?? null, deleted: true }], {
          columns: [{ title: "GROUP" }, { title: "TOPIC" }, { title: "" }],
          row: (one) => [one.group, one.topic ?? "all", "deleted"],
        });
      });
    });
}

function seekTarget(text: string): SeekTarget {
  const position = parsePosition("--to", text);
  switch (position.kind) {
    case "beginning":
    case "end":
      return position.kind;
    case "offset":
      return { offset: position.offset };
    case "time":
      return { timestamp: position.timestamp };
    case "last":
      throw new UsageError(`--to is "${text}"; it takes beginning, end, an offset, a date or @milliseconds`);
  }
}
