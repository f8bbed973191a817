import type { CallOptions, ConsumerRecord, ListedOffset, TopicPartition } from "@ottla/client";
import type { Telemetry } from "@ottla/client/internal";
import { Limiter } from "@ottla/host";
import type { GlobalValues } from "../program/global-values.ts";
import { deadLetter, fitDeadLetter } from "./dead-letter.ts";
import type { DroppedRecords } from "./dropped.ts";
import type { ProcessError } from "../errors.ts";
import type { Outbox } from "../task/outbox.ts";
import type { RecordLimits } from "./record-limits.ts";
import { RecordSpans } from "../task/record-spans.ts";
import { endOf, restore } from "./restore.ts";
import { sharedCall } from "./shared-call.ts";
import type { ValueSizes } from "../state/store.ts";
import type { StepCounts } from "../task/step-counts.ts";
import type { Standbys } from "./standbys.ts";
import { StoreRestorer } from "./store-restorer.ts";
import { Task } from "../task/task.ts";
import type { TopicCodecs } from "../program/topic-codecs.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/** How many tasks read their changelogs at the same time. */
const MAX_READING = 8;
/**
 * Tasks that open together list the end offsets of their changelogs in one call. If that call makes no progress for this long, each task
 * makes its own, so that a partition without a leader holds up only one task.
 */
const SHARED_SILENCE_MS = 1_000;

export interface TaskOpenerOptions extends Pick<ProcessParts, "ottla" | "clock" | "settings" | "plan" | "layout" | "state"> {
  /** The contents of the global tables. */
  readonly globals: GlobalValues;
  readonly codecs: TopicCodecs;
  readonly limits: RecordLimits;
  readonly dropped: DroppedRecords;
  readonly counts: StepCounts;
  readonly telemetry: Telemetry | null;
  /** The standby copies of stores. `release` stops copying the stores of a task, because the task is about to run in this process. */
  readonly standbys: Pick<Standbys, "release">;
  /** Buffers the records that tasks have written until they are sent. */
  readonly outbox: Outbox;
  /**
   * The internal topics that hold back stream time: a task that reads such a topic advances to a time only once all tasks that write the
   * topic have reached that time.
   */
  readonly heldTopics: ReadonlySet<string>;
  /** Aborts when the session ends. */
  readonly signal: AbortSignal;
}

/**
 * Opens the tasks of a session, which is one membership of this process in the program's group. Restores each task's state from the
 * changelogs, then creates the task.
 */
export class TaskOpener {
  readonly #options: TaskOpenerOptions;
  readonly #restoring = new Set<StoreRestorer>();
  readonly #reading = new Limiter(MAX_READING);
  readonly #listEnds: (sources: readonly TopicPartition[]) => Promise<ListedOffset[]>;
  readonly #valueSizes: ValueSizes = new Map();

  constructor(options: TaskOpenerOptions) {
    this.#options = options;
    const { ottla, signal, outbox, layout, limits } = options;
    const list = (sources: readonly TopicPartition[], callOptions: CallOptions = {}): Promise<ListedOffset[]> =>
      ottla.admin().listOffsets(
        sources.map((source) => ({ ...source, at: "latest" })),
        { ...callOptions, signal },
      );
    const listTogether = sharedCall((sources: readonly TopicPartition[]) => list(sources, { silenceMs: SHARED_SILENCE_MS }));
    this.#listEnds = (sources) => listTogether(sources).catch(() => list(sources));
    // The first limits are learned only between two sessions.
    if (!limits.isEmpty) outbox.rejectionOf = (output) => limits.rejectionOf(layout.fullName(output), output);
  }

  /** The store partitions that are being restored, or wait for their turn. */
  get restoring(): readonly StoreRestorer[] {
    return [...this.#restoring];
  }

  /** Called after the committed offsets of the task were fetched, so that the changelogs have all changes that belong to these offsets. */
  async open(stage: Task["stage"], partition: number): Promise<Task> {
    const { clock, plan, state, globals, settings, dropped, counts, standbys, outbox, heldTopics, telemetry, codecs } = this.#options;
    await standbys.release({ stage, partition });
    await this.#restore(stage, partition);
    await globals.loaded;
    const task = new Task({
      stage,
      partition,
      clock,
      globals,
      codecs,
      outbox,
      topicNames: plan.topicNames,
      heldTopics,
      counts,
      valueSizes: this.#valueSizes,
      spans: telemetry === null ? undefined : new RecordSpans(telemetry, settings.id),
      onDropped: (why) => dropped.add(why),
      onFutureTime: (streamMs) => dropped.warnOfFuture(streamMs),
      skipsFailed: settings.onError !== "stop",
      committedEntries: (store) => state.committedEntries({ store, partition }),
      onFailed: (error, record) => this.#handleFailure(error, record),
    });
    this.#checkChanges(task);
    return task;
  }

  /** Makes a step fail if it makes a change that its changelog cannot take. */
  #checkChanges(task: Task): void {
    const { layout, limits } = this.#options;
    for (const definition of task.stage.stores) {
      const changelog = layout.changelogs.get(definition.name)?.name;
      if (changelog === undefined || !limits.mustCheck(definition.name, changelog)) continue;
      task.store(definition).checkChanges((write) => {
        const rejection = limits.rejectionOf(changelog, write);
        if (rejection !== null) throw rejection;
      });
    }
  }

  async #restore(stage: Task["stage"], partition: number): Promise<void> {
    const { ottla, clock, state, layout, signal } = this.#options;
    const copies = stage.stores.flatMap(({ name: store }) => {
      const changelog = layout.changelogs.get(store);
      if (changelog === undefined) return [];
      return new StoreRestorer({ clock, state, part: { store, partition }, changelog, admin: ottla.admin(), signal });
    });
    if (copies.length === 0) return;
    const restoreAll = async (): Promise<void> => {
      for (const copy of copies) {
        await restore({ ottla, clock, copy, signal });
        this.#restoring.delete(copy);
        layout.changelogs.get(copy.part.store)?.ends?.note(partition, { from: copy.end, until: copy.end });
      }
    };
    for (const copy of copies) this.#restoring.add(copy);
    try {
      const ends = await this.#listEnds(copies.map(({ source }) => source));
      // The restorers begin before the task queues for reading, so that those of a later assignment of this partition fence them.
      await Promise.all(copies.map((copy) => copy.begin(endOf(copy.source, ends))));
      await (copies.some(({ offset, end }) => offset < end) ? this.#reading.run(restoreAll, signal) : restoreAll());
    } finally {
      for (const copy of copies) this.#restoring.delete(copy);
    }
  }

  /** Handles a failed record according to the option `onError`: stops the program, skips the record, or sends it to a dead-letter topic.
   * @param record null if a step failed while stream time advanced, such as at the end of a window
   * @returns false if the program has to stop */
  #handleFailure(error: ProcessError, record: ConsumerRecord | null): boolean {
    const { clock, dropped, settings, outbox } = this.#options;
    const { onError, id } = settings;
    if (onError === "stop") return false;
    const deadLetterTopic = onError === "skip" || record === null ? null : onError.deadLetterTopic;
    dropped.logFailure(error, deadLetterTopic);
    if (deadLetterTopic === null || record === null) return true;
    const letter = deadLetter(deadLetterTopic, record, error, id);
    outbox.add(fitDeadLetter(letter, record, clock.wallMs(), outbox.rejectionOf));
    return true;
  }
}
