import type { Admin, GroupListing } from "@ottla/client";
import { Command } from "commander";
import { deleteCommittedOffsets } from "../groups/committed-offsets.ts";
import { DATABASE_FORCE_HELP, requireNoDatabase } from "../groups/database-offsets.ts";
import { commitTime } from "../groups/listed-groups.ts";
import { parseDuration } from "../groups/times.ts";
import { parseTopics } from "../groups/topic-partitions.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { collectRepeated } from "../option-values.ts";
import { printItems } from "../output/show.ts";
import { counted } from "../output/size.ts";
import { UsageError } from "../exit-codes.ts";

/** The controllers limit what one request may change. So idle groups are deleted in parts of about this many groups plus offsets. */
const REMOVALS_PER_REQUEST = 2_000;

interface Options extends ClusterFlags {
  topic: string[];
  idleFor?: string;
  execute: boolean;
  force: boolean;
}

export function deleteCommand(context: CommandContext): Command {
  return new Command("delete")
    .description("delete groups without members, or their committed offsets for some topics")
    .argument("[groups...]")
    .option("--topic <topic>", "only this topic, or some partitions of it (orders:0,1); may be repeated", collectRepeated, [])
    .option("--idle-for <duration>", "in place of names: list the consumer groups without members whose last commit is older, such as 2d")
    .option("--execute", "with --idle-for: delete the listed groups", false)
    .option("--force", DATABASE_FORCE_HELP, false)
    .action(async (groups: string[], options: Options) => {
      if (options.idleFor === undefined) return await deleteNamed(groups, options, context);
      if (groups.length > 0 || options.topic.length > 0 || options.force)
        throw new UsageError("--idle-for chooses whole groups itself; leave out the names of groups, --topic and --force");
      return await deleteIdle(parseDuration("--idle-for", options.idleFor), options, context);
    });
}

async function deleteNamed(groups: readonly string[], options: Options, context: CommandContext): Promise<void> {
  if (groups.length === 0) throw new UsageError("Name the groups to delete, or choose them with --idle-for");
  const cluster = clusterOptions(options, context);
  const topics = parseTopics("--topic", options.topic);
  await withClient(cluster, async (ottla) => {
    const admin = ottla.admin();
    if (!options.force) await requireNoDatabase(admin, groups, context.signal);
    if (topics.length === 0) await deleteGroups(admin, groups, context);
    else for (const group of groups) await deleteCommittedOffsets(admin, group, topics, context.signal);
    const rows = groups.map((group) => ({ group, topics: options.topic, deleted: true }));
    await printItems(context.terminal, cluster.json, rows, {
      columns: [{ title: "GROUP" }, { title: "TOPICS" }, { title: "" }],
      row: (one) => [one.group, one.topics.length === 0 ? "all" : one.topics.join(" "), "deleted"],
    });
  });
}

/** Only lists the groups unless `--execute` is given: a group that reads a quiet topic looks idle while its consumer restarts. */
async function deleteIdle(idleMs: number, options: Options, context: CommandContext): Promise<void> {
  const cluster = clusterOptions(options, context);
  await withClient(cluster, async (ottla) => {
    if ((await ottla.protocol()) !== "grpc")
      throw new UsageError("Kafka's protocol does not tell when a group last committed; name the groups, or connect to a gRPC listener");
    const admin = ottla.admin();
    const idle = (await admin.listGroups({ signal: context.signal }))
      .filter(({ members, lastCommitMs }) => members === 0 && lastCommitMs >= 0 && Date.now() - lastCommitMs >= idleMs)
      .toSorted((one, other) => one.lastCommitMs - other.lastCommitMs);
    if (options.execute) for (const part of inParts(idle)) await deleteGroups(admin, part, context);
    const rows = idle.map(({ group, partitions, lastCommitMs }) => ({ group, partitions, lastCommitMs, deleted: options.execute }));
    await printItems(context.terminal, cluster.json, rows, {
      emptyMessage: "No group has been idle for that long",
      columns: [{ title: "GROUP" }, { title: "PARTITIONS", align: "right" }, { title: "LAST COMMIT" }, { title: "" }],
      row: (one) => [one.group, one.partitions, commitTime(one.lastCommitMs), one.deleted ? "deleted" : ""],
    });
    if (!options.execute && idle.length > 0)
      context.terminal.error(`Nothing was deleted. Add --execute to delete ${counted(idle.length, "group")} and their offsets\n`);
  });
}

function* inParts(groups: readonly GroupListing[]): Iterable<string[]> {
  let part: string[] = [];
  let removals = 0;
  for (const { group, partitions } of groups) {
    if (part.length > 0 && removals + partitions >= REMOVALS_PER_REQUEST) {
      yield part;
      part = [];
      removals = 0;
    }
    part.push(group);
    removals += 1 + partitions;
  }
  if (part.length > 0) yield part;
}

/** Deletes groups. If some are refused, prints which of the others are deleted. */
async function deleteGroups(admin: Admin, groups: readonly string[], { terminal, signal }: CommandContext): Promise<void> {
  try {
    await admin.deleteGroups(groups, { signal });
  } catch (error) {
    const { AdminError } = await import("@ottla/client");
    if (error instanceof AdminError) {
      const gone = groups.filter((group) => !error.failures.some(({ resource }) => resource === group));
      if (gone.length > 0) terminal.error(`Deleted: ${gone.join(", ")}\n`);
    }
    throw error;
  }
}
