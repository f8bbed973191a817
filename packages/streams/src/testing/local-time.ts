import type { Plan } from "../program/plan.ts";
import { Input, partitionName } from "../task/input.ts";
import { RunningTask } from "../task/running-task.ts";
import type { Task } from "../task/task.ts";
import { noteOf, type TaskNote } from "../time/task-notes.ts";
import { timeLimitsOf, watermarkForReader } from "../time/time-limits.ts";
import { HeldTopicWriters } from "../time/writers.ts";

/**
 * Does for the tasks of a test what `SharedTime` does for those of a running program. Each topic has one partition, which is always read to
 * its end.
 */
export class LocalTime {
  readonly #writers: HeldTopicWriters;
  readonly #tasks: readonly RunningTask[];
  readonly #notes = new Map<string, TaskNote>();
  readonly #endOffsets: ReadonlyMap<string, number>;

  constructor(plan: Plan, tasks: readonly Task[]) {
    const internalTopics = new Set([...plan.topicNames].flatMap(([{ isInternal }, name]) => (isInternal ? [name] : [])));
    const topics = plan.stages.flatMap((stage) =>
      Array.from(stage.sourceSteps.keys(), (name) => ({ stage, name, partitions: 1, isInternal: internalTopics.has(name) })),
    );
    this.#writers = new HeldTopicWriters(plan, { inputs: new Map(topics.map((topic) => [topic.name, topic])) });
    this.#endOffsets = new Map(topics.map(({ name }) => [partitionName({ topic: name, partition: 0 }), 0]));
    this.#tasks = tasks.map((task) => {
      const own = topics.filter(({ stage }) => stage === task.stage);
      const inputOf = (topic: string): Input => new Input({ topic, partition: 0 }, 0, 0);
      return new RunningTask(
        task,
        own.map(({ name, isInternal }) => ({ input: inputOf(name), name, isInternal, isReadFirst: false })),
      );
    });
  }

  /** Tells each task how far the others are. All output must have been delivered.
   * @returns whether the progress of a task has changed, so that another call may advance more */
  exchange(): boolean {
    const writers = this.#writers;
    const before = JSON.stringify([...this.#notes]);
    for (const running of this.#tasks.filter(({ task }) => writers.stages.has(task.stage))) {
      const name = writers.nameOf(running.task);
      this.#notes.set(name, noteOf(running, [this.#notes.get(name)]));
    }
    const limits = timeLimitsOf(writers, { notes: this.#notes, endOffsets: this.#endOffsets, stopped: new Set() });
    let hasChanged = before !== JSON.stringify([...this.#notes]);
    for (const { task, inputs } of this.#tasks) {
      if (task.stage.timing.sources.length > 0) task.time.follow(limits.following.get(task.stage)?.followedMs ?? 0);
      for (const [name, progress] of limits.topics) {
        if (!inputs.some((input) => input.name === name)) continue;
        const previousMs = task.time.watermarkOf(name);
        task.time.raiseWatermark(name, watermarkForReader(progress, task.time.latestMsOfReaders(name)));
        hasChanged ||= task.time.watermarkOf(name) > previousMs;
      }
    }
    return hasChanged;
  }
}
