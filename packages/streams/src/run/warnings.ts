import type { TopicPartition } from "@ottla/client";
import { errorLogger, type Logger } from "@ottla/host";
import { streamTopic } from "@ottla/protocol";
import type { Plan } from "../program/plan.ts";
import { programNamesOf } from "../program/versions.ts";
import { partitionName } from "../task/input.ts";
import type { TopicLayout } from "../topics/layout.ts";
import type { RunSettings } from "../run-options.ts";

/** If a step has several stores, each is named after the step, with one of these suffixes. */
const STORE_SUFFIXES = /-(times|alarms|subscriptions|records|ends|left|right|former|values)$/;

/** A restore may take this long. */
const MIN_TOMBSTONE_RETENTION_MS = 3_600_000;

/**
 * Logs a warning that the user should see even without a logger of their own. The default logger shows only errors, so it gets the text as
 * an error.
 */
export function warnUser(logger: Logger, program: string, details: object, text: string): void {
  if (logger === errorLogger) logger.error({}, `Program "${program}": ${text}`);
  else logger.warn({ program, ...details }, text);
}

/** Warns of topics that a program both reads and writes, because their records may loop forever. */
export function warnOfLoops({ loopTopics, stages }: Plan, { id, onError }: Pick<RunSettings, "id" | "onError">, logger: Logger): void {
  for (const topic of loopTopics)
    warnUser(logger, id, { topic }, `the program writes to "${topic}", which it also reads: records loop until a step filters them out`);
  const topic = typeof onError === "object" ? onError.deadLetterTopic : "";
  if (stages.some(({ sourceSteps }) => sourceSteps.has(topic)))
    warnUser(logger, id, { topic }, `failed records go to "${topic}", which the program also reads: each is retried until it succeeds`);
}

/** Warns of changelogs that may lose a tombstone before a restore has read it. */
export function warnOfTombstones({ changelogs }: TopicLayout, id: string, logger: Logger): void {
  for (const { name: topic, tombstoneRetentionMs: ms } of changelogs.values())
    if (ms === null)
      warnUser(
        logger,
        id,
        { topic },
        `the settings of "${topic}" cannot be read, so the program assumes that the topic is compacted and keeps tombstones for a day. Allow it DescribeConfigs on its own topics`,
      );
    else if (ms < MIN_TOMBSTONE_RETENTION_MS)
      warnUser(
        logger,
        id,
        { topic },
        `delete.retention.ms of "${topic}" is only ${ms}: deleted keys can come back if a restore takes longer than that. Raise it to a day or more`,
      );
}

/** Warns that partitions continue at the copy of their offsets. Kafka's tools reset only the group, and leave no trace once that is gone. */
export function warnOfSavedOffsets(partitions: readonly TopicPartition[], id: string, logger: Logger): void {
  const what = `the group's offsets of ${partitions.map(partitionName).join(", ")} have expired or were deleted`;
  const text = `${what}, so the program continues where it had stopped, according to "${streamTopic(id, "offsets")}". If you have reset them since then, or created the topic again, stop the program and reset them again`;
  warnUser(logger, id, {}, text);
}

/**
 * Warns that new steps begin without state, and that removed steps have left topics behind. A renamed step is both new and removed.
 * @param recorded what earlier runs have recorded (see `checkCompatibility`): the stores by name, and other entries whose keys begin with @
 */
export function warnOfChangedSteps(recorded: ReadonlyMap<string, string>, plan: Plan, id: string, logger: Logger): void {
  const formerStores = [...recorded.keys()].filter((name) => !name.startsWith("@"));
  const currentStores = new Set(plan.stages.flatMap(({ stores }) => stores.map(({ name }) => name)));
  const allStores = new Set([...formerStores, ...currentStores]);
  const added = stepsOf(
    programNamesOf(plan).remembers.filter((name) => !recorded.has(name)),
    allStores,
  );
  // Do not warn if earlier runs had no stores, as on the first run. Removed steps are only mentioned along with new ones.
  if (formerStores.length === 0 || added.length === 0) return;
  const removed = stepsOf(
    formerStores.filter((name) => !currentStores.has(name)),
    allStores,
  );
  const addedText = `${quoted(added)} ${added.length === 1 ? "is new and begins" : "are new and begin"} with the records that the program has not read yet. To compute everything from the first record on, give the program a new id`;
  const topics = quoted(removed.map((name) => `${id}-${name}`));
  const removedText = `. ${quoted(removed)} ${removed.length === 1 ? "is" : "are"} no longer part of the program; the topics whose names begin with ${topics} stay until you delete them`;
  warnUser(logger, id, { added, removed }, removed.length === 0 ? addedText : addedText + removedText);
}

/**
 * Returns the names of the steps that these stores belong to. The stores "pairs-left" and "pairs-right" belong to the step "pairs". But a
 * user may also name a step "monthly-values", so a suffix in {@link STORE_SUFFIXES} is stripped only if another store has the same base
 * name.
 * @param all the stores of the program, removed ones included
 */
function stepsOf(stores: readonly string[], all: ReadonlySet<string>): string[] {
  const baseName = (store: string): string => store.replace(STORE_SUFFIXES, "");
  const hasSibling = (store: string): boolean => [...all].some((other) => other !== store && baseName(other) === baseName(store));
  return [...new Set(stores.map((store) => (hasSibling(store) ? baseName(store) : store)))];
}

function quoted(names: readonly string[]): string {
  return names.map((name) => `"${name}"`).join(", ");
}
