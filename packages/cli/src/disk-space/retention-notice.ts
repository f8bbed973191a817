import type { ConfigChanges, Ottla } from "@ottla/client";
import { ottlaCommand, ProtocolError } from "@ottla/protocol";
import { splitList } from "@ottla/settings";
import { PAUSED_UNTIL } from "../restore/topic-configs.ts";
import { forecastLines, furtherTrimLines, tieredAdvice, trimCommandLine } from "./forecast-text.ts";
import { forecastDeletion, offsetAfterRetention, staysFull } from "./forecast.ts";
import { fetchTopicSettings, fetchTopicStorage, hasCleanupPolicy, isMirror, isTiered, type TopicSettings } from "./topic-storage.ts";

const retentionNames = ["retention.ms", "retention.bytes"];
const localRetentionNames = ["local.retention.ms", "local.retention.bytes"];

interface Target {
  readonly topic: string;
  /** The flags with which a printed command reaches the topic's cluster. */
  readonly connectionFlags: readonly string[];
}

/**
 * The lines that say what a lower retention of a topic will free. Call it before the settings change, because the brokers may delete at
 * once. Empty if the changes lower no retention.
 * @throws Error without `force`, if setting retention.ms would delete jobs that the default retention keeps for a share group
 */
export async function retentionNotice(
  ottla: Ottla,
  target: Target,
  { set: changes = {}, append = {}, subtract = {} }: ConfigChanges,
  { force, signal }: { readonly force: boolean; readonly signal: AbortSignal },
): Promise<string[]> {
  const limits = [...retentionNames, ...localRetentionNames].filter((name) => Number(changes[name] ?? -1) >= 0);
  if (limits.length === 0) return [];
  const current = await fetchTopicSettings(ottla, target.topic, signal);
  if (current === null) return [unknownLine(target, "this user cannot read the settings of the topic")];
  const endsHold = limits.includes("retention.ms") && (await isHeldByShareGroup(ottla, target.topic, signal));
  if (endsHold && !force)
    throw new Error(
      `Cannot set retention.ms of ${target.topic}: the default retention keeps its unfinished jobs beyond seven days, and any retention.ms that is set deletes jobs whether they are finished or not. ${ottlaCommand("cluster status", [], target.connectionFlags)} says what they wait for. To keep the jobs, leave retention.ms unset until they are finished. To give them up, add --force; with --validate-only as well, the command only shows what it would delete`,
    );
  const lowered = limits.filter(
    (name) => Number(current.get(name)) < 0 || Number(changes[name]) <= Number(current.get(name)) || (endsHold && name === "retention.ms"),
  );
  if (lowered.length === 0) return [];
  const settings = new Map([...current, ...Object.entries(changes)]);
  // Of the settings that decide what retention deletes, only cleanup.policy is a list.
  const policies = [settings.get("cleanup.policy"), append["cleanup.policy"]].flatMap((list) => splitList(list ?? ""));
  const removed = splitList(subtract["cleanup.policy"] ?? "");
  settings.set("cleanup.policy", policies.filter((policy) => !removed.includes(policy)).join(","));
  if ([...retentionNames, "cleanup.policy"].some((name) => changes[name] === null))
    return [unknownLine(target, "it depends on the default of a setting that this command resets")];
  const exception = exceptionFor(target, settings, lowered, ottla.context.cluster.host.clock.wallMs());
  if (exception !== null) return exception;
  try {
    return await retentionForecast(ottla, target, settings, changes["retention.ms"] === undefined, signal);
  } catch (error) {
    if (error instanceof ProtocolError) return [unknownLine(target, error.message)];
    throw error;
  }
}

/** Whether retention keeps records of the topic for a share group; false also if the brokers do not report that. */
async function isHeldByShareGroup(ottla: Ottla, topic: string, signal: AbortSignal): Promise<boolean> {
  const [described] = await ottla.admin().describeTopics([topic], { signal });
  if (described === undefined) return false;
  const { partitions } = await fetchTopicStorage(ottla, described, signal);
  return partitions.some(({ replicas }) => replicas.some(({ heldFrom }) => heldFrom !== undefined));
}

