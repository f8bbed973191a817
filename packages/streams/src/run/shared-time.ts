import { ProtocolError, type TopicPartition } from "@ottla/client";
import { type Input, partitionName } from "../task/input.ts";
import type { RunningTask } from "../task/running-task.ts";
import { HeadStartLimiter } from "../time/head-start.ts";
import { NoteLog } from "../time/note-log.ts";
import { PendingWatermarks } from "../time/pending-watermarks.ts";
import { QuietPartitions } from "../time/quiet-partitions.ts";
import { noteOf, sourceOf, type TaskNote } from "../time/task-notes.ts";
import { isAtEnd, type KnownTasks, type TimeLimits, timeLimitsOf, type TopicProgress, watermarkForReader } from "../time/time-limits.ts";
import { HeldTopicWriters } from "../time/writers.ts";
import { ownedTasks } from "../topics/placement.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/** How often an idle process exchanges progress notes (see {@link TaskNote}) with the other processes. */
const EXCHANGE_MS = 100;
/** How often to look for tasks that have stopped, while stream time waits for other processes. */
const FIND_STOPPED_INTERVAL_MS = 2_000;

export interface SharedTimeOptions extends Pick<ProcessParts, "ottla" | "clock" | "id" | "plan" | "layout"> {
  /** Aborts when this process stops running its tasks. */
  readonly signal: AbortSignal;
  /** Moves the position of an input with no buffered records past offsets that have none, such as transaction markers. */
  skipOffsetGaps(input: Input): Promise<void>;
  /** Called when the stream time of a task may advance. */
  onProgress(): void;
  onFailed(error: unknown): void;
}

/**
 * Keeps the stream time of tasks that read internal topics from running ahead of the tasks that write them. Otherwise records of slower
 * processes would be dropped as late. After its transactions, each process publishes the stream time of its tasks in progress notes. A
 * process that has read new notes requests the end offset of each internal topic that it reads. Once it has read up to that offset, it has
 * all records written before those notes, and advances its stream time to the time in the notes.
 */
export class SharedTime implements AsyncDisposable {
  readonly #options: SharedTimeOptions;
  /** Knows which stages and tasks write the {@link heldTopics}. */
  readonly #writers: HeldTopicWriters;
  /** Publishes and reads the notes; null if the program has no {@link heldTopics}, so that no task has to wait. */
  readonly #log: NoteLog | null;
  readonly #headStart = new HeadStartLimiter();
  readonly #quiet = new QuietPartitions();
  readonly #watermarks = new PendingWatermarks();
  /** The notes of this process's tasks. */
  #ownNotes: ReadonlyMap<RunningTask, TaskNote> = new Map();
  /** The tasks that cannot run because an input topic was deleted. No task waits for them. */
  #stopped: KnownTasks["stopped"] = new Set();
  /** Whether a quiet partition could follow further if the slowest of the other partitions went on, or turned out to be deleted. */
  #waitsToFollow = false;
  /** Whether `#updateWatermarks` is running. */
  #isUpdating = false;
  /** When end offsets were last requested, for which tasks, and after how many batches of notes; null if a request is due immediately. */
  #lastRequest: { readonly batchesRead: number; readonly atMs: number; readonly tasks: readonly RunningTask[] } | null = null;
  /** When stream time began to wait for other processes, or when stopped tasks were last looked for since then; null while it does not wait. */
  #waitingSinceMs: number | null = null;

  constructor(options: SharedTimeOptions) {
    const { plan, layout } = options;
    this.#options = options;
    this.#writers = new HeldTopicWriters(plan, layout);
    this.#log = this.heldTopics.size === 0 ? null : new NoteLog(options);
  }

  /** The "held" topics: internal topics whose readers hold back their stream time until the tasks that write them have reached it. */
  get heldTopics(): ReadonlySet<string> {
    return this.#writers.heldTopics;
  }

  /** How long a process without records may sleep. */
  get sleepMs(): number {
    return this.#log === null ? Infinity : EXCHANGE_MS;
  }

  /** Starts to read the notes. Called before this process joins the group. */
  async open(): Promise<void> {
    await this.#log?.open();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#log?.[Symbol.asyncDispose]();
  }

