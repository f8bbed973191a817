import { OptionError } from "@ottla/client";
import type { StoreDefinition } from "../state/store.ts";
import { describeArgument } from "./arguments.ts";
import type { GlobalTable } from "./global-table.ts";
import { heldTopics, isInCycle } from "./held-topics.ts";
import { type InputOrder, inputOrders } from "./input-order.ts";
import { findLoops, type Loops } from "./loops.ts";
import { Step, type TopicUse } from "./step.ts";
import { checkStoreNames } from "./store-names.ts";
import { type StageTiming, stageTimings } from "./timing.ts";

/**
 * One or more streams and tables. The program includes all steps from which they are computed, and every `to` that writes the output of
 * such a step to a topic.
 */
export type Program = ProgramPart | readonly ProgramPart[];

/** A stream or a table. */
export interface ProgramPart {
  to(topic: string): unknown;
  /** @internal */
  readonly internals: { readonly step: Step };
}

/**
 * Steps that are connected without a topic in between; Kafka Streams calls this a sub-topology. For each partition of the topics that it
 * reads, a task runs its steps, independently of other tasks.
 */
export interface Stage {
  /** Each step comes after its inputs. */
  readonly steps: readonly Step[];
  /** The source steps of the stage, by the name of the topic that they read. */
  readonly sourceSteps: ReadonlyMap<string, readonly Step[]>;
  readonly stores: readonly StoreDefinition[];
  /**
   * A loop is a path of steps from a topic back to the same topic. These are the loops whose steps are all stateless and one-to-one, like
   * `map`, keyed by their first step. A task checks at run time that records can leave them.
   */
  readonly convertingLoops: Loops["convertingLoops"];
  readonly timing: StageTiming;
  /** By the name of each topic that the stage reads. */
  readonly inputOrders: ReadonlyMap<string, InputOrder>;
  /** The repartition topics of the program whose records are processed in time order instead of offset order. */
  readonly sortedTopics: ReadonlySet<string>;
}

/** A stage without the parts that depend on the other stages. */
type BareStage = Omit<Stage, "timing" | "inputOrders" | "sortedTopics">;

export interface Plan {
  readonly stages: readonly Stage[];
  /** The name of each topic that a step reads or writes. Names of internal topics are not yet prefixed with the program's id. */
  readonly topicNames: ReadonlyMap<TopicUse, string>;
  readonly globalTables: ReadonlySet<GlobalTable<unknown, unknown>>;
  /**
   * The topics of loops that may be endless and cannot be checked, unlike {@link Stage.convertingLoops}. The program logs a warning for
   * each.
   */
  readonly loopTopics: readonly string[];
}

/** @throws OptionError if JavaScript has passed something else, such as a grouped stream without `count` */
function stepOf(part: ProgramPart): Step {
  const step = (part as Partial<ProgramPart> | null | undefined)?.internals?.step;
  if (step instanceof Step) return step;
  const found = part === undefined ? "undefined" : describeArgument(part);
  throw new OptionError("program", `Cannot use the argument program: it has ${found}, but must be a stream or a table, or a list of them`);
}

/** Finds all steps of a program and divides them into stages.
 * @throws OptionError if two stores have the same name, or records would loop back to their topic forever */
export function planOf(program: Program): Plan {
  const steps = connectedSteps([program].flat().map(stepOf));
  if (steps.length === 0) throw new OptionError("program", "Cannot run a program without streams");
  const topicNames = namesOf(steps);
  const loops = findLoops(steps);
  const stages: BareStage[] = [];
  const placedSteps = new Set<Step>();
  for (const first of steps) {
    if (placedSteps.has(first)) continue;
    const members = sameStage(first, steps, topicNames);
    for (const step of members) placedSteps.add(step);
    stages.push(
      stageOf(
        steps.filter((step) => members.has(step)),
        topicNames,
        loops.convertingLoops,
      ),
    );
  }
  checkStoreNames(stages.flatMap(({ stores }) => stores));
  const held = heldTopics({ stages, topicNames });
  const timingOf = stageTimings(steps, (topic) => {
    const name = topic === null ? undefined : topicNames.get(topic);
    return name !== undefined && held.has(name) ? name : undefined;
  });
  const { orders, sortedTopics, blockedJoin } = inputOrders(
    steps,
    stages.map(({ sourceSteps }) => sourceSteps),
    topicNames,
  );
  if (blockedJoin !== null) {
    blockedJoin.insertQueue();
    return planOf(program);
  }
  return {
    stages: stages.map((stage) => ({
      ...stage,
      timing: timingOf(stage.steps, isInCycle(stage, held)),
      inputOrders: new Map([...orders].filter(([topic]) => stage.sourceSteps.has(topic))),
      sortedTopics,
    })),
    topicNames,
    globalTables: new Set(steps.flatMap(({ looksIn }) => looksIn ?? [])),
    loopTopics: loops.topics,
  };
}

/** Finds all steps that are connected to `ends`, directly or through internal topics. Each step comes after its inputs. */
function connectedSteps(ends: readonly Step[]): Step[] {
  const found = new Set(ends);
  // The loop also visits the steps that it adds.
  for (const step of found) for (const other of [...step.inputs, ...step.outputs, step.topicPeer]) if (other !== null) found.add(other);
  // `order` numbers the steps as they are created, and a step is created after its inputs.
  return [...found].sort((one, other) => one.order - other.order);
}

/**
 * Finds the steps in the stage of `first`: those connected to it without a topic in between. Steps that read the same topic share a stage
 * too.
 */
function sameStage(first: Step, all: readonly Step[], names: Plan["topicNames"]): Set<Step> {
  const found = new Set([first]);
  for (const step of found) {
    const topic = step.reads && names.get(step.reads);
    for (const other of all) {
      const readsSameTopic = topic !== null && other.reads !== null && names.get(other.reads) === topic;
      if (readsSameTopic || step.inputs.includes(other) || other.inputs.includes(step)) found.add(other);
    }
  }
  return found;
}

function stageOf(steps: readonly Step[], names: Plan["topicNames"], convertingLoops: Loops["convertingLoops"]): BareStage {
  const reads = new Map<string, Step[]>();
  for (const step of steps) {
    const name = step.reads === null ? undefined : names.get(step.reads);
    if (name !== undefined) reads.set(name, [...(reads.get(name) ?? []), step]);
  }
  return { steps, sourceSteps: reads, stores: [...new Set(steps.flatMap(({ stores }) => stores))], convertingLoops };
}

/**
 * Names the topics. If the name of an internal topic is taken, it gets a number, as in `orders-by-customers-2`. That happens if a stream is
 * joined with one table by two different keys, or if the program uses an external topic with this name.
 */
function namesOf(steps: readonly Step[]): Map<TopicUse, string> {
  const topics = steps.flatMap(({ reads, writes }) => [reads, writes]).filter((topic) => topic !== null);
  const names = new Map<TopicUse, string>();
  const taken = new Set(topics.flatMap(({ name, isInternal }) => (isInternal ? [] : [name])));
  for (const topic of topics) {
    if (names.has(topic)) continue;
    let { name } = topic;
    for (let count = 2; topic.isInternal && taken.has(name); count++) name = `${topic.name}-${count}`;
    if (topic.isInternal) taken.add(name);
    names.set(topic, name);
  }
  return names;
}
