// The rule for stream time between tasks (ADR 0018), as a pure function of their notes and the end offsets of their inputs.
import type { Stage } from "../program/plan.ts";
import { type Progress, sourceOf, type SourceProgress, type TaskNote } from "./task-notes.ts";
import type { HeldTopicWriters } from "./writers.ts";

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
  readonly watermarkMs: number;
}

/** What the tasks of a stage that holds results do at the end of their external partitions. */
interface Following {
  readonly followedMs: number;
  /** Whether they could follow further if the slowest of the other partitions went on, or turned out to be deleted. */
  readonly waitsForSlowest: boolean;
}

export interface TimeLimits {
  /** By held topic. */
  readonly topics: ReadonlyMap<string, TopicProgress>;
  readonly following: ReadonlyMap<Stage, Following>;
  /** The source time of the slowest task of {@link HeldTopicWriters.firstStages} that has unread records; Infinity if none has. */
  readonly slowestSourceMs: number;
}

export function timeLimitsOf(writers: HeldTopicWriters, known: KnownTasks): TimeLimits {
  const holders = [...writers.stages].filter(({ timing }) => timing.outputHolders.length > 0);
  const working = writers.firstStages.flatMap((stage) => sourceProgressOf(stage, writers, known)).filter((each) => !isAtEnd(each, known));
  return {
    topics: new Map(Array.from(writers.heldTopics, (topic) => [topic, progressOfTopic(topic, writers, known)])),
    following: new Map(holders.map((stage) => [stage, followingOf(writers.peersOf(stage), writers, known)])),
    slowestSourceMs: Math.min(...working.map(({ sourceMs }) => sourceMs)),
  };
}

/** The watermark of a held topic for a task whose steps had reached `latestMs` before the end offsets were requested. */
export function watermarkForReader({ isDone, watermarkMs }: TopicProgress, latestMs: number): number {
  return isDone ? Math.max(watermarkMs, latestMs) : watermarkMs;
}

/**
 * Computes the progress of a held topic: that of its slowest writer, or, if all are done, the time that the other partitions have reached.
 */
function progressOfTopic(topic: string, writers: HeldTopicWriters, known: KnownTasks): TopicProgress {
  const stage = writers.writerOf(topic) as Stage;
  const { outputsByTopic } = stage.timing;
  const { outputTopics, outputHolders } = outputsByTopic.get(topic) ?? stage.timing;
  const upstream = outputTopics.map((input) => progressOfTopic(input, writers, known));
  const hasCaughtUp = (note: TaskNote): boolean =>
    upstream.length === 0 ||
    (upstream.every(({ isDone }) => isDone) && upstream.some(({ watermarkMs }) => note.watermarkMs >= watermarkMs));
  // A task that can hold results is always waited for, and keeps up by following the others' time.
  const isDone = (note: TaskNote): boolean => outputHolders.length === 0 && isAtEnd(note, known) && hasCaughtUp(note);
  const notes = notesOf(stage, writers, known).map((note) =>
    outputsByTopic.has(topic) ? { ...note, ...(note?.topics?.[topic] ?? NOT_STARTED) } : (note ?? NOT_STARTED),
  );
  const working = notes.filter((note) => !isDone(note));
  if (working.length > 0) return { isDone: false, watermarkMs: Math.min(...working.map(({ watermarkMs }) => watermarkMs)) };
  const { followedMs } = followingOf(writers.peersOfTopic(topic), writers, known);
  return { isDone: true, watermarkMs: Math.max(followedMs, ...notes.map(({ watermarkMs }) => watermarkMs)) };
}

/**
 * The time that a partition follows when it is read to its end: that of the slowest partition with unread records, or else that of the
 * latest.
 * @param peers the stages whose external partitions count
 */
function followingOf(peers: readonly Stage[], writers: HeldTopicWriters, known: KnownTasks): Following {
  const all = peers.flatMap((stage) => sourceProgressOf(stage, writers, known));
  const working = all.filter((progress) => !isAtEnd(progress, known));
  const fastestSourceMs = Math.max(0, ...all.map(({ sourceMs }) => sourceMs));
  const followedMs = working.length > 0 ? Math.min(...working.map(({ sourceMs }) => sourceMs)) : fastestSourceMs;
  return { followedMs, waitsForSlowest: fastestSourceMs > followedMs };
}

/** The progress of a stage's tasks in their external topics. */
function sourceProgressOf(stage: Stage, writers: HeldTopicWriters, known: KnownTasks): SourceProgress[] {
  // A task that passes no records on to a held topic counts only once it has published its progress.
  const isWriter = stage.timing.outputSources.length > 0;
  return notesOf(stage, writers, known).flatMap((note) => note?.source ?? (isWriter ? sourceOf(note ?? NOT_STARTED) : []));
}

/** Whether a task had read its inputs to the end, and they have not grown since. */
export function isAtEnd({ ends }: Progress, { endOffsets }: Pick<KnownTasks, "endOffsets">): boolean {
  return ends !== null && Object.entries(ends).every(([partition, end]) => endOffsets.get(partition) === end);
}

/** Stands for a task without a note. */
const NOT_STARTED: TaskNote = { watermarkMs: 0, ends: null };

function notesOf(stage: Stage, writers: HeldTopicWriters, { notes, stopped }: KnownTasks): (TaskNote | undefined)[] {
  return writers.tasksOf(stage).flatMap((task) => (stopped.has(task) ? [] : [notes.get(task)]));
}
