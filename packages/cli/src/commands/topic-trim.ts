import type { Admin, DeletedRecords, Ottla, TopicDescription } from "@ottla/client";
import { ottlaCommand, ProtocolError } from "@ottla/protocol";
import { Command } from "commander";
import { repeatedFlags } from "../connection/repeated-flags.ts";
import { type Deletion, forecastLines, furtherTrimLines, tieredAdvice, trimCommandLine } from "../disk-space/forecast-text.ts";
import { type Before, forecastDeletion, staysFull, sum } from "../disk-space/forecast.ts";
import {
  fetchTopicSettings,
  fetchTopicStorage,
  hasCleanupPolicy,
  isMirror,
  isTiered,
  type StoredPartition,
  type TopicStorage,
} from "../disk-space/topic-storage.ts";
import { UsageError } from "../exit-codes.ts";
import { type ClusterFlags, clusterOptions, type CommandContext, withClient } from "../invocation.ts";
import { parseWholeNumber } from "../option-values.ts";
import { printItems, showJson } from "../output/show.ts";
import { counted, formatBytes } from "../output/size.ts";
import { isYes } from "../terminal.ts";

interface Options extends ClusterFlags {
  readonly partition?: string;
  readonly before: string;
  readonly dryRun: boolean;
  readonly execute: boolean;
}

const whileProducersWrite =
  "While producers write to the topic, its newest segments stay on the disks. To free those too, stop the producers and run this again.";

const help = `
A broker frees disk space only when it can delete a whole segment file. Before it deletes, the command says how many offsets it trims,
how much space that frees on each broker, and which commands would free more. If a broker's disk is full and would stay full, the command
asks for confirmation on a terminal. --before end also deletes the records that arrive while the command runs. But if the command has
asked for confirmation, it deletes only the records that it counted before asking.`;

export function trimCommand(context: CommandContext): Command {
  return new Command("trim")
    .description("delete the records before an offset, in all partitions or in one")
    .argument("<name>")
    .option("--partition <number>", "only this partition")
    .requiredOption("--before <offset>", "the first offset to keep, or end")
    .option("--dry-run", "only show what would be deleted and how much disk space that would free", false)
    .option("--execute", "delete without asking, even if a full disk would stay full", false)
    .addHelpText("after", help)
    .action(async (name: string, options: Options) => {
      const cluster = clusterOptions(options, context);
      const partition = options.partition === undefined ? null : parseWholeNumber("--partition", options.partition, 0);
      const before = options.before === "end" ? "end" : parseWholeNumber("--before", options.before, 0);
      if (options.execute && options.dryRun) throw new UsageError("--execute and --dry-run exclude each other; give one");
      await withClient(cluster, async (ottla) => {
        const topic = await describePartitions(ottla.admin(), name, partition, context.signal);
        const [storage, settings] = await Promise.all([
          fetchTopicStorage(ottla, topic, context.signal),
          fetchTopicSettings(ottla, name, context.signal),
        ]);
        const forecast = forecastDeletion(storage, (stored) => (endsBefore(stored, before) ? 0 : before));
        const deletion = { subject: "This trim", storage, settings, forecast, partition, connectionFlags: repeatedFlags(options, cluster) };
        await (options.dryRun ? showOnly(deletion, before, options, context) : trim(ottla, topic, deletion, before, options, context));
      });
    });
}

/** @param only the single partition to describe, or null for all partitions */
async function describePartitions(admin: Admin, name: string, only: number | null, signal: AbortSignal): Promise<TopicDescription> {
  const [topic] = await admin.describeTopics([name], { signal });
  const partitions = topic?.partitions.filter(({ partition }) => only === null || partition === only) ?? [];
  if (topic !== undefined && partitions.length > 0) return { ...topic, partitions };
  const message = `Cannot delete records of ${name}-${only}: the topic has partitions 0 to ${(topic?.partitions.length ?? 0) - 1} [UNKNOWN_TOPIC_OR_PARTITION]`;
  throw new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", message);
}

