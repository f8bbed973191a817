import { heldTopics } from "../program/held-topics.ts";
import type { Plan, Stage } from "../program/plan.ts";
import type { TopicLayout } from "../topics/layout.ts";
import { ownedTasks, type TaskId } from "../topics/placement.ts";

/**
 * Maps each held topic to the stage (sub-topology) that writes it, and each stage to the names of its tasks. A held topic is an internal
 * topic whose reading tasks do not advance their stream time past the stream time of the tasks that write it.
 */
export class HeldTopicWriters {
  /** The names of the held topics, without the id of the streams program that is part of their full names. */
  readonly heldTopics: ReadonlySet<string>;
  /** The stages whose tasks publish notes: those that write held topics, and those that combine one with external topics. */
  readonly stages: ReadonlySet<Stage>;
  /** Those of the {@link stages} that read no held topic and wait for no table, and so can run ahead of the others. */
  readonly firstStages: readonly Stage[];
  readonly #layout: Pick<TopicLayout, "inputs">;
  readonly #writers: ReadonlyMap<string, Stage>;
  readonly #allStages: readonly Stage[];
  readonly #tasks = new Map<Stage, string[]>();

  constructor(plan: Pick<Plan, "stages" | "topicNames">, layout: Pick<TopicLayout, "inputs">) {
    this.#layout = layout;
    this.#writers = heldTopics(plan);
    this.heldTopics = new Set(this.#writers.keys());
    this.#allStages = plan.stages;
    const readers = plan.stages.filter((stage) => stage.timing.sources.length > 0 && plan.stages.some((other) => feeds(other, stage)));
    this.stages = new Set([...this.#writers.values(), ...readers]);
    this.firstStages = [...this.stages].filter(
      ({ inputOrders }) => ![...inputOrders].some(([topic, { wait }]) => this.heldTopics.has(topic) || wait !== null),
    );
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

  /** The stages that read the external topics whose records meet those of `stage` in a step that uses stream time. */
  peersOf(stage: Stage): readonly Stage[] {
    const found = new Set([stage]);
    for (const writer of found) for (const reader of this.#allStages) if (feeds(writer, reader)) found.add(reader);
    for (const reader of found) for (const writer of this.#allStages) if (feeds(writer, reader)) found.add(writer);
    return [...found].filter(({ timing }) => timing.sources.length > 0);
  }

  /** As {@link peersOf}, for the records of a held topic. */
  peersOfTopic(topic: string): readonly Stage[] {
    const reader = this.#allStages.find(({ sourceSteps }) => sourceSteps.has(topic));
    return reader !== undefined && this.writerOf(topic)?.timing.timedOutputs.includes(topic) === true ? this.peersOf(reader) : [];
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
    return [...this.#layout.inputs].flatMap(([topic, input]) => (input.stage === stage && !input.isSentBack ? [topic] : [])).sort();
  }
}

function feeds(writer: Stage, reader: Stage): boolean {
  return writer.timing.timedOutputs.some((topic) => reader.sourceSteps.has(topic));
}
