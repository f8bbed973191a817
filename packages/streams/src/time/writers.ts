import type { Plan, Stage } from "../program/plan.ts";
import type { TopicLayout } from "../run/layout.ts";
import { ownedTasks, type TaskId } from "../run/placement.ts";
import { STREAM_TIME_MEANING } from "../state/step-time.ts";

/** Maps each held topic to the stage (sub-topology) that writes it, and each stage to the names of its tasks. A held topic is an internal topic
 * whose reading tasks do not advance their stream time past the stream time of the tasks that write it. */
export class HeldTopicWriters {
  /** The names of the held topics, without the id of the streams program that is part of their full names. */
  readonly heldTopics: ReadonlySet<string>;
  /** The stages that write held topics. */
  readonly stages: ReadonlySet<Stage>;
  readonly #layout: Pick<TopicLayout, "inputs">;
  readonly #writers: ReadonlyMap<string, Stage>;
  readonly #tasks = new Map<Stage, string[]>();

  constructor(plan: Pick<Plan, "stages" | "topicNames">, layout: Pick<TopicLayout, "inputs">) {
    this.#layout = layout;
    this.#writers = heldTopics(plan);
    this.heldTopics = new Set(this.#writers.keys());
    this.stages = new Set(this.#writers.values());
    // Lists all tasks. The list of group members is empty, because it does not matter here who runs them.
    for (const task of ownedTasks([], layout.inputs)) {
      const tasks = this.#tasks.get(task.stage) ?? [];
      this.#tasks.set(task.stage, [...tasks, this.nameOf(task)]);
    }
  }

  /** @returns undefined for topics that are not held */
  writerOf(topic: string): Stage | undefined {
    return this.#writers.get(topic);
  }

  tasksOf(stage: Stage): readonly string[] {
    return this.#tasks.get(stage) ?? [];
  }

  /** Names a task after the first topic that it reads: this name is the same in all versions of a program. */
  nameOf({ stage, partition }: TaskId): string {
    const topic = this.topicsOf(stage).find((name) => partition < (this.#layout.inputs.get(name)?.partitions ?? 0));
    return `${topic}/${partition}`;
  }

  /** The full names of the topics that a stage reads, sorted by name. */
  topicsOf(stage: Stage): readonly string[] {
    return [...this.#layout.inputs].flatMap(([topic, input]) => (input.stage === stage ? [topic] : [])).sort();
  }
}

/** An internal topic with the stage that writes it and the stage that reads it. */
interface StageLink {
  readonly topic: string;
  readonly writer: Stage;
  readonly reader: Stage;
}

/** Finds the "held" internal topics: the stream time of their readers waits for that of their writers. Two kinds of topics are not
 * held: those in a cycle of stages, as in a foreign-key join, because the stages would deadlock; and those with no downstream step that uses stream time.
 * @returns the stage that writes each of them */
export function heldTopics({ stages, topicNames }: Pick<Plan, "stages" | "topicNames">): ReadonlyMap<string, Stage> {
  const links = stages.flatMap((writer) =>
    writer.steps.flatMap(({ writes }): StageLink[] => {
      const topic = writes?.isInternal === true ? topicNames.get(writes) : undefined;
      const reader = topic === undefined ? undefined : stages.find(({ sourceSteps }) => sourceSteps.has(topic));
      return topic === undefined || reader === undefined ? [] : [{ topic, writer, reader }];
    }),
  );
  const downstreamOf = (first: Stage): ReadonlySet<Stage> => {
    const found = new Set([first]);
    for (const stage of found) for (const { writer, reader } of links) if (writer === stage) found.add(reader);
    return found;
  };
  // `forward` has the topics that are not part of a cycle of stages.
  const forward = links.filter(({ writer, reader }) => !downstreamOf(reader).has(writer));
  // A step that uses stream time keeps it in a store, which is recognized by its `meaning`.
  const usesStreamTime = (stage: Stage): boolean =>
    stage.stores.some(({ meaning }) => meaning === STREAM_TIME_MEANING) ||
    forward.some(({ writer, reader }) => writer === stage && usesStreamTime(reader));
  return new Map(forward.filter(({ reader }) => usesStreamTime(reader)).map(({ topic, writer }) => [topic, writer]));
}
