import { type Admin, OptionError } from "@ottla/client";
import { ottlaCommand, streamTopic } from "@ottla/protocol";
import type { Plan } from "../program/plan.ts";
import type { Step, TopicUse } from "../program/step.ts";
import { describeContent, type StoreDefinition } from "../state/store.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/** Prefix of the keys in `ID-program` that say which topics a store's step lies between. */
const TOPICS_PREFIX = "@topics-of/";
/** The recorded descriptions of stores that hold no results of their own. */
const WITHOUT_RESULTS = /^(table|former values|times|alarms|ends of sessions),/;
/** The method at the start of the recorded description of an aggregation. */
const METHOD = /^(count|reduce|aggregate)\b/;

/** The external topics whose records reach a step, and those that its results reach. */
interface StepTopics {
  readonly reads: readonly string[];
  readonly writes: readonly string[];
}

/** What earlier runs have recorded in `ID-program`. */
type Recorded = ReadonlyMap<string, string>;

/**
 * Checks that no new step takes the place of a removed one that has state. The new step would start empty, so that the totals in their
 * output topic would fall back to zero.
 * @throws OptionError
 */
export async function checkReplacedSteps(
  { ottla, plan, id }: Pick<ProcessParts, "ottla" | "plan" | "id">,
  recorded: Recorded,
): Promise<void> {
  const changelogOf = (store: string): string => streamTopic(`${id}-${store}`, "changelog");
  const removed = removedStores(plan, recorded);
  for (const [store, topics] of topicsOfStores(plan)) {
    if (recorded.has(store.name)) continue;
    const candidates = removed.filter(
      (name) =>
        windowsOf(recorded.get(name) ?? "") === windowsOf(describeContent(store)) &&
        haveSamePlace(recorded.get(TOPICS_PREFIX + name), topics),
    );
    const used = await withRecords(ottla.admin(), candidates.map(changelogOf));
    const replaced = candidates.filter((name) => used.has(changelogOf(name)));
    if (replaced.length === 0) continue;
    const former = replaced.map((name) => `"${name}"`).join(", ");
    const results = topics.writes.length === 0 ? "its results" : `its results in ${topics.writes.map((name) => `"${name}"`).join(", ")}`;
    const deletions = replaced.map((name) => ottlaCommand("topic delete", [changelogOf(name)])).join(" and ");
    throw new OptionError(
      "program",
      `Cannot continue program "${id}": the new state "${store.name}" takes the place of ${former}, so ${results} would start again from zero. If the stored values fit the new step, keep them by giving it the former step's name with the option name. To compute everything again, run ${ottlaCommand("streams reset", [id])}. To start the step empty, stop the program and run ${deletions}`,
    );
  }
}

/** The entries of `ID-program` that {@link checkReplacedSteps} needs in later runs. */
export function stepTopicEntries(plan: Plan, recorded: Recorded): (readonly [key: string, value: string])[] {
  const entry = (store: string, topics: StepTopics) => [TOPICS_PREFIX + store, JSON.stringify(topics)] as const;
  // Without an entry, a removed store would seem to be in the place of every step that is ever added.
  const unknown = removedStores(plan, recorded).filter((name) => !recorded.has(TOPICS_PREFIX + name));
  return [
    ...Array.from(topicsOfStores(plan), ([{ name }, topics]) => entry(name, topics)),
    ...unknown.map((name) => entry(name, { reads: [], writes: [] })),
  ];
}

/**
 * Whether a step has only changed its method, and was given the default name of its former method, as in
 * `aggregate(…, { name: "reduce-orders" })`. The user then says that the stored values still fit.
 */
export function continuesOtherMethod(store: StoreDefinition, former: string): boolean {
  const [method] = METHOD.exec(former) ?? [];
  return method !== undefined && store.name.startsWith(`${method}-`) && describeContent(store).replace(METHOD, method) === former;
}

/** @param recorded missing if the store was last used by a release that did not record its topics */
function haveSamePlace(recorded: string | undefined, { reads, writes }: StepTopics): boolean {
  if (recorded === undefined) return true;
  const former = JSON.parse(recorded) as StepTopics;
  // Results that go to no topic are there to be queried.
  if (writes.length === 0 && former.writes.length === 0) return reads.some((name) => former.reads.includes(name));
  return writes.some((name) => former.writes.includes(name));
}

/** The part of a store's description that tells its windows. Results in other windows have other keys, and replace nothing. */
function windowsOf(description: string): string {
  return /^[^,]*? (?:in|within) ([^,]*)/.exec(description)?.[1] ?? "";
}

function removedStores({ stages }: Plan, recorded: Recorded): string[] {
  const present = new Set(stages.flatMap(({ stores }) => stores.map(({ name }) => name)));
  return [...recorded].flatMap(([key, value]) => (key.startsWith("@") || present.has(key) || WITHOUT_RESULTS.test(value) ? [] : key));
}

/** The stores that hold results, each with the topics of its step. */
function topicsOfStores({ stages }: Plan): ReadonlyMap<StoreDefinition, StepTopics> {
  const steps = stages.flatMap((stage) => stage.steps);
  const upstreamOf = (last: Step): Step[] => {
    const found = new Set([last]);
    for (const { inputs, reads, topicPeer } of found)
      for (const input of reads !== null && topicPeer !== null ? [topicPeer] : inputs) found.add(input);
    return [...found];
  };
  const namesOf = (topics: readonly (TopicUse | null)[]): string[] =>
    [...new Set(topics.flatMap((topic) => (topic === null || topic.isInternal ? [] : topic.name)))].sort();
  const topicsOf = (step: Step): StepTopics => ({
    reads: namesOf(upstreamOf(step).map(({ reads }) => reads)),
    writes: namesOf(steps.map((sink) => (sink.writes !== null && upstreamOf(sink).includes(step) ? sink.writes : null))),
  });
  return new Map(
    steps.flatMap((step) =>
      step.stores.flatMap((store) => (WITHOUT_RESULTS.test(describeContent(store)) ? [] : [[store, topicsOf(step)] as const])),
    ),
  );
}

/** Those of the topics that exist and have been written to. */
async function withRecords(admin: Admin, topics: readonly string[]): Promise<ReadonlySet<string>> {
  const existing = topics.length === 0 ? [] : (await admin.listTopics()).filter((name) => topics.includes(name));
  if (existing.length === 0) return new Set();
  const queries = (await admin.describeTopics(existing)).flatMap(({ name, partitions }) =>
    partitions.map(({ partition }) => ({ topic: name, partition, at: "latest" as const })),
  );
  return new Set((await admin.listOffsets(queries)).flatMap(({ topic, offset }) => (offset > 0 ? topic : [])));
}