async function showOnly(deletion: Deletion, before: Before, { json }: Options, { terminal }: CommandContext): Promise<void> {
  const { storage, forecast } = deletion;
  const refusal = refusalOfCompacted(deletion);
  if (refusal !== null) throw new Error(refusal);
  if (json) await showJson(terminal, { topic: storage.topic, ...forecast, unknown: storage.unknown });
  else await terminal.write(asText(explanation(deletion, before)));
  terminal.error("Nothing was deleted, because of --dry-run\n");
}

async function trim(
  ottla: Ottla,
  topic: TopicDescription,
  deletion: Deletion,
  before: Before,
  options: Options,
  context: CommandContext,
): Promise<void> {
  const { terminal, signal } = context;
  // The brokers refuse to trim a compacted topic, and their error says why.
  const isRefused = refusalOfCompacted(deletion) !== null;
  if (!isRefused) terminal.error(asText(explanation(deletion, before)));
  const answer = isRefused ? "not-asked" : await askIfDiskStaysFull(deletion, options, context);
  if (answer === "no") return terminal.error("Nothing was deleted\n");
  // The prompt may have waited for minutes while producers wrote more records. The user has agreed to lose only the records that we counted
  // before the prompt, so after a "yes" we replace "end" with the end offset from that time.
  const requests = deletion.storage.partitions.map(({ partition, offsets }) => ({
    topic: topic.name,
    ifTopicId: topic.id,
    partition,
    before: before === "end" && answer === "yes" ? (offsets?.end ?? before) : before,
  }));
  let deleted = await ottla.admin().deleteRecords(requests, { signal });
  let after = deletion.forecast.disks.length === 0 ? null : await fetchTopicStorage(ottla, topic, signal);
  const kept = before === "end" && answer === "not-asked" && after !== null ? keptPartitions(deletion.storage, after) : [];
  if (kept.length > 0) {
    deleted = await trimAgain(ottla.admin(), deleted, kept, signal);
    after = await fetchTopicStorage(ottla, topic, signal);
  }
  await printItems(terminal, options.json, deleted, {
    columns: [{ title: "TOPIC" }, { title: "PARTITION", align: "right" }, { title: "STARTS AT", align: "right" }],
    row: (one) => [one.topic, one.partition, one.logStartOffset],
  });
  const laterCount = before === "end" ? unannouncedCount(deletion.storage, deleted) : 0;
  if (laterCount > 0)
    terminal.error(`The trim has also deleted the records at ${counted(laterCount, "offset")} that producers wrote while it ran.\n`);
  if (after !== null) terminal.error(outcome(deletion, before, after));
}

function explanation(deletion: Deletion, before: Before): string[] {
  const { storage, settings, forecast, connectionFlags } = deletion;
  const tooShort = storage.partitions.filter((stored) => endsBefore(stored, before));
  const isUnknown = forecast.disks.length === 0;
  return [
    ...tooShort.map(
      ({ partition, offsets }) => `Partition ${partition} ends at offset ${offsets?.end}, so it cannot be trimmed to ${before}.`,
    ),
    ...forecastLines(deletion),
    ...(settings !== null && isTiered(settings) ? [tieredAdvice(storage.topic, connectionFlags)] : []),
    ...(before === "end" && isUnknown ? [whileProducersWrite] : furtherTrimLines(deletion)),
  ];
}

function endsBefore({ offsets }: StoredPartition, before: Before): boolean {
  return before !== "end" && offsets !== null && offsets.end < before;
}

function refusalOfCompacted({ storage: { topic }, settings, connectionFlags }: Deletion): string | null {
  if (settings === null || !hasCleanupPolicy(settings, "compact") || hasCleanupPolicy(settings, "delete") || isMirror(settings))
    return null;
  const alter = ottlaCommand("topic alter", [topic], ["--set", "cleanup.policy=compact,delete", ...connectionFlags]);
  return `Topic ${topic} cannot be trimmed, because it keeps the last record of each key (cleanup.policy=compact). Choose another topic. If you accept that a trim and retention.ms delete even the last record of a key, first run: ${alter}`;
}