/**
 * The lines to print instead of a forecast if the topic is a mirror, paused, only compacted, or tiered, or if the user lowers only a local
 * retention. Null otherwise: then retention.ms and retention.bytes alone decide which segments the brokers delete.
 */
function exceptionFor(
  { topic, connectionFlags }: Target,
  settings: TopicSettings,
  lowered: readonly string[],
  nowMs: number,
): string[] | null {
  const freesNothing = "This retention frees no disk space";
  if (isMirror(settings)) return [`${freesNothing}: ${topic} is a mirror, which deletes only what its source has deleted.`];
  if (Number(settings.get(PAUSED_UNTIL)) > nowMs) {
    const endPause = ottlaCommand("topic alter", [topic], ["--delete", PAUSED_UNTIL, ...connectionFlags]);
    return [`${freesNothing} yet: the retention of ${topic} is paused after a restore. To end the pause now: ${endPause}`];
  }
  if (!hasCleanupPolicy(settings, "delete")) {
    const alter = (policy: string): string =>
      ottlaCommand("topic alter", [topic], ["--set", `cleanup.policy=${policy}`, ...connectionFlags]);
    return hasCleanupPolicy(settings, "compact")
      ? [
          `${freesNothing}: ${topic} has cleanup.policy=compact. To let retention delete even the last record of a key: ${alter("compact,delete")}`,
        ]
      : [`${freesNothing}: ${topic} has an empty cleanup.policy. To let retention delete records: ${alter("delete")}`];
  }
  const lowersTotal = lowered.some((name) => retentionNames.includes(name));
  if (!isTiered(settings))
    return lowersTotal ? null : [`${freesNothing}: a local retention applies only to a topic with remote.storage.enable=true.`];
  return [
    `How much disk space this retention frees is unknown: the brokers delete only those records of ${topic} that are uploaded to the object store. While the store is down, it frees nothing.`,
    ...(lowersTotal ? [tieredAdvice(topic, connectionFlags)] : []),
  ];
}

async function retentionForecast(
  ottla: Ottla,
  target: Target,
  settings: TopicSettings,
  keepsMs: boolean,
  signal: AbortSignal,
): Promise<string[]> {
  const [described] = await ottla.admin().describeTopics([target.topic], { signal });
  if (described === undefined) return [];
  const storage = await fetchTopicStorage(ottla, described, signal);
  // The leader applies retention to its own segments, and the followers adopt the result. So a forecast needs every leader's segments.
  if (storage.partitions.some(({ leader, replicas }) => !replicas.some(({ nodeId }) => nodeId === leader)))
    return [unknownLine(target, storage.unknown.join("; ") || "a partition has no leader")];
  const limits = { ms: Number(settings.get("retention.ms")), bytes: Number(settings.get("retention.bytes")), keepsMs };
  const forecast = forecastDeletion(storage, (partition) => offsetAfterRetention(partition, limits));
  if (forecast.disks.every(({ freedBytes, keptBytes }) => freedBytes + keptBytes === 0)) return [];
  const subject = "At the next check (log.retention.check.interval.ms, every 5 minutes by default), this retention";
  const deletion = { subject, storage, settings, forecast, partition: null, connectionFlags: target.connectionFlags };
  const further = furtherTrimLines(deletion);
  const rule =
    "Retention keeps a segment until its newest record is older than retention.ms, or the later segments alone reach retention.bytes.";
  if (further.length === 0) return forecastLines(deletion);
  // We print commands that delete records only if a broker's disk would stay full. Otherwise we suggest only a dry run.
  const dryRun = trimCommandLine(target.topic, null, "end", ["--dry-run", ...target.connectionFlags]);
  const advice = forecast.disks.some(staysFull) ? further : [`If you need the space now, this shows what a trim would free: ${dryRun}`];
  return [...forecastLines(deletion), rule, ...advice];
}

function unknownLine({ topic, connectionFlags }: Target, reason: string): string {
  return (
    `How much disk space this retention frees is unknown: ${reason}. Retention deletes only whole segment files (segment.bytes, 1 GiB by ` +
    `default), so it may free nothing. To delete all records instead: ${trimCommandLine(topic, null, "end", connectionFlags)}`
  );
}
