import type { Consumer, ConsumerBatch, TopicPartition } from "@ottla/client";
import type { Clock } from "@ottla/host";
import { type BufferedBatch, Input, partitionName } from "../task/input.ts";
import type { TopicLayout } from "../topics/layout.ts";
import type { TaskId } from "../topics/placement.ts";
import { RunningTask, type TaskInput } from "../task/running-task.ts";
import type { Task } from "../task/task.ts";

export interface OpenableTask extends TaskId {
  readonly inputs: readonly TaskInput[];
}

export interface TasksOptions {
  /** The program's topics. `layout.inputs` has, for each topic that it reads, the partition count and the stage that reads it. */
  readonly layout: TopicLayout;
  /** Restores the state of a task, and creates the task. */
  open(stage: Task["stage"], partition: number): Promise<Task>;
  /** Called with the buffer of each newly assigned partition, before it gets records. */
  onInput?(input: Input): void;
}

/** The tasks of this process, one for each stage (sub-topology) and partition that the group has assigned to it. */
export class Tasks {
  readonly #options: TasksOptions;
  /** The buffer of fetched records of each assigned partition, by the partition's name. */
  readonly #inputs = new Map<string, Input>();
  #running: readonly RunningTask[] = [];
  /**
   * A topic that has more partitions than the layout says; null if there is none. Set by {@link assign}; the caller then fails with
   * ChangedTopicError.
   */
  grownTopic: string | null = null;
  #wake: () => void = () => {};

  constructor(options: TasksOptions) {
    this.#options = options;
  }

  get all(): readonly RunningTask[] {
    return this.#running;
  }

  /** The assigned partitions, including those whose tasks are not open yet. */
  get inputs(): readonly Input[] {
    return [...this.#inputs.values()];
  }

  /** Whether any of the partitions of a task are assigned to this process. */
  has({ stage, partition }: TaskId): boolean {
    return [...this.#inputs.values()].some(
      (input) => input.partition === partition && this.#options.layout.inputs.get(input.topic)?.stage === stage,
    );
  }

  /** Adds assigned partitions, so that {@link add} accepts their records.
   * @returns the tasks whose partitions are now all assigned, to be passed to {@link open} */
  async assign(partitions: readonly TopicPartition[], consumer: Consumer<unknown>): Promise<readonly OpenableTask[]> {
    const { partitions: lags } = await consumer.lag();
    for (const partition of partitions) {
      const position = await positionOf(partition, consumer);
      if (position === null) continue;
      const lag = lags.find(({ topic, partition: number }) => topic === partition.topic && number === partition.partition)?.lag ?? 0;
      const endOffset = position + lag;
      const input = new Input(partition, position, endOffset);
      this.#options.onInput?.(input);
      this.#inputs.set(partitionName(partition), input);
    }
    // Several of the partitions may belong to one task. Keying each task by its first input returns it only once.
    const complete = new Map<Input | undefined, OpenableTask>();
    for (const partition of partitions) {
      const task = this.#openableTaskOf(partition);
      if (task !== null) complete.set(task.inputs[0]?.input, task);
    }
    return [...complete.values()];
  }

  /** Opens tasks. Each of them is part of {@link all} once its state is restored. */
  async open(tasks: readonly OpenableTask[]): Promise<void> {
    await Promise.all(tasks.map((task) => this.#open(task)));
  }

  /** Removes partitions and their tasks. */
  revoke(partitions: readonly TopicPartition[]): void {
    const revoked = new Set(partitions.map(partitionName));
    this.#running = this.#running.filter(({ inputs }) => !inputs.some(({ input }) => revoked.has(partitionName(input))));
    for (const id of revoked) this.#inputs.delete(id);
  }

  find(partition: TopicPartition): Input | undefined {
    return this.#inputs.get(partitionName(partition));
  }

  /** Buffers fetched records.
   * @returns whether the partition's buffer is now full, so that fetching it should pause */
  add(batch: ConsumerBatch<BufferedBatch>): boolean {
    const input = this.#inputs.get(partitionName(batch));
    if (input === undefined) return false;
    input.add(batch);
    this.#wake();
    return input.isFull;
  }

  /** Waits until records have arrived, a task was opened or {@link wake} was called, for `maxMs` at most. */
  async waitForWork(clock: Clock, maxMs: number): Promise<void> {
    const timer = maxMs === Infinity ? null : clock.after(maxMs, () => this.wake());
    await new Promise<void>((resolve) => (this.#wake = resolve));
    timer?.cancel();
  }

  wake(): void {
    this.#wake();
  }

  /** The task that a partition belongs to, if all partitions of the task are assigned to this process; otherwise null. */
  #openableTaskOf({ topic, partition }: TopicPartition): OpenableTask | null {
    const { layout } = this.#options;
    const { stage, partitions: partitionCount = 0 } = layout.inputs.get(topic) ?? {};
    if (partition >= partitionCount) this.grownTopic = topic;
    if (stage === undefined || partition >= partitionCount) return null;
    // Task N of a stage reads partition N of each of the stage's topics, except of topics that have too few partitions.
    const needed = [...layout.inputs].filter(([, input]) => input.stage === stage && partition < input.partitions);
    const inputs = needed.flatMap(([topic, { name, isInternal }]) => {
      const input = this.#inputs.get(partitionName({ topic, partition }));
      const isReadFirst = stage.inputOrders.get(name)?.isReadFirst === true;
      return input === undefined ? [] : [{ input, name, isReadFirst, isInternal }];
    });
    return inputs.length < needed.length ? null : { stage, partition, inputs };
  }

  async #open({ stage, partition, inputs }: OpenableTask): Promise<void> {
    // While the state is being restored, the group may revoke one of the partitions. Then discard the task, or the error of opening it.
    // Compare the Input objects, not their names: if the partition was assigned again meanwhile, it has a new Input, and a new task is
    // opened for it.
    const isStillAssigned = (): boolean => inputs.every(({ input }) => this.#inputs.get(partitionName(input)) === input);
    try {
      const task = await this.#options.open(stage, partition);
      if (isStillAssigned()) this.#running = [...this.#running, new RunningTask(task, inputs)];
      this.#wake(); // its records may have arrived already, and other tasks may take long to open
    } catch (error) {
      if (isStillAssigned()) throw error;
    }
  }
}

/** Whether the partitions include some, but not all partitions of a task. */
export function hasPartialTask(partitions: readonly TopicPartition[], { inputs }: Pick<TopicLayout, "inputs">): boolean {
  const assigned = new Set(partitions.map(partitionName));
  return partitions.some(({ topic: own, partition }) =>
    [...inputs].some(
      ([topic, input]) =>
        input.stage === inputs.get(own)?.stage && partition < input.partitions && !assigned.has(partitionName({ topic, partition })),
    ),
  );
}

/** The offset of the next record that the consumer will return; null for a partition that is no longer assigned to it. */
export async function positionOf(wanted: TopicPartition, consumer: Consumer<unknown>): Promise<number | null> {
  try {
    return await consumer.position(wanted);
  } catch (error) {
    const isAssigned = (await consumer.assignment()).some((partition) => partitionName(partition) === partitionName(wanted));
    if (isAssigned) throw error;
    return null;
  }
}
