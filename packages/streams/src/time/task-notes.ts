import type { Step } from "../program/step.ts";
import type { OutputTiming } from "../program/timing.ts";
import { partitionName } from "../task/input.ts";
import type { RunningTask, TaskInput } from "../task/running-task.ts";

export interface Progress {
  /** The end offsets of the inputs, by partition such as `orders-3`, if the task has read them all; otherwise null. */
  readonly ends: Readonly<Record<string, number>> | null;
}

/** How far a task has written. */
export interface OutputProgress extends Progress {
  /** The task will write no records with an earlier source time, unless a partition that it has read to the end gets older records. */
  readonly watermarkMs: number;
}

/** How far a task has read its external topics, whatever results it holds. */
export interface SourceProgress extends Progress {
  /** The source time of the slowest partition with unread records, or else of the latest. */
  readonly sourceMs: number;
}

/** The progress of a task, which its process publishes so that other tasks know how far they may advance their stream time. */
export interface TaskNote extends OutputProgress {
  /** Missing if the task reads no external topics. */
  readonly source?: SourceProgress;
  /** The progress of each held topic that the task writes, if its stage has `outputsByTopic`. */
  readonly topics?: Readonly<Record<string, OutputProgress>>;
}

/** Creates the note of a task for the other processes, between two transactions.
 * @param previous the task's last notes, which may be those of another process */
export function noteOf(running: RunningTask, previous: readonly (TaskNote | undefined)[]): TaskNote {
  const { time, stage } = running.task;
  const { sources, outputsByTopic } = stage.timing;
  const progressOf = (output: OutputTiming, ends: Progress["ends"], earlier: readonly (OutputProgress | undefined)[]): OutputProgress => {
    const previousMs = Math.max(0, ...earlier.map((progress) => progress?.watermarkMs ?? 0));
    // If stream time has advanced since the last transaction, windows may have closed whose results are not written yet, so the previous
    // time is repeated.
    return time.hasAdvanced
      ? { watermarkMs: previousMs, ends: null }
      : { watermarkMs: Math.max(previousMs, outputWatermarkOf(running, output)), ends };
  };
  const topics = Array.from(outputsByTopic, ([topic, output]) => {
    const inputs = running.inputs.filter(({ name }) => stage.sourceSteps.get(name)?.some((step) => output.outputSources.includes(step)));
    const earlier = previous.map((note) => note?.topics?.[topic]);
    return [topic, progressOf(output, endsOf(inputs), earlier)] as const;
  });
  return {
    ...progressOf(stage.timing, time.waitsForOthers ? null : endsOf(running.inputs), previous),
    ...(sources.length > 0 && { source: progressIn(running, sources) }),
    ...(topics.length > 0 && { topics: Object.fromEntries(topics) }),
  };
}

/** The earliest source time that a task may still write to an output. */
function outputWatermarkOf(running: RunningTask, { outputSources, outputTopics, outputHolders }: OutputTiming): number {
  const { time } = running.task;
  const read = progressIn(
    running,
    outputSources.filter(({ reads }) => reads?.isInternal === false),
  );
  const limits = outputTopics.map((topic) => time.watermarkOf(topic));
  if (read.ends === null) limits.push(read.sourceMs);
  // Inputs that are read to their end set no limit. If nothing else does, the task has reached the time of its latest record.
  if (limits.length === 0 && outputHolders.length === 0) limits.push(Math.max(0, ...outputSources.map((step) => time.sources.of(step))));
  return Math.min(time.watermarkOfHolders(outputHolders), ...limits);
}

/** In a note without `source`, the watermark stands in for the source time. */
export function sourceOf({ source, watermarkMs, ends }: TaskNote): SourceProgress {
  return source ?? { sourceMs: watermarkMs, ends };
}

/** The progress of a task in the external topics that these steps read. */
export function progressIn({ task, inputs }: RunningTask, sources: readonly Step[]): SourceProgress {
  // A task of a stateless stage lacks the topics that have fewer partitions than its number.
  const read = sources.flatMap((step) => inputs.filter(({ name }) => name === step.reads?.name).map((from) => ({ step, from })));
  const timesOf = (some: typeof read): number[] => some.map(({ step, from }) => task.nextSourceMs(step, from.input.peek()));
  const unfinished = read.filter(({ from }) => !isReadToEnd(from));
  return {
    sourceMs: unfinished.length > 0 ? Math.min(...timesOf(unfinished)) : Math.max(0, ...timesOf(read)),
    ends: endsOf(read.map(({ from }) => from)),
  };
}

function endsOf(inputs: readonly TaskInput[]): Progress["ends"] {
  return inputs.every(isReadToEnd) ? Object.fromEntries(inputs.map(({ input }) => [partitionName(input), input.position])) : null;
}

function isReadToEnd({ input }: TaskInput): boolean {
  return input.isEmpty && input.position >= input.endOffset;
}
