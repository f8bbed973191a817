// Derives from the graph of a program which inputs of a task wait for which. A table behind a repartition topic lags behind the topics from
// which it is computed, so a record that looks up its values waits until their records have passed through (see `TableWaits`).
import type { Step, TopicUse } from "./step.ts";

/** When a task may process the records of one of its topics. Topics are named without the program's id. */
export interface InputOrder {
  /** Whether the records are processed before those of the task's other inputs, whatever their timestamps. */
  readonly isReadFirst: boolean;
  /** The task's topics that update the tables in which the records look up values, directly or through further joins. */
  readonly tableTopics: readonly string[];
  /** The task's topics whose earlier records must be processed first. */
  readonly follows: readonly string[];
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

export interface InputOrders {
  /** By each topic that the program reads. */
  readonly orders: ReadonlyMap<string, InputOrder>;
  /** The repartition topics whose records are processed in time order instead of offset order; see `WriterQueues`. */
  readonly sortedTopics: ReadonlySet<string>;
  /**
   * A join whose records would wait for their own results. If there is one, the caller must insert its {@link Step.queue} and compute the
   * orders again.
   */
  readonly blockedJoin: Step | null;
}

/** A source step whose records look up values in a table, and the source steps of that table in the same stage. */
interface Lookup {
  readonly join: Step | null;
  readonly from: Step;
  readonly sources: readonly Step[];
}

/** The records of `topic` must not overtake earlier ones of the `others`, which are written from the topics `upstream`. */
interface Rule {
  readonly topic: string;
  readonly others: readonly string[];
  readonly upstream: readonly string[];
  /** If false, it is enough to compare the records that have been fetched. */
  readonly waits: boolean;
}

/** @param stages the source steps of each stage, by topic */
export function inputOrders(
  steps: readonly Step[],
  stages: readonly ReadonlyMap<string, readonly Step[]>[],
  topicNames: ReadonlyMap<TopicUse, string>,
): InputOrders {
  const readers = new Map(stages.flatMap((stage) => [...stage]));
  const nameOf = ({ reads }: Step): string => topicNames.get(reads as TopicUse) as string;
  const namesOf = (sources: readonly Step[]): string[] => [...new Set(sources.map(nameOf))];
  const ruleOf = (from: Step, others: readonly Step[], waits: boolean): Rule => ({
    topic: nameOf(from),
    others: namesOf(others),
    upstream: namesOf(sourcesBehind(others)),
    waits,
  });
  // A topic is read first only if every step that reads it asks for that.
  const asksToBeFirst = (source: Step): boolean => (readers.get(nameOf(source)) ?? []).every(({ isReadFirst }) => isReadFirst);
  const lookups = [...steps.flatMap(lookupsOf), ...stages.flatMap((stage) => copyLookupsOf([...stage.values()].flat(), asksToBeFirst))];

  // In a foreign-key join, a table's records pass through its stage several times. The first pass comes before the stream's records, so the
  // later passes must too.
  const returns = ({ sources }: Lookup): boolean => namesOf(sourcesBehind(sources)).some((topic) => namesOf(sources).includes(topic));
  const isOfTables = (source: Step): boolean =>
    [...stepsBefore([source])].every((step) => step.time === "unused" && (step.reads?.isInternal !== false || asksToBeFirst(step)));
  const computedFirst = lookups.flatMap((lookup) =>
    lookup.sources.filter((one) => isInternal(one) && (returns(lookup) || isOfTables(one))),
  );
  const isReadFirst = (source: Step): boolean => computedFirst.includes(source) || asksToBeFirst(source);

  // Each group has sources whose records must be processed in exact time order, although some of them lag in repartition topics. A table
  // with `read: "by-time"` is in no group, because it keeps its former values.
  const groups = lookups.flatMap((lookup) => {
    const changing = returns(lookup) ? [] : lookup.sources.filter((source) => !isReadFirst(source) && source.table === null);
    return changing.length === 0 ? [] : [[lookup.from, ...changing]];
  });
  const sorted = new Set<Step>();
  // A topic can only be sorted if each task has written it in time order, so the sources of its writer are a further group.
  for (const group of groups)
    for (const source of group) {
      if (!isInternal(source) || isReadFirst(source) || sorted.has(source)) continue;
      sorted.add(source);
      groups.push(sourcesOf(source.topicPeer as Step).filter((other) => !isReadFirst(other)));
    }

  const ofLookups = lookups.map(({ from, sources }) => ruleOf(from, sources, sources.some(isInternal)));
  const blocked = lookups.findLast(({ join }, at) => (join?.queue ?? null) !== null && waitsForItself(ofLookups[at] as Rule, ofLookups));
  const rules: Rule[] = ofLookups.map((rule) => ({
    ...rule,
    upstream: rule.upstream.filter((topic) => !waitsForItself({ ...rule, upstream: [topic] }, ofLookups)),
  }));
  for (const group of groups.filter((sources) => sources.some(isInternal)))
    for (const rule of group.flatMap((one) => group.map((other) => ruleOf(one, [other], true)))) {
      // A table cannot wait for a stream that is computed with it. The table then goes ahead.
      const extended = [...rules, rule];
      if (!extended.some((each) => waitsForItself(each, extended))) rules.push(rule);
    }

  const firstReaderOf = (topic: string): Step => readers.get(topic)?.[0] as Step;
  const orderOf = (topic: string): InputOrder => {
    const waiting = rules.filter((rule) => rule.topic === topic && rule.waits);
    const upstream = [...new Set(waiting.flatMap((rule) => rule.upstream))].sort((a, b) => firstReaderOf(a).order - firstReaderOf(b).order);
    const followed = (some: readonly Rule[]): string[] => [...reachedFrom([topic], some, ({ others }) => others)].slice(1);
    return {
      isReadFirst: isReadFirst(firstReaderOf(topic)),
      tableTopics: followed(ofLookups),
      follows: followed(rules),
      wait: waiting.length === 0 ? null : { upstream, filled: [...new Set(waiting.flatMap(({ others }) => others))] },
      isUpstream: rules.some((rule) => rule.upstream.includes(topic)),
    };
  };
  return {
    orders: new Map(Array.from(readers.keys(), (topic) => [topic, orderOf(topic)])),
    sortedTopics: new Set(namesOf([...sorted])),
    blockedJoin: blocked?.join ?? null,
  };
}

/** Whether a wait would deadlock: the topics that it waits for cannot be read to their end until the waiting topic is. */
function waitsForItself({ topic, upstream }: Rule, rules: readonly Rule[]): boolean {
  return reachedFrom(upstream, rules, (rule) => [...rule.others, ...rule.upstream]).has(topic);
}

/** The given topics, followed by those to which the rules lead from them. */
function reachedFrom(topics: readonly string[], rules: readonly Rule[], targetsOf: (rule: Rule) => readonly string[]): ReadonlySet<string> {
  const found = new Set(topics);
  for (const topic of found) for (const target of rules.filter((rule) => rule.topic === topic).flatMap(targetsOf)) found.add(target);
  return found;
}

function lookupsOf(join: Step): Lookup[] {
  const tables = join.inputs.filter((input) => input.table !== null && !join.recordInputs.includes(input));
  return tables.flatMap((table) => {
    const [own, sources] = [sourcesOf(join), sourcesOf(table)];
    // If the stream comes from all sources of the table, each of their records updates the table before it looks values up.
    const isInStep = sources.every((source) => own.includes(source));
    return own.flatMap((from) => (isInStep && sources.includes(from) ? [] : { join, from, sources }));
  });
}

/** A table that is copied to an internal topic is read before all other topics of its stage, as if it were read from its own topic. */
function copyLookupsOf(stageSources: readonly Step[], isReadFirst: (source: Step) => boolean): Lookup[] {
  const sources = stageSources.filter(({ reads }) => reads?.copyOf !== undefined);
  return sources.length === 0 ? [] : stageSources.flatMap((from) => (isReadFirst(from) ? [] : { join: null, from, sources }));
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