  /** Publishes the progress of the tasks and applies that of the other processes. Called between transactions. */
  async exchange(tasks: readonly RunningTask[]): Promise<void> {
    const log = this.#log;
    if (log === null) return;
    const inputs = tasks.flatMap((task) => task.inputs.map(({ input }) => input));
    await Promise.all(inputs.filter(({ isEmpty }) => isEmpty).map((input) => this.#options.skipOffsetGaps(input)));
    const writingTasks = tasks.filter(({ task }) => this.#writers.stages.has(task.stage));
    // The note last read may be older than this process's latest. Repeating it would make the two alternate for as long as the task waits.
    const lastNotes = (running: RunningTask): (TaskNote | undefined)[] => [
      log.notes.get(this.#writers.nameOf(running.task)),
      this.#ownNotes.get(running),
    ];
    this.#ownNotes = new Map(writingTasks.map((task) => [task, noteOf(task, lastNotes(task))]));
    log.publish(new Map(Array.from(this.#ownNotes, ([{ task }, note]) => [this.#writers.nameOf(task), note])));
    this.advance(tasks);
    const nowMs = this.#options.clock.monotonicMs();
    const isWaiting = this.#waitsToFollow || tasks.some(({ task, isAhead }) => isAhead || task.time.waitsForOthers);
    this.#waitingSinceMs = isWaiting ? (this.#waitingSinceMs ?? nowMs) : null;
    // End offsets are requested when there are new notes or tasks, and every EXCHANGE_MS while a task waits for other processes.
    const last = this.#lastRequest;
    const isDue =
      last === null || log.batchesRead > last.batchesRead || tasks !== last.tasks || (isWaiting && nowMs >= last.atMs + EXCHANGE_MS);
    if (!isDue || this.#isUpdating) return;
    this.#lastRequest = { batchesRead: log.batchesRead, atMs: nowMs, tasks };
    this.#isUpdating = true;
    this.#updateWatermarks(log, tasks)
      .catch((error: unknown) => {
        if (!this.#options.signal.aborted) this.#options.onFailed(error);
      })
      .finally(() => (this.#isUpdating = false));
  }

  /** Applies the followed times that are due, and the watermarks whose offsets the tasks have reached. */
  advance(tasks: readonly RunningTask[]): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const running of tasks) {
      const { time } = running.task;
      time.follow(this.#quiet.takeFollowedMs(running, nowMs));
      for (const { input, name } of running.inputs)
        for (const { offset, watermarkMs, isDone } of this.#watermarks.takeReached(input)) {
          // Writers that were done have written more since, if the input has moved past the offset.
          const isOutdated = isDone && offset < input.position;
          if (!isOutdated) time.raiseWatermark(name, watermarkMs);
          // Writers that are done publish no further notes, so nothing else would make `exchange` request end offsets again.
          if (isOutdated || (isDone && time.latestMsOfReaders(name) > time.watermarkOf(name))) this.#lastRequest = null;
        }
    }
  }

  /** Computes up to which time the inputs of these tasks are complete, and which tasks are too far ahead. */
  async #updateWatermarks(log: NoteLog, tasks: readonly RunningTask[]): Promise<void> {
    if (this.#waitingSinceMs !== null && this.#options.clock.monotonicMs() >= this.#waitingSinceMs + FIND_STOPPED_INTERVAL_MS) {
      this.#waitingSinceMs = null;
      this.#stopped = await this.#findStopped();
    }
    const notes = new Map(log.notes);
    // `latestMs` is taken before the request. A record that arrives meanwhile may be newer than one that a writer has got meanwhile.
    const heldInputs = tasks.flatMap(({ task, inputs }) =>
      inputs
        .filter(({ name }) => this.heldTopics.has(name))
        .map(({ input, name }) => ({ input, name, latestMs: task.time.latestMsOfReaders(name) })),
    );
    // `ends` show whether a task that had read all its input has got more since. `highWatermarks` show how far to read the held inputs to
    // have all records written before the notes. The last stable offset would not do for that: an open transaction may keep it below some
    // of those records.
    const [ends, highWatermarks] = await Promise.all([
      this.#endOffsetsOfReadInputs(notes),
      this.#endOffsets(
        heldInputs.map(({ input }) => input),
        "read_uncommitted",
      ),
    ]);
    const known: KnownTasks = { notes, endOffsets: ends, stopped: this.#stopped };
    const limits = timeLimitsOf(this.#writers, known);
    for (const { input, name, latestMs } of heldInputs) {
      const progress = limits.topics.get(name) as TopicProgress;
      const offset = highWatermarks.get(partitionName(input));
      if (offset !== undefined) this.#watermarks.add(input, { ...progress, offset, watermarkMs: watermarkForReader(progress, latestMs) });
    }
    this.#offerFollowedTime(tasks, limits, known);
    this.#limitHeadStart(limits);
    this.#options.onProgress();
  }

  /** Tells the tasks that hold results for others, and have read their external partitions to the end, how far the other partitions are. */
  #offerFollowedTime(tasks: readonly RunningTask[], limits: TimeLimits, known: KnownTasks): void {
    this.#waitsToFollow = false;
    for (const running of tasks) {
      const following = limits.following.get(running.task.stage);
      const source = following && known.notes.get(this.#writers.nameOf(running.task))?.source;
      if (following === undefined || source === undefined || source.ends === null) continue;
      this.#waitsToFollow ||= following.waitsForSlowest;
      if (isAtEnd(source, known)) this.#quiet.offer(running, source, following.followedMs, this.#options.clock.monotonicMs());
    }
  }

  #limitHeadStart({ slowestSourceMs }: TimeLimits): void {
    const first = [...this.#ownNotes].filter(([{ task }]) => this.#writers.firstStages.includes(task.stage));
    const ahead = this.#headStart.update(new Map(first.map(([running, note]) => [running, sourceOf(note).sourceMs])), slowestSourceMs);
    for (const [running] of first) running.isAhead = ahead.has(running);
  }

  async #findStopped(): Promise<KnownTasks["stopped"]> {
    const { ottla, layout, signal } = this.#options;
    const existing = new Set(await ottla.admin().listTopics({ signal }));
    const stopped = ownedTasks([], layout.inputs).filter(({ stage }) =>
      this.#writers.topicsOf(stage).some((topic) => !existing.has(topic)),
    );
    return new Set(stopped.map((task) => this.#writers.nameOf(task)));
  }

  /** The current end offsets of the partitions that tasks have read completely, according to their notes. */
  async #endOffsetsOfReadInputs(notes: KnownTasks["notes"]): Promise<ReadonlyMap<string, number>> {
    const tasks = [...this.#writers.stages].flatMap((stage) => this.#writers.tasksOf(stage));
    const names = tasks.flatMap((task) => {
      const note = this.#stopped.has(task) ? undefined : notes.get(task);
      return [note, note?.source, ...Object.values(note?.topics ?? {})].flatMap((progress) => Object.keys(progress?.ends ?? {}));
    });
    const partitions = [...new Set(names)].map((name) => {
      const at = name.lastIndexOf("-");
      return { topic: name.slice(0, at), partition: Number(name.slice(at + 1)) };
    });
    // Records of an open transaction do not count yet. But until its markers are written, the one before a note still looks open.
    const { traits, ownTopicIds } = this.#options.layout;
    const mayLackMarkers = ({ topic }: TopicPartition): boolean => traits.confirmsCommitBeforeMarkers && ownTopicIds.has(topic);
    const [stable, written] = await Promise.all([
      this.#endOffsets(
        partitions.filter((each) => !mayLackMarkers(each)),
        "read_committed",
      ),
      this.#endOffsets(partitions.filter(mayLackMarkers), "read_uncommitted"),
    ]);
    return new Map([...stable, ...written]);
  }

  /** @returns an empty map if a topic was deleted. The next `#findStopped` finds the tasks that the deletion has stopped */
  async #endOffsets(
    partitions: readonly TopicPartition[],
    isolation: "read_committed" | "read_uncommitted",
  ): Promise<ReadonlyMap<string, number>> {
    if (partitions.length === 0) return new Map();
    const { ottla, signal } = this.#options;
    try {
      const queries = partitions.map(({ topic, partition }) => ({ topic, partition, at: "latest" as const }));
      const offsets = await ottla.admin().listOffsets(queries, { signal, isolation });
      return new Map(offsets.map((found) => [partitionName(found), found.offset]));
    } catch (error) {
      if (error instanceof ProtocolError && error.error === "UNKNOWN_TOPIC_OR_PARTITION") return new Map();
      throw error;
    }
  }
}
