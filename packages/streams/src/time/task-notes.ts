import type { Stage } from "../program/plan.ts";
import type { Step } from "../program/step.ts";
import type { OutputTiming } from "../program/timing.ts";
import { partitionName } from "../task/input.ts";
import type { RunningTask, TaskInput } from "../task/running-task.ts";
import type { HeldTopicWriters } from "./writers.ts";

export interface Progress {
  readonly timeMs: number;
  /** The end offsets of the inputs, by partition such as `orders-3`, if the task has read them all; otherwise null. */
  readonly ends: Readonly<Record<string, number>> | null;
}

/**
 * The progress of a task, which its process publishes so that other tasks know how far they may advance their stream time. `timeMs` is a
 * watermark: the task will write no records with an earlier source time, unless a partition that it has read to the end gets older records.
 */
export interface TaskNote extends Progress {
  /**
   * The progress in external topics alone, whatever results the task holds. Missing if it reads none, and in the notes of earlier versions.
   */
  readonly source?: Progress;
  /** The progress of each held topic that the task writes, if its stage has `outputsByTopic`. Earlier versions do not publish it. */
  readonly topics?: Readonly<Record<string, Progress>>;
}

/** What this process knows about the tasks that downstream tasks may have to wait for. */
export interface KnownTasks {
  /** The latest note of each task, by task name. */
  readonly notes: ReadonlyMap<string, TaskNote>;
  /** The tasks that cannot run because an input topic was deleted. No task waits for them. */
  readonly stopped: ReadonlySet<string>;
  /** End offsets of partitions, requested after the notes were read. */
  readonly endOffsets: ReadonlyMap<string, number>;
}

/** How far the writers of a held topic have written it. */
export interface TopicProgress {
  /** Whether the writers and all stages before them have processed all of their input, and hold no results. */
  readonly isDone: boolean;
  /** The topic will get no records with an earlier source time. */
  readonly untilMs: number;
}

type Writers = Pick<HeldTopicWriters, "writerOf" | "tasksOf" | "peersOfTopic">;

/**
 * Computes the progress of a held topic: that of its slowest writer, or, if all are done, the time that the other partitions have reached.
 */
export function progressOfTopic(topic: string, writers: Writers, known: KnownTasks): TopicProgress {
  const stage = writers.writerOf(topic) as Stage;
  const { outputsByTopic, sources } = stage.timing;
  const { outputTopics, outputHolders } = outputsByTopic.get(topic) ?? stage.timing;
  const upstream = outputTopics.map((input) => progressOfTopic(input, writers, known));
  const hasCaughtUp = ({ timeMs }: TaskNote): boolean =>
    upstream.length === 0 || (upstream.every(({ isDone }) => isDone) && upstream.some(({ untilMs }) => timeMs >= untilMs));
  // A task that can hold results is always waited for, and keeps up by following the others' time. That of an earlier version does not
  // follow.
  const isWaitedFor = (note: TaskNote): boolean => outputHolders.length > 0 && (sources.length === 0 || note.source !== undefined);
  const isDone = (note: TaskNote): boolean => !isWaitedFor(note) && isAtEnd(note, known) && hasCaughtUp(note);
  const notes = notesOf(stage, writers, known).map((note) =>
    outputsByTopic.has(topic) ? { ...note, ...(note?.topics?.[topic] ?? NOT_STARTED) } : (note ?? NOT_STARTED),
  );
  const working = notes.filter((note) => !isDone(note));
  if (working.length > 0) return { isDone: false, untilMs: Math.min(...working.map(({ timeMs }) => timeMs)) };
  return { isDone: true, untilMs: Math.max(othersTime(writers.peersOfTopic(topic), writers, known), ...notes.map(({ timeMs }) => timeMs)) };
}

/**
 * The time that a partition follows when it is read to its end: that of the slowest partition with unread records, or else that of the
 * latest.
 * @param peers the stages whose external partitions count
 */
