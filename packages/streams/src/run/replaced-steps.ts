import { type Admin, OptionError } from "@ottla/client";
import { ottlaCommand, streamTopic } from "@ottla/protocol";
import type { Plan } from "../program/plan.ts";
import { type ListedStep, listSteps } from "../program/step-list.ts";
import { programNamesOf } from "../program/versions.ts";
import { describeContent, type StoreDefinition } from "../state/store.ts";
import type { ProcessParts } from "../task/process-parts.ts";
import type { Note, WrittenNote } from "./same-id.ts";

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
  for (const [store, topics] of topicsOfStores(plan, id)) {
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
    const mayKeep = replaced.some((name) => {
      const content = recorded.get(name) ?? "";
      return content === describeContent(store) || continuesOtherMethod({ ...store, name }, content);
    });
    const keep = mayKeep
      ? " If the stored values fit the new step, keep them by giving it the former step's name with the option name."
      : "";
    throw new OptionError(
      "program",
      `Cannot continue program "${id}": the new state "${store.name}" takes the place of ${former}, so ${results} would start again from zero.${keep} To compute everything again, run ${ottlaCommand("streams reset", [id])}. To start the step empty, stop the program and run ${deletions}`,
    );
  }
}

/** The entries of `ID-program` that {@link checkReplacedSteps} needs in later runs. */
export function stepTopicEntries(plan: Plan, id: string): (readonly [key: string, value: string])[] {
  return Array.from(topicsOfStores(plan, id), ([{ name }, topics]) => [TOPICS_PREFIX + name, JSON.stringify(topics)]);
}

/** Releases before 0.3.0 recorded no topics for a store. The note of the last process that had the store tells them. */
export function formerStepTopicEntries(recorded: Recorded, notes: readonly Note[]): (readonly [key: string, value: string])[] {
  const latestFirst = notes.toSorted((a, b) => b.writtenMs - a.writtenMs);
  return [...recorded.keys()].flatMap((store) => {
    if (recorded.has(TOPICS_PREFIX + store) || WITHOUT_RESULTS.test(recorded.get(store) ?? "")) return [];
    const last = latestFirst.find(({ program }) => program.remembers.includes(store));
    return last === undefined ? [] : [[TOPICS_PREFIX + store, JSON.stringify(topicsOf(store, last.program))] as const];
  });
}

/**
 * Whether a step has only changed its method, and was given the default name of its former method, as in
 * `aggregate(…, { name: "reduce-orders" })`. The user then says that the stored values still fit.
 */
export function continuesOtherMethod(store: StoreDefinition, former: string): boolean {
  const [method] = METHOD.exec(former) ?? [];
  return method !== undefined && store.name.startsWith(`${method}-`) && describeContent(store).replace(METHOD, method) === former;
}

/** @param recorded missing if the store was removed long before the program ran on a release that records its topics */
function haveSamePlace(recorded: string | undefined, { reads, writes }: StepTopics): boolean {
  if (recorded === undefined) return false;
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
function topicsOfStores(plan: Plan, id: string): ReadonlyMap<StoreDefinition, StepTopics> {
  const program = { ...programNamesOf(plan), steps: listSteps(plan, id) };
  const withResults = plan.stages.flatMap(({ stores }) => stores.filter((store) => !WITHOUT_RESULTS.test(describeContent(store))));
  return new Map(withResults.map((store) => [store, topicsOf(store.name, program)]));
}

function topicsOf(store: string, { reads, writes, steps }: WrittenNote): StepTopics {
  // Release 0.1.0 listed no steps.
  if (steps === undefined) return { reads, writes };
  const withUpstream = (last: readonly ListedStep[]): ListedStep[] => {
    const found = new Set(last);
    for (const { from = [], reads: topic } of found) {
      const isInternal = topic !== undefined && !reads.includes(topic);
      for (const [at, step] of steps.entries()) if (from.includes(at) || (isInternal && step.writes === topic)) found.add(step);
    }
    return [...found];
  };
  const hasStore = ({ stores = [] }: ListedStep): boolean => stores.includes(store);
  const upstream = withUpstream(steps.filter(hasStore));
  return {
    reads: reads.filter((topic) => upstream.some((step) => step.reads === topic)).sort(),
    writes: writes.filter((topic) => withUpstream(steps.filter((step) => step.writes === topic)).some(hasStore)).sort(),
  };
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