/**
 * Asks for confirmation only if the user is at a terminal and a broker's disk would still be full after the trim. Every other trim runs
 * without a prompt, because scripts rely on that.
 */
async function askIfDiskStaysFull(
  { forecast }: Deletion,
  { execute, json }: Options,
  { terminal, signal }: CommandContext,
): Promise<"yes" | "no" | "not-asked"> {
  const { ask, showsOutput } = terminal;
  if (execute || json || ask === undefined || showsOutput !== true || !forecast.disks.some(staysFull)) return "not-asked";
  const typed = await ask("This trim does not free enough space on a full disk. Delete the records anyway? [y/N] ", signal);
  return isYes(typed) ? "yes" : "no";
}

/** The partitions in which a replica still has a segment that it had before the trim. */
function keptPartitions(before: TopicStorage, after: TopicStorage): number[] {
  return [...new Set(formerSegments(before, after).flatMap(({ partition, isKept }) => (isKept ? partition : [])))];
}

/** The segments that existed before the trim, on the brokers that have listed their segments both times. */
function formerSegments(before: TopicStorage, after: TopicStorage): { partition: number; sizeBytes: number; isKept: boolean }[] {
  return before.partitions.flatMap(({ partition, replicas }, at) =>
    replicas.flatMap(({ nodeId, segments }) => {
      const now = after.partitions[at]?.replicas.find((replica) => replica.nodeId === nodeId);
      if (now === undefined) return [];
      const firstOffset = now.segments[0]?.baseOffset ?? Infinity;
      return segments.map(({ endOffset, sizeBytes }) => ({ partition, sizeBytes, isKept: endOffset > firstOffset }));
    }),
  );
}

/**
 * Trims these partitions to the end a second time. Records that arrive during the first trim keep their whole segment on the disk. The
 * brokers have closed that segment by now, so the second trim can delete it. If a broker rejects the second trim, we return the result of
 * the first trim, which has already done what the user asked for.
 */
async function trimAgain(
  admin: Admin,
  deleted: readonly DeletedRecords[],
  partitions: readonly number[],
  signal: AbortSignal,
): Promise<DeletedRecords[]> {
  const requests = deleted.filter(({ partition }) => partitions.includes(partition));
  try {
    const again = await admin.deleteRecords(
      requests.map(({ topic, partition }) => ({ topic, partition, before: "end" })),
      { signal },
    );
    return deleted.map((first) => again.find(({ partition }) => partition === first.partition) ?? first);
  } catch (error) {
    if (error instanceof ProtocolError) return [...deleted];
    throw error;
  }
}

/** How many offsets `--before end` has trimmed in addition to the number that the command printed beforehand. */
function unannouncedCount({ partitions }: TopicStorage, deleted: readonly DeletedRecords[]): number {
  const ends = new Map(partitions.map(({ partition, offsets }) => [partition, offsets?.end]));
  return sum(deleted.map(({ partition, logStartOffset }) => logStartOffset - (ends.get(partition) ?? logStartOffset)));
}

/** Says how much disk space the trim has really freed. That is less than the forecast if a follower has not deleted its segments yet. */
function outcome({ storage, partition, connectionFlags }: Deletion, before: Before, after: TopicStorage): string {
  const segments = formerSegments(storage, after);
  const freedBytes = sum(segments.map(({ sizeBytes, isKept }) => (isKept ? 0 : sizeBytes)));
  const keptBytes = sum(segments.map(({ sizeBytes }) => sizeBytes)) - freedBytes;
  const freed = `Freed ${formatBytes(freedBytes)}${after.unknown.length > 0 ? " on the brokers that list their segments" : ""}.`;
  if (before !== "end" || keptBytes === 0) return `${freed}\n`;
  const again = trimCommandLine(storage.topic, partition, "end", connectionFlags);
  return `${freed} Another ${formatBytes(keptBytes)} are in segments that also hold newer records. To delete those too, stop the producers and run again: ${again}\n`;
}

function asText(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}