export function othersTime(peers: readonly Stage[], writers: Pick<Writers, "tasksOf">, known: KnownTasks): number {
  const all = peers.flatMap((stage) => sourceProgressOf(stage, writers, known));
  const working = all.filter((progress) => !isAtEnd(progress, known));
  return working.length > 0 ? Math.min(...working.map(({ timeMs }) => timeMs)) : Math.max(0, ...all.map(({ timeMs }) => timeMs));
}

/** The progress of a stage's tasks in their external topics. */
export function sourceProgressOf(stage: Stage, writers: Pick<Writers, "tasksOf">, known: KnownTasks): Progress[] {
  // Earlier versions publish notes only for tasks that write held topics, so the notes of other tasks may never come.
  const isWriter = stage.timing.outputSources.length > 0;
  return notesOf(stage, writers, known).flatMap((note) => note?.source ?? (isWriter ? (note ?? NOT_STARTED) : []));
}

/** Whether a task had read its inputs to the end, and they have not grown since. */
export function isAtEnd({ ends }: Progress, { endOffsets }: Pick<KnownTasks, "endOffsets">): boolean {
  return ends !== null && Object.entries(ends).every(([partition, end]) => endOffsets.get(partition) === end);
}

/** Stands for a task without a note. */
const NOT_STARTED: TaskNote = { timeMs: 0, ends: null };

function notesOf(stage: Stage, writers: Pick<Writers, "tasksOf">, { notes, stopped }: KnownTasks): (TaskNote | undefined)[] {
  return writers.tasksOf(stage).flatMap((task) => (stopped.has(task) ? [] : [notes.get(task)]));
}

/** Creates the note of a task for the other processes, between two transactions.
 * @param previous the task's last notes, which may be those of another process */
export function noteOf(running: RunningTask, previous: readonly (TaskNote | undefined)[]): TaskNote {
  const { time, stage } = running.task;
  const { sources, outputsByTopic } = stage.timing;
  const progressOf = (output: OutputTiming, ends: Progress["ends"], earlier: readonly (Progress | undefined)[]): Progress => {
    const previousMs = Math.max(0, ...earlier.map((progress) => progress?.timeMs ?? 0));
    // If stream time has advanced since the last transaction, windows may have closed whose results are not written yet, so the previous
    // time is repeated.
    return time.hasAdvanced ? { timeMs: previousMs, ends: null } : { timeMs: Math.max(previousMs, watermarkOf(running, output)), ends };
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
function watermarkOf(running: RunningTask, { outputSources, outputTopics, outputHolders }: OutputTiming): number {
  const { time } = running.task;
  const read = progressIn(
    running,
    outputSources.filter(({ reads }) => reads?.isInternal === false),
  );
  const limits = outputTopics.map((topic) => time.completeUntilMs(topic));
  if (read.ends === null) limits.push(read.timeMs);
  // Inputs that are read to their end set no limit. If nothing else does, the task has reached the time of its latest record.
  if (limits.length === 0 && outputHolders.length === 0) limits.push(Math.max(0, ...outputSources.map((step) => time.sources.of(step))));
  return Math.min(time.heldOutputMs(outputHolders), ...limits);
}

/**
 * The progress of a task in the external topics that these steps read: the time of the slowest one with unread records, or else of the
 * latest.
 */
export function progressIn({ task, inputs }: RunningTask, sources: readonly Step[]): Progress {
  // A task of a stateless stage lacks the topics that have fewer partitions than its number.
  const read = sources.flatMap((step) => inputs.filter(({ name }) => name === step.reads?.name).map((from) => ({ step, from })));
  const timesOf = (some: typeof read): number[] => some.map(({ step, from }) => task.reachedMs(step, from.input.peek()));
  const unfinished = read.filter(({ from }) => !isReadToEnd(from));
  return {
    timeMs: unfinished.length > 0 ? Math.min(...timesOf(unfinished)) : Math.max(0, ...timesOf(read)),
    ends: endsOf(read.map(({ from }) => from)),
  };
}

function endsOf(inputs: readonly TaskInput[]): Progress["ends"] {
  return inputs.every(isReadToEnd) ? Object.fromEntries(inputs.map(({ input }) => [partitionName(input), input.position])) : null;
}

function isReadToEnd({ input }: TaskInput): boolean {
  return input.isEmpty && input.position >= input.endOffset;
}
