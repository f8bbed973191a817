import { type Consumer, GroupError, ProtocolError, type TopicPartition } from "@ottla/client";
import { delay } from "@ottla/host";
import { ChangedTopicError, howToCreate, LostTopicError } from "../errors.ts";
import type { Input } from "../task/input.ts";
import type { PausedInputs } from "./paused-inputs.ts";
import type { OpenableTask, Tasks } from "./tasks.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/** How often to check whether the start offsets of a task's inputs are known yet. */
const POSITION_POLL_MS = 100;
/** How long {@link Assignments.firstTasksOpened} waits for tasks whose start offsets are not known yet. */
const MAX_FIRST_WAIT_MS = 5_000;

export interface AssignmentsOptions extends Pick<ProcessParts, "ottla" | "clock" | "logger" | "id" | "layout"> {
  readonly tasks: Tasks;
  /**
   * The partitions paused for backpressure. `resume` is called after a revocation, so that a partition is not still paused if it is
   * assigned again.
   */
  readonly paused: PausedInputs;
  readonly consumer: Consumer<unknown>;
  /**
   * Aborts when the session ends. A session is one membership of this process in the program's group; after an error the program starts
   * another.
   */
  readonly signal: AbortSignal;
  /**
   * An input is the buffer of one partition's records. If it is empty, this sets its position to the consumer's. That skips offsets without
   * records, such as transaction markers, and tells a new input its start offset.
   */
  skipOffsetGaps(input: Input): Promise<void>;
  /** Makes the transaction in progress end soon, and waits for it. */
  finishTransaction(): Promise<void>;
  /** Ends the session with an error. */
  fail(error: unknown): void;
}

/**
 * Handles rebalances of the consumer group: opens tasks when partitions are assigned to this process, and removes them when partitions are
 * revoked.
 */
export class Assignments {
  /**
   * Resolves once the tasks of the first assignment are open or have failed to open. If the start offsets of a task are not known at once,
   * it resolves after {@link MAX_FIRST_WAIT_MS} at the latest, because an open transaction of another process can delay them.
   */
  readonly firstTasksOpened: Promise<void>;
  readonly #options: AssignmentsOptions;
  #resolveFirst: () => void = () => {};

  constructor(options: AssignmentsOptions) {
    this.#options = options;
    this.firstTasksOpened = new Promise((resolve) => (this.#resolveFirst = resolve));
  }

  /**
   * Called when the group has assigned partitions. Resolves before their tasks are open: restoring a large state takes longer than the
   * group waits for a member.
   */
  async assign(partitions: readonly TopicPartition[]): Promise<void> {
    const { tasks, consumer, clock, signal, fail } = this.#options;
    try {
      await this.#checkTopics(new Set(partitions.map(({ topic }) => topic)));
      const openable = await tasks.assign(partitions, consumer);
      const waiting = openable.filter((task) => !hasStartOffsets(task)).map((task) => this.#openOnceOffsetsKnown(task));
      const opened = Promise.all([this.#open(openable.filter(hasStartOffsets)), ...waiting]);
      const timeouts = waiting.length === 0 ? [] : [delay(clock, MAX_FIRST_WAIT_MS, signal).catch(() => {})];
      void Promise.race([opened, ...timeouts]).then(this.#resolveFirst);
    } catch (error) {
      fail(error);
      this.#resolveFirst();
    }
  }

  /** Called when the group revokes partitions. Once this resolves, they go to another process, which continues after the last commit. */
  async revoke(partitions: readonly TopicPartition[]): Promise<void> {
    const { tasks, paused, finishTransaction } = this.#options;
    tasks.revoke(partitions);
    paused.resume();
    await finishTransaction();
    void this.#reportDeleted(new Set(partitions.map(({ topic }) => topic)));
  }

  /**
   * Called when the group has reassigned partitions without waiting for this process. The transaction in progress must fail, because the
   * new owners may have processed the same records.
   */
  onPartitionsLost(partitions: readonly TopicPartition[]): void {
    const { tasks, paused, id, fail } = this.#options;
    tasks.revoke(partitions);
    paused.resume();
    fail(new GroupError("UNKNOWN_MEMBER_ID", id, "The group has reassigned partitions of this process"));
  }

  /**
   * Opens a task once the start offsets of its inputs are known. They stay unknown while the task's previous owner has an open transaction.
   * Opening the task earlier would restore its state without the changes of that transaction.
   */
  async #openOnceOffsetsKnown(task: OpenableTask): Promise<void> {
    const { tasks, clock, signal, skipOffsetGaps, fail } = this.#options;
    try {
      // The loop also ends when an input was revoked meanwhile: `tasks.find` then no longer returns the same object for its partition.
      while (!signal.aborted && task.inputs.every(({ input }) => tasks.find(input) === input)) {
        for (const { input } of task.inputs) await skipOffsetGaps(input);
        if (hasStartOffsets(task)) return await this.#open([task]);
        await delay(clock, POSITION_POLL_MS, signal).catch(() => {});
      }
    } catch (error) {
      if (!signal.aborted) fail(error);
    }
  }

  async #open(openable: readonly OpenableTask[]): Promise<void> {
    const { tasks, finishTransaction, fail } = this.#options;
    try {
      await tasks.open(openable);
      void finishTransaction(); // so that the new tasks soon take part in a transaction
    } catch (error) {
      fail(error);
    }
  }

  /**
   * Checks that the input topics still have the same ids. A recreated topic may have another number of partitions, which would send a key
   * to another task.
   * @throws ChangedTopicError; LostTopicError; errors of the cluster
   */
  async #checkTopics(names: ReadonlySet<string>): Promise<void> {
    const { ottla, layout, signal } = this.#options;
    const { producesByTopicName } = layout.traits;
    // If requests name a topic without its id, nothing else fails if a changelog was deleted and then created automatically.
    const all = new Set([...names, ...(producesByTopicName ? layout.ownTopicIds.keys() : [])]);
    for (const { name, id } of await ottla.admin().describeTopics([...all], { signal })) {
      if ((layout.externalTopicIds.get(name) ?? id) !== id) throw new ChangedTopicError(name, "was deleted and created again");
      if (producesByTopicName && (layout.ownTopicIds.get(name) ?? id) !== id) throw new LostTopicError(name, this.#options.id);
    }
  }

  /**
   * Checks whether partitions were revoked because their topic was deleted. A deleted internal topic ends the session; any other is logged
   * as an error.
   */
  async #reportDeleted(topics: ReadonlySet<string>): Promise<void> {
    const { ottla, logger, id, layout, signal, fail } = this.#options;
    for (const topic of topics)
      try {
        await ottla.admin().describeTopics([topic], { signal });
      } catch (error) {
        if (!(error instanceof ProtocolError) || error.error !== "UNKNOWN_TOPIC_OR_PARTITION") continue;
        if (layout.ownTopicIds.has(topic)) fail(error);
        else
          logger.error(
            { program: id, topic },
            `the topic "${topic}" was deleted; the program reads it again once it is recreated: ${howToCreate([topic], layout.traits)}`,
          );
      }
  }
}

function hasStartOffsets({ inputs }: OpenableTask): boolean {
  return inputs.every(({ input }) => input.position >= 0);
}
