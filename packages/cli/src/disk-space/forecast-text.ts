// Tells the user what a deletion of records frees, and which commands free more.
import { ottlaCommand } from "@ottla/protocol";
import { counted, formatBytes, formatCount } from "../output/size.ts";
import { type Before, type DiskForecast, type Forecast, staysFull, sum } from "./forecast.ts";
import type { TopicSettings, TopicStorage } from "./topic-storage.ts";

const FURTHER_TRIMS_MAX = 3;
const WHOLE_SEGMENTS = "A broker frees disk space only when it can delete a whole segment file";

export interface Deletion {
  /** The words that name the deletion at the start of a printed sentence, such as "This trim". */
  readonly subject: string;
  readonly storage: TopicStorage;
  /** Null if the user lacks the permission to read the topic's settings. */
  readonly settings: TopicSettings | null;
  readonly forecast: Forecast;
  /** The only partition from which records are deleted, or null for all partitions. */
  readonly partition: number | null;
  /** The flags with which a printed command reaches this cluster, so that it cannot trim a topic of the same name in another cluster. */
  readonly connectionFlags: readonly string[];
}

/** @param partition null for all partitions */
export function trimCommandLine(topic: string, partition: number | null, before: Before, flags: readonly string[]): string {
  const only = partition === null ? [] : ["--partition", String(partition)];
  return ottlaCommand("topic trim", [topic], [...only, "--before", String(before), ...flags]);
}

/** The lines that say what a deletion removes, and what that frees on each broker. */
export function forecastLines(deletion: Deletion): string[] {
  const { subject, storage, forecast, partition } = deletion;
  const deletes = `${subject} deletes ${deletedRecords(deletion)} of ${partition === null ? "" : `partition ${partition} of `}topic ${storage.topic}`;
  const reasons = storage.unknown.join("; ");
  if (forecast.disks.length === 0) return [`${deletes}. How much disk space that frees is unknown: ${reasons}.`];
  const freedBytes = sum(forecast.disks.map((disk) => disk.freedBytes));
  const isSum = freedBytes > 0 && forecast.disks.length > 1;
  const where = isSum ? " in total on the brokers below" : reasons === "" ? "" : " on the brokers below";
  return [
    `${deletes} and frees ${freedBytes === 0 ? "no disk space" : formatBytes(freedBytes)}${where}.`,
    ...forecast.disks.map((disk) => `  ${diskLine(disk)}`),
    ...(reasons === "" ? [] : [`What it frees on other brokers is unknown: ${reasons}.`]),
  ];
}

/** The lines that say why the deletion does not free more, and which commands would. Empty if nothing is left to free. */
export function furtherTrimLines({ storage, forecast, partition, connectionFlags }: Deletion): string[] {
  const { topic } = storage;
  const trimAll = trimCommandLine(topic, partition, "end", connectionFlags);
  if (forecast.disks.length === 0)
    return [`${WHOLE_SEGMENTS} (segment.bytes, 1 GiB by default), so this may free nothing. To delete all records: ${trimAll}`];
  const { furtherTrims } = forecast;
  if (furtherTrims.length === 0) return [];
  const keptBytes = sum(forecast.disks.map((disk) => disk.keptBytes));
  // We do not suggest a trim of one partition that frees all remaining bytes, because `trimAll`, which is printed last, does the same.
  const partial = furtherTrims.filter(({ before, moreBytes }) => before !== "end" || moreBytes < keptBytes).slice(0, FURTHER_TRIMS_MAX);
  return [
    `${WHOLE_SEGMENTS}. Each of these commands frees more${forecast.disks.length > 1 ? " (in total on all brokers; add --dry-run to see each broker)" : ""}:`,
    ...partial.map(
      (trim) =>
        `  ${trimCommandLine(topic, trim.partition, trim.before, connectionFlags)}  # trims ${counted(trim.moreOffsets, "more offset")}, leaves ${formatCount(trim.leftOffsets)} in the partition, frees ${formatBytes(trim.moreBytes)} more`,
    ),
    `  ${trimAll}  # deletes all records of the ${partition === null ? "topic" : "partition"}, frees ${formatBytes(keptBytes)} more`,
  ];
}

export function tieredAdvice(topic: string, connectionFlags: readonly string[]): string {
  const alter = ottlaCommand("topic alter", [topic], ["--set", "local.retention.bytes=1048576", ...connectionFlags]);
  return `Topic ${topic} is tiered, so this also deletes the records from the object store. To remove the uploaded records only from the disks, and lose none: ${alter}`;
}

/** Counts offsets, because transaction markers and compaction leave an unknown number of them without a record. */
function deletedRecords({ storage, forecast }: Deletion): string {
  if (forecast.partitions.some(({ offsets }) => offsets === null)) return "an unknown number of records (a leader does not answer)";
  const deleted = sum(forecast.partitions.map(({ offsets }) => offsets ?? 0));
  if (deleted === 0) return "no records";
  const total = sum(storage.partitions.map(({ offsets }) => (offsets === null ? 0 : offsets.end - offsets.start)));
  if (deleted === total) return `all records (${counted(total, "offset")})`;
  return `the records at ${formatCount(deleted)} of the ${counted(total, "offset")}`;
}

function diskLine(disk: DiskForecast): string {
  const { nodeId, freeBytes, freedBytes, minFreeBytes } = disk;
  const line = `Broker ${nodeId}: frees ${formatBytes(freedBytes)}, and then has ${formatBytes(freeBytes + freedBytes)} free`;
  if (minFreeBytes === null || freeBytes >= minFreeBytes) return `${line}.`;
  const needs = `it needs ${formatBytes(minFreeBytes - freeBytes - freedBytes)} more`;
  return staysFull(disk)
    ? `${line}. That is NOT enough to accept writes again: ${needs}.`
    : `${line}. That is enough to accept writes again.`;
}
