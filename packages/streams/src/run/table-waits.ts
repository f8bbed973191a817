import type { TopicPartition, TopicPartitionOffset } from "@ottla/client";
import { delay } from "@ottla/host";
import type { UpstreamWait } from "../program/input-order.ts";
import { partitionName } from "../task/input.ts";
import type { ProcessParts } from "../task/process-parts.ts";
import type { RunningTask, TaskInput } from "../task/running-task.ts";
import { checkNotGrown, growableTopics } from "../topics/grown-topics.ts";
import { batchesFrom } from "./batches-from.ts";

/** The pause between two requests for offsets doubles from the first value to the second. */
const [MIN_POLL_MS, MAX_POLL_MS] = [10, 100];
/** After this long without progress, checks whether only markers and aborted records are left, whose offsets may never be committed. */
const STALLED_MS = 500;

export interface TableWaitsOptions extends Pick<ProcessParts, "ottla" | "clock" | "id" | "layout"> {
  /** Aborts when this process stops running its tasks. */
  readonly signal: AbortSignal;
  /** Called when a wait has ended. */
  onAdmitted(): void;
  onFailed(error: unknown): void;
}

/**
 * Admits the records that wait for a table behind a repartition topic, once everything that was written before them has reached that topic.
 * The group's committed offsets tell how far the tasks of all processes are.
 */
export class TableWaits {
  readonly #options: TableWaitsOptions;
  /** The topics for whose records a wait is in progress. */
  readonly #waiting = new Set<string>();
  /** By partition, an offset before which all records are known to be processed and committed. */
  readonly #processed = new Map<string, number>();

  constructor(options: TableWaitsOptions) {
    this.#options = options;
  }

  /** Begins a wait for each topic whose next record is not admitted yet. One wait covers all records that its partitions have now. */
  update(tasks: readonly RunningTask[]): void {
    const { signal, onAdmitted, onFailed } = this.#options;
    for (const running of tasks)
      for (const { name } of running.waitingInputs) {
        if (this.#waiting.has(name)) continue;
        this.#waiting.add(name);
        const { stage } = running.task;
        const ofStage = tasks.filter(({ task }) => task.stage === stage).flatMap(({ inputs }) => inputs);
        this.#admit(name, stage.inputOrders.get(name)?.wait as UpstreamWait, ofStage).then(
          () => {
            this.#waiting.delete(name);
            onAdmitted();
          },
          (error: unknown) => (signal.aborted ? undefined : onFailed(error)),
        );
      }
  }

  /** @param inputs the inputs of this process's tasks in the topic's stage */
  async #admit(topic: string, { upstream, filled }: UpstreamWait, inputs: readonly TaskInput[]): Promise<void> {
    const waiting = inputs.flatMap(({ name, input }) =>
      name === topic ? { input, end: Math.max(input.endOffset, (input.peek()?.offset ?? -1) + 1) } : [],
    );
    for (const name of upstream)
      await this.#untilProcessed(name, () => {
        for (const { input } of waiting) input.upstreamProgress++;
      });
    await Promise.all(filled.map((name) => this.#extendToEnd(inputs.filter((each) => each.name === name))));
    for (const { input, end } of waiting) input.admittedUntil = end;
  }

  /** Waits until the records that a topic has now are processed, and their results are committed. */
  async #untilProcessed(name: string, onProgress: () => void): Promise<void> {
    const { ottla, clock, id, layout, signal } = this.#options;
    const partitions = [...layout.inputs].flatMap(([topic, read]) =>
      read.name === name ? Array.from({ length: read.partitions }, (_, partition) => ({ topic, partition })) : [],
    );
    const growable = growableTopics(layout).filter((topic) => topic === name);
    const [ends] = await Promise.all([this.#endsOf(partitions), checkNotGrown(ottla.admin(), layout, growable, signal)]);
    const processedOf = (partition: TopicPartition): number => this.#processed.get(partitionName(partition)) ?? 0;
    const unfinished = (): TopicPartitionOffset[] => ends.filter((end) => processedOf(end) < end.offset);
    const advance = (to: TopicPartitionOffset): void => void this.#processed.set(partitionName(to), Math.max(to.offset, processedOf(to)));
    let [progress, progressMs] = ["", clock.monotonicMs()];
    for (let pollMs = MIN_POLL_MS; unfinished().length > 0; pollMs = Math.min(2 * pollMs, MAX_POLL_MS)) {
      const committed = await ottla.admin().fetchGroupOffsets(id, unfinished().map(withoutOffset), { signal });
      committed.forEach(advance);
      // In a sorted topic, progress may show only in the metadata.
      const present = committed.map(({ offset, metadata }) => `${offset} ${metadata}`).join();
      // The wait of another topic may have found meanwhile that nothing is left.
      const left = unfinished();
      if (present !== progress) {
        [progress, progressMs] = [present, clock.monotonicMs()];
        onProgress();
      } else if (left.length > 0 && clock.monotonicMs() - progressMs >= STALLED_MS) {
        const positions = left.map((end) => ({ ...withoutOffset(end), offset: processedOf(end) }));
        if ((await this.#areStable(left)) && !(await this.#hasRecordsFrom(positions))) left.forEach(advance);
        progressMs = clock.monotonicMs();
      }
      if (unfinished().length > 0) await delay(clock, pollMs, signal);
    }
  }

  /** Makes tasks wait for the records that these partitions of one topic have now. */
  async #extendToEnd(inputs: readonly TaskInput[]): Promise<void> {
    const ends = new Map((await this.#endsOf(inputs.map(({ input }) => input))).map(({ partition, offset }) => [partition, offset]));
    for (const { input } of inputs) input.expectUntil(ends.get(input.partition) ?? 0);
  }

  /**
   * The end offsets of partitions of one topic. In an internal topic, committed records may lie behind another process's open transaction,
   * so there it is the high watermark.
   */
  #endsOf(partitions: readonly TopicPartition[]): Promise<TopicPartitionOffset[]> {
    const isInternal = partitions.some(({ topic }) => this.#options.layout.ownTopicIds.has(topic));
    return this.#listEnds(partitions, isInternal ? "read_uncommitted" : "read_committed");
  }

  /** Whether no transaction is open before these offsets. */
  async #areStable(offsets: readonly TopicPartitionOffset[]): Promise<boolean> {
    const stable = new Map((await this.#listEnds(offsets, "read_committed")).map((end) => [partitionName(end), end.offset]));
    return offsets.every((each) => (stable.get(partitionName(each)) ?? 0) >= each.offset);
  }

  #listEnds(partitions: readonly TopicPartition[], isolation: "read_committed" | "read_uncommitted"): Promise<TopicPartitionOffset[]> {
    const { ottla, signal } = this.#options;
    const queries = partitions.map(({ topic, partition }) => ({ topic, partition, at: "latest" as const }));
    return ottla.admin().listOffsets(queries, { isolation, signal });
  }

  async #hasRecordsFrom(positions: TopicPartitionOffset[]): Promise<boolean> {
    for await (const records of batchesFrom(this.#options.ottla, positions, this.#options.signal)) if (records.length > 0) return true;
    return false;
  }
}

function withoutOffset({ topic, partition }: TopicPartition): TopicPartition {
  return { topic, partition };
}
