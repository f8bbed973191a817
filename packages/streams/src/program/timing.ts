// Derives from the graph of a program whose stream time depends on whose. The rule is in ADR 0018. A step is "timed" if its results depend
// on stream time.
import type { Step, TopicUse } from "./step.ts";

export interface StepTiming {
  /** The source steps of the stage whose records reach the step. */
  readonly sources: readonly Step[];
  /** The timed steps of the stage through which records reach the step. */
  readonly upstream: readonly Step[];
  /**
   * Whether a record is late by the source time that travels with it. Otherwise the step gets its records in the order of their partition,
   * and its own stream time decides.
   */
  readonly usesSourceTime: boolean;
  /** Whether a timed step downstream waits for the results that this step holds. */
  readonly isAwaited: boolean;
  /**
   * The source steps whose time this step follows even if their records do not reach it, so that it does not hold up the steps that wait
   * for it.
   */
  readonly follows: readonly Step[];
  /** Whether some records reach the step through asynchronous calls, and others can overtake them. */
  readonly hasOvertaking: boolean;
}

/** What determines how far the output to some held topics is complete. */
export interface OutputTiming {
  /** The source steps whose records reach the output. */
  readonly outputSources: readonly Step[];
  /** The held topics that those steps read. */
  readonly outputTopics: readonly string[];
  /** The steps that hold results for timed steps behind the output. */
  readonly outputHolders: readonly Step[];
}

/** As an {@link OutputTiming}, it describes all held topics of the stage together. */
export interface StageTiming extends OutputTiming {
  readonly steps: ReadonlyMap<Step, StepTiming>;
  /** The steps that read external topics, and on whose source time a step depends. */
  readonly sources: readonly Step[];
  /** The held topics through which the stage sends records to timed steps. */
  readonly timedOutputs: readonly string[];
  /**
   * A stage whose records return to it would wait for itself if it had one watermark. It has one for each held topic that it writes, which
   * works because the steps themselves form no cycle. Empty for other stages.
   */
  readonly outputsByTopic: ReadonlyMap<string, OutputTiming>;
}

/** The timed steps, and the steps whose records reach one, also through internal topics.
 * @param edges which inputs of a step count */
export function beforeTimedSteps(allSteps: readonly Step[], edges: "recordInputs" | "leadingInputs" = "recordInputs"): ReadonlySet<Step> {
  const found = new Set(allSteps.filter(isTimed));
  for (const step of found)
    for (const input of step.reads !== null && step.topicPeer !== null ? [step.topicPeer] : step[edges]) found.add(input);
  return found;
}

/** @param allSteps the steps of the program
 * @param heldName returns the name of a topic if it is held, and otherwise undefined
 * @returns a function that computes the timing of the stage with the given steps */
export function stageTimings(
  allSteps: readonly Step[],
  heldName: (topic: TopicUse | null) => string | undefined,
): (steps: readonly Step[], isInCycle: boolean) => StageTiming {
  const readsHeldTopic = (step: Step): boolean => heldName(step.reads) !== undefined;
  const [beforeTimed, leading] = [beforeTimedSteps(allSteps), beforeTimedSteps(allSteps, "leadingInputs")];
  const outputTimingOf = (sinks: readonly Step[]): OutputTiming => {
    const outputSources = sourcesOf(sinks);
    return {
      outputSources,
      outputTopics: outputSources.flatMap(({ reads }) => heldName(reads) ?? []),
      outputHolders: upstreamOf(sinks.filter((sink) => beforeTimed.has(sink))).filter(holdsResults),
    };
  };

  return (steps, isInCycle) => {
    const heldSinks = steps.filter(({ writes }) => heldName(writes) !== undefined);
    const timedSinks = heldSinks.filter((sink) => beforeTimed.has(sink));
    const output = outputTimingOf(timedSinks.length > 0 ? timedSinks : heldSinks);
    const { outputHolders } = output;
    const consumers = [...steps.filter(isTimed), ...timedSinks];
    // Held results can meet these when they return. A task follows other tasks only while all of them are quiet.
    const returningPeers = isInCycle ? steps.filter((step) => step.reads?.isInternal === false && leading.has(step)) : [];

    const timingOf = (step: Step): StepTiming => {
      const before = upstreamOf(step.recordInputs);
      const sources = sourcesOf([step]);
      const waiting = holdsResults(step) ? consumers.filter(({ recordInputs }) => upstreamOf(recordInputs).includes(step)) : [];
      const mustFollow = outputHolders.includes(step) || waiting.some((other) => canBypass(step, other));
      const hasOvertaking = before.some((other) => other.kind === "mapAsync" && canBypass(other, step));
      return {
        sources,
        upstream: before.filter(isTimed),
        usesSourceTime: isTimed(step) && (mustFollow || hasOvertaking || sources.some(readsHeldTopic) || before.some(holdsResults)),
        isAwaited: waiting.length > 0,
        follows: mustFollow ? [...sourcesOf(waiting), ...(outputHolders.includes(step) ? returningPeers : [])] : [],
        hasOvertaking,
      };
    };

    const timings = new Map(steps.map((step) => [step, timingOf(step)]));
    const used = [...timings.values()].flatMap(({ usesSourceTime, sources, follows }) => (usesSourceTime ? [...sources, ...follows] : []));
    used.push(...sourcesOf(timedSinks).filter((source) => leading.has(source)));
    return {
      steps: timings,
      sources: steps.filter((step) => step.reads?.isInternal === false && used.includes(step)),
      timedOutputs: timedSinks.flatMap(({ writes }) => heldName(writes) ?? []),
      ...output,
      outputsByTopic: new Map(isInCycle ? heldSinks.map((sink) => [heldName(sink.writes) as string, outputTimingOf([sink])]) : []),
    };
  };
}

function isTimed({ time }: Step): boolean {
  return time !== "unused";
}

function holdsResults({ time }: Step): boolean {
  return time === "holds results";
}

/** The given steps, and the steps of their stage whose records reach them, except by way of `avoided`. */
function upstreamOf(steps: readonly Step[], avoided?: Step): Step[] {
  const found = new Set(steps);
  for (const { recordInputs } of found) for (const input of recordInputs) if (input !== avoided) found.add(input);
  return [...found];
}

function sourcesOf(steps: readonly Step[], avoided?: Step): Step[] {
  return upstreamOf(steps, avoided).filter(({ reads }) => reads !== null);
}

/** Whether records can reach `target` without passing through `step`. */
function canBypass(step: Step, target: Step): boolean {
  return sourcesOf([target], step).length > 0;
}
