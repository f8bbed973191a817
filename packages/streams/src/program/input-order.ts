// Derives from the graph of a program which inputs of a task wait for which. A table behind a repartition topic lags behind the topics from
// which it is computed, so a record that looks up its values waits until their records have passed through (see `TableWaits`).
import type { Step, TopicUse } from "./step.ts";

/** When a task may process the records of one of its topics. Topics are named without the program's id. */
export interface InputOrder {
  /** Whether the records are processed before those of the task's other inputs, whatever their timestamps. */
  readonly isReadFirst: boolean;
  /** The task's topics that update the tables in which the records look up values, directly or through further joins. */
  readonly tableTopics: readonly string[];
  /** null if the records wait for nothing. */
  readonly wait: UpstreamWait | null;
  /** Whether other records wait for these, so that the task must process them even while an earlier record of another input waits. */
  readonly isUpstream: boolean;
}

export interface UpstreamWait {
  /** The topics whose existing records must be processed and committed first. Each comes after the topics from which it is written. */
  readonly upstream: readonly string[];
  /** The task's topics that then have all records which may have to be processed before the waiting ones. */
  readonly filled: readonly string[];
}

/** A source step whose records look up values in a table, and the source steps of that table in the same stage. */
interface Lookup {
  readonly from: Step;
  readonly sources: readonly Step[];
}

/** @param stages the source steps of each stage, by topic
 * @returns the order of each topic that the program reads */
export function inputOrders(
  steps: readonly Step[],
  stages: readonly ReadonlyMap<string, readonly Step[]>[],
  topicNames: ReadonlyMap<TopicUse, string>,
): ReadonlyMap<string, InputOrder> {
  const readers = new Map(stages.flatMap((stage) => [...stage]));
  const nameOf = ({ reads }: Step): string => topicNames.get(reads as TopicUse) as string;
  const namesOf = (sources: readonly Step[]): string[] => [...new Set(sources.toSorted((a, b) => a.order - b.order).map(nameOf))];
  // Every step that reads a topic must ask for that.
  const asksToBeFirst = (source: Step): boolean => (readers.get(nameOf(source)) ?? []).every(({ isReadFirst }) => isReadFirst);

  const lookups = [...steps.flatMap(lookupsOf), ...stages.flatMap((stage) => copyLookupsOf([...stage.values()].flat(), asksToBeFirst))];
  const tableSourcesOf = (topic: string): Step[] => lookups.flatMap(({ from, sources }) => (nameOf(from) === topic ? sources : []));
  const streamsOf = (topic: string): Step[] => lookups.flatMap(({ from, sources }) => (namesOf(sources).includes(topic) ? from : []));
  const withDependencies = (topics: readonly string[]): ReadonlySet<string> => {
    const found = new Set(topics);
    for (const sources of Iterator.from(found).map(tableSourcesOf))
      for (const other of namesOf([...sources, ...sourcesBehind(sources)])) found.add(other);
    return found;
  };
  const tableTopicsOf = (topic: string): string[] => {
    const found = new Set(namesOf(tableSourcesOf(topic)));
    for (const each of found) for (const other of namesOf(tableSourcesOf(each))) found.add(other);
    return [...found];
  };
  const upstream = namesOf(lookups.flatMap(({ from, sources }) => (sources.some(isInternal) ? sourcesBehind([from, ...sources]) : [])));
  const neededUpstream = withDependencies(upstream);

  const readFirst = new Set(
    lookups.flatMap(({ sources }) => {
      // If a table's records return to its stage, as in a foreign-key join, their first pass is ahead of the stream. The rest must be too.
      const returns = namesOf(sourcesBehind(sources)).some((topic) => namesOf(sources).includes(topic));
      const isOfTables = (source: Step): boolean =>
        [...stepsBefore([source])].every((step) => step.time === "unused" && (step.reads?.isInternal !== false || asksToBeFirst(step)));
      return namesOf(sources.filter((source) => isInternal(source) && (returns || isOfTables(source))));
    }),
  );

  const waitFor = (topic: string, sources: readonly Step[]): UpstreamWait | null => {
    if (!sources.some(isInternal)) return null;
    // Two topics must not wait for each other. `Stream.join` avoids most such cycles with an internal topic.
    const awaited = namesOf(sourcesBehind(sources)).filter((other) => !withDependencies([other]).has(topic));
    return { upstream: awaited, filled: namesOf(sources) };
  };

  return new Map(
    Array.from(readers, ([topic, [source]]) => {
      const isReadFirst = readFirst.has(topic) || asksToBeFirst(source as Step);
      // A table that is processed in timestamp order must not overtake a repartitioned stream either.
      const streams = isReadFirst || neededUpstream.has(topic) || !isInternal(source as Step) ? [] : streamsOf(topic);
      const wait = waitFor(topic, [...tableSourcesOf(topic), ...streams]);
      return [topic, { isReadFirst, tableTopics: tableTopicsOf(topic), wait, isUpstream: upstream.includes(topic) }];
    }),
  );
}

