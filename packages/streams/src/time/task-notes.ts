import type { Stage } from "../program/plan.ts";
import { partitionName } from "../run/input.ts";
import type { RunningTask, TaskInput } from "../run/running-task.ts";
import type { HeldTopicWriters } from "./writers.ts";

/** The progress of a task, which its process publishes so that downstream tasks know how far they may advance their stream time. */
export interface TaskNote {
  /** A watermark: the task will write no records with an earlier time, unless its input has late records. */
  readonly timeMs: number;
  /** The end offsets of the task's inputs, by partition such as `orders-3`, if it has read them all; otherwise null. Downstream tasks need not wait for the
   * task until one of these partitions grows. */
  readonly ends: Readonly<Record<string, number>> | null;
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

/** How far a stage has written its output. A stage is a group of connected steps (a sub-topology in Kafka Streams), with one task for each partition. */
export interface StageProgress {
  /** Whether the stage and all upstream stages have processed all of their input. */
  readonly isDone: boolean;
  /** The stage will write no records before this time. */
  readonly untilMs: number;
}

/** Computes the progress of a stage: that of its slowest task, or, if all are done, the time that its input has reached.
 * @param writers knows the stage that writes each of the {@link NoteContext.heldTopics}, and the names of each stage's tasks */
export function progressOfStage(stage: Stage, writers: Pick<HeldTopicWriters, "writerOf" | "tasksOf">, known: KnownTasks): StageProgress {
  const { notes, stopped, endOffsets } = known;
  const upstreamStages = [...stage.sourceSteps.keys()].flatMap((topic) => {
    const writer = writers.writerOf(topic);
    return writer === undefined ? [] : [progressOfStage(writer, writers, known)];
  });
  // When the upstream stage is done, this task may still have to emit the results of windows that close as a consequence.
  const isDone = ({ ends: readEnds, timeMs }: TaskNote): boolean =>
    readEnds !== null &&
    Object.entries(readEnds).every(([partition, end]) => endOffsets.get(partition) === end) &&
    upstreamStages.every((upstream) => upstream.isDone && timeMs >= upstream.untilMs);
  const working = writers.tasksOf(stage).filter((task) => !stopped.has(task));
  const untilMs = working.flatMap((task) => {
    const note = notes.get(task);
    // A task without a note holds the stage at time 0, and one that is done does not hold it at all.
    return note === undefined ? [0] : isDone(note) ? [] : [note.timeMs];
  });
  if (untilMs.length > 0) return { isDone: false, untilMs: Math.min(...untilMs) };
  return { isDone: true, untilMs: Math.max(0, ...working.map((task) => notes.get(task)?.timeMs ?? 0)) };
}

export interface NoteContext {
  /** The internal topics whose readers wait for the tasks that write them. The names lack the id of the streams program, which is part of the full names. */
  readonly heldTopics: ReadonlySet<string>;
  /** Whether the program has the option `idleAfter`, with which stream time advances without records. */
  readonly isIdleTimeOn: boolean;
  /** The time of the task's last note, which may be that of another process; 0 without one. */
  readonly previousNoteMs: number;
}

/** Creates the note of a task for the other processes, between two transactions. */
export function noteOf({ task, reachedMs }: RunningTask, { heldTopics, isIdleTimeOn, previousNoteMs }: NoteContext): TaskNote {
  // `reachedMs` pairs each input of the task with the latest timestamp among its processed records and its next record.
  const isReadToEnd = ({ input }: TaskInput): boolean => input.isEmpty && input.position >= input.endOffset;
  // If stream time has advanced since the last transaction, windows may have closed whose results are not written yet, so the previous time is repeated.
  if (task.hasTimeAdvanced) return { timeMs: previousNoteMs, ends: null };
  // A task that has read all its input may still write results, if its own stream time is held back for upstream tasks.
  const isCaughtUp = reachedMs.every(([source]) => isReadToEnd(source)) && !task.waitsForOthers;
  // The earliest time of a result that the task has yet to emit, such as that of an open window; Infinity if there is none.
  const { pendingMs } = task;
  // With `idleAfter`, pending results will be written without further records.
  const hasMore = isIdleTimeOn && pendingMs > 0 && pendingMs < Infinity;
  // The time up to which each input is complete. Internal topics outside `heldTopics`, and other inputs that are read to their end, set no limit.
  const limits = reachedMs.map(([source, ms]) => {
    if (heldTopics.has(source.name)) return task.completeUntilMs(source.name);
    return source.isInternal || isReadToEnd(source) ? Infinity : ms;
  });
  let timeMs = Math.min(...limits);
  // If no input sets a limit, the task has reached the time of its latest record.
  if (timeMs === Infinity && !hasMore) timeMs = Math.max(...reachedMs.map(([, ms]) => ms));
  return {
    timeMs: Math.max(previousNoteMs, Math.min(timeMs, pendingMs)),
    ends: isCaughtUp && !hasMore ? Object.fromEntries(reachedMs.map(([{ input }]) => [partitionName(input), input.position])) : null,
  };
}