/** The source steps for whose topics the records of a source step wait, because of the joins that were defined so far. */
const awaitedSources = new WeakMap<Step, readonly Step[]>();

/**
 * Notes that a stream is joined with a table, unless its records would then wait for themselves. They would if the table is computed from
 * the stream's topic through an internal topic, or from another stream that waits for this one.
 * @returns false if they would
 */
export function tryAwaitTable(stream: Step, table: Step): boolean {
  const own = lookupsBetween(stream, table).map(({ from }) => from);
  const awaited = new Set(sourcesBehind(sourcesOf(table)));
  for (const source of awaited) for (const other of awaitedSources.get(source) ?? []) awaited.add(other);
  const isOwn = (source: Step): boolean =>
    own.some((each) => each === source || (!isInternal(each) && !isInternal(source) && each.reads?.name === source.reads?.name));
  if (awaited.values().some(isOwn)) return false;
  for (const source of own) awaitedSources.set(source, [...(awaitedSources.get(source) ?? []), ...awaited]);
  return true;
}

function lookupsOf(step: Step): Lookup[] {
  const tables = step.inputs.filter((input) => input.table !== null && !step.recordInputs.includes(input));
  return tables.flatMap((table) => lookupsBetween(step, table));
}

function lookupsBetween(stream: Step, table: Step): Lookup[] {
  const [own, sources] = [sourcesOf(stream), sourcesOf(table)];
  // If the stream comes from all sources of the table, each of their records updates the table before it looks values up.
  const isInStep = sources.every((source) => own.includes(source));
  return own.flatMap((from) => (isInStep && sources.includes(from) ? [] : { from, sources }));
}

/** A table that is copied to an internal topic is read before all other topics of its stage, as if it were read from its own topic. */
function copyLookupsOf(stageSources: readonly Step[], isReadFirst: (source: Step) => boolean): Lookup[] {
  const sources = stageSources.filter(({ reads }) => reads?.copyOf !== undefined);
  return sources.length === 0 ? [] : stageSources.flatMap((from) => (isReadFirst(from) ? [] : { from, sources }));
}

function isInternal({ reads }: Step): boolean {
  return reads?.isInternal === true;
}

/** The source steps whose records reach a step without a topic in between. */
function sourcesOf(step: Step): Step[] {
  const found = new Set([step]);
  for (const each of found) for (const input of each.recordInputs) found.add(input);
  return [...found].filter(({ reads }) => reads !== null);
}

/** The given steps and all steps whose records reach them, also through internal topics. */
function stepsBefore(steps: readonly Step[]): ReadonlySet<Step> {
  const found = new Set(steps);
  for (const step of found) for (const input of isInternal(step) ? [step.topicPeer as Step] : step.recordInputs) found.add(input);
  return found;
}

/** The source steps from whose records the internal topics of these source steps are written, directly or through further topics. */
function sourcesBehind(sources: readonly Step[]): Step[] {
  return [...stepsBefore(sources.flatMap(({ topicPeer }) => topicPeer ?? []))].filter(({ reads }) => reads !== null);
}
