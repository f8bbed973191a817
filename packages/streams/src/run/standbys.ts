import type { Consumer, ReceivedRecord } from "@ottla/client";
import { delay, messageOf } from "@ottla/host";
import { StoreRestorer } from "./store-restorer.ts";
import { partitionName } from "../task/input.ts";
import { chooseStandbys, type TaskId } from "../topics/placement.ts";
import { forEachPipelined } from "./restore.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/** How often this process checks which tasks it should keep standby copies of, and measures their lag. */
const CHECK_MS = 1_000;
/** For this long after a check has found no lag, a copy counts as up to date. */
const CAUGHT_UP_MAX_AGE_MS = 60_000;
/** A standby is ready once its lag is below this many records, which take only a moment to read when this process takes the task over. */
const READY_LAG = 10_000;

export interface StandbysOptions extends Pick<ProcessParts, "ottla" | "clock" | "logger" | "settings" | "layout" | "state" | "name"> {
  /** Whether the task is assigned to this process. */
  isOwn(task: TaskId): boolean;
  /** Called when the set of ready standbys changes, that is, the tasks that this process could take over at once.
   * @param hasNew whether a standby has become ready */
  onReadyChanged(hasNew: boolean): void;
}

/** The standby copy of the state of a task that runs in another process. */
interface Standby extends TaskId {
  /** One for each store of the task. */
  readonly copies: readonly StoreRestorer[];
  /** The total lag of the copies, in changelog offsets; Infinity while it is not known. */
  lag: number;
  /** Set once the lag has been below {@link READY_LAG}. It stays set if the lag grows again. */
  isReady: boolean;
}

/**
 * Keeps copies of the state of tasks that run in other processes, by following their changelogs, so that this process can take the tasks
 * over at once.
 */
export class Standbys implements AsyncDisposable {
  readonly #options: StandbysOptions;
  readonly #ending = new AbortController();
  #all: readonly Standby[] = [];
  #reader: Consumer<ReceivedRecord> | null = null;
  #reading: Promise<void> = Promise.resolve();
  /** Resolves when the latest call of `#serialized` has finished. */
  #lastChange: Promise<void> = Promise.resolve();
  /** The tasks that were ready at the last call of `onReadyChanged`. */
  #reported: readonly string[] = [];
  /** The wall-clock time at which the last check began that found no lag for the copy. */
  readonly #caughtUpMs = new WeakMap<StoreRestorer, number>();
  #checking: Promise<void> = Promise.resolve();

  constructor(options: StandbysOptions) {
    this.#options = options;
  }

  get all(): readonly Standby[] {
    return this.#all;
  }

  start(): void {
    if (this.#options.settings.standbys > 0) this.#checking = this.#checkRegularly();
  }

  /** The partitions of a stage (a sub-topology, in Kafka Streams) whose tasks this process could take over at once. */
  readyPartitionsOf(stage: TaskId["stage"]): number[] {
    return this.#all.flatMap((each) => (each.stage === stage && each.isReady ? [each.partition] : []));
  }

  /** Stops copying the state of a task, because the task is about to run in this process. */
  release({ stage, partition }: TaskId): Promise<void> {
    return this.#serialized(async () => {
      const others = this.#all.filter((each) => each.stage !== stage || each.partition !== partition);
      if (others.length === this.#all.length) return;
      // All standbys share one reader, so the others stop too. The next periodic check restarts them:
      // restarting them here would delay a process that takes over many tasks.
      await this.#stop();
      this.#all = others;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#ending.abort(new Error("the session has ended"));
    await this.#checking;
    await this.#serialized(() => this.#stop());
  }

  /** Runs `change` after all earlier changes to the standbys have finished. */
  #serialized(change: () => Promise<void>): Promise<void> {
    const done = this.#lastChange.then(change);
    this.#lastChange = done.catch(() => {}); // the caller gets the error
    return done;
  }

  async #checkRegularly(): Promise<void> {
    const { signal } = this.#ending;
    while (!signal.aborted) {
      await this.#check().catch((error: unknown) => this.#logFailure(error));
      await delay(this.#options.clock, CHECK_MS, signal).catch(() => {});
    }
  }

  /** Copies the tasks that this process should have copies of, and reports those that are ready. */
  async #check(): Promise<void> {
    const { ottla, settings, layout, name, isOwn } = this.#options;
    const [group] = await ottla.admin().describeGroups([settings.id], { signal: this.#ending.signal });
    const hasCopy = (task: TaskId): boolean => this.#find(task) !== undefined;
    // The tasks that this process should keep copies of.
    const wanted = chooseStandbys(name, group?.members ?? [], layout, settings.standbys, hasCopy);
    await this.#serialized(async () => {
      const tasks = wanted.filter((task) => !isOwn(task));
      const hasSameTasks = tasks.length === this.#all.length && tasks.every(hasCopy);
      // There is no reader after a failure, or after `release`.
      const needsRestart = this.#reader === null && tasks.length > 0;
      if (!hasSameTasks || needsRestart) await this.#startCopying(tasks);
    });
    await this.#measureLag();
    // A task is named here by its first store and its partition.
    const ready = this.#all.flatMap(({ stage, partition, isReady }) => (isReady ? [`${stage.stores[0]?.name}-${partition}`] : []));
    const hasNew = ready.some((task) => !this.#reported.includes(task));
    if (!hasNew && ready.length === this.#reported.length) return;
    this.#reported = ready;
    this.#options.onReadyChanged(hasNew);
  }

  #find({ stage, partition }: TaskId): Standby | undefined {
    return this.#all.find((each) => each.stage === stage && each.partition === partition);
  }

  /** Starts to read the changelogs of these tasks, and of no others. */
  async #startCopying(tasks: readonly TaskId[]): Promise<void> {
    const { ottla, clock, layout, state } = this.#options;
    const [admin, { signal }] = [ottla.admin(), this.#ending];
    await this.#stop();
    const copiesFor = ({ stage, partition }: TaskId): StoreRestorer[] =>
      stage.stores.flatMap(({ name: store }) => {
        const changelog = layout.changelogs.get(store);
        return changelog === undefined ? [] : [new StoreRestorer({ clock, state, part: { store, partition }, changelog, admin, signal })];
      });
    this.#all = tasks.map((task) => this.#find(task) ?? { ...task, copies: copiesFor(task), lag: Infinity, isReady: false });
    const copies = this.#all.flatMap((each) => each.copies);
    if (copies.length === 0) return;
    const ends = await admin.listOffsets(
      copies.map(({ source }) => ({ ...source, at: "latest" })),
      { signal },
    );
    // `begin` sets `copy.offset`: to the position of the local state if that state is still usable, else to 0.
    for (const [at, end] of ends.entries()) await copies[at]?.begin(end);
    const assign = copies.map(({ source, offset }) => ({ ...source, offset }));
    const bySource = new Map(copies.map((copy) => [partitionName(copy.source), copy]));
    const reader = ottla.consumer({
      assign,
      failsOnLostRecords: true,
      onMissedTombstones: (source) => bySource.get(partitionName(source))?.onTombstonesRemoved() === true,
      expectsDeletedRecords: true,
    });
    this.#reader = reader;
    this.#reading = this.#read(reader, bySource).catch((error: unknown) => {
      this.#logFailure(error);
      if (this.#reader === reader) this.#reader = null;
      return reader.close();
    });
  }

  #logFailure(error: unknown): void {
    const { logger, settings } = this.#options;
    const text = "cannot update the standby copies of other processes' state; retrying";
    if (!this.#ending.signal.aborted) logger.warn({ program: settings.id, error: messageOf(error) }, text);
  }

  /** Applies the changelog records to the copies until `reader` is closed. */
  async #read(reader: Consumer<ReceivedRecord>, bySource: ReadonlyMap<string, StoreRestorer>): Promise<void> {
    try {
      await forEachPipelined(reader.batches(), async (batch) => {
        await bySource.get(partitionName(batch))?.applyRecords(batch.records);
      });
    } finally {
      for (const copy of bySource.values()) if (copy.isOutdated) await copy.advanceTo(copy.offset);
    }
    // A position is stored with the time of writing, and `StoreRestorer.begin` discards a copy whose position is days old. So store each
    // position again, or an up-to-date copy of a quiet changelog would be discarded. The copy of a process that was cut off keeps its age.
    for (const copy of bySource.values()) {
      if (this.#options.clock.wallMs() - (this.#caughtUpMs.get(copy) ?? 0) > CAUGHT_UP_MAX_AGE_MS) continue;
      const offset = await reader.position(copy.source).catch(() => -1);
      await copy.advanceTo(Math.max(offset, copy.offset));
    }
  }

  async #stop(): Promise<void> {
    const reader = this.#reader;
    this.#reader = null;
    await reader?.close();
    await this.#reading;
  }

  /** Updates the lag of each standby. */
  async #measureLag(): Promise<void> {
    const reader = this.#reader;
    const beganMs = this.#options.clock.wallMs();
    const lag = await reader?.lag().catch((error: unknown) => {
      // The error of a reader that was stopped meanwhile is ignored.
      if (this.#reader === reader) throw error;
    });
    if (!lag) return;
    const lags = new Map(lag.partitions.map((each) => [partitionName(each), each.lag]));
    for (const standby of this.#all) {
      standby.lag = standby.copies.reduce((sum, { source }) => sum + (lags.get(partitionName(source)) ?? Infinity), 0);
      for (const copy of standby.copies) if (lags.get(partitionName(copy.source)) === 0) this.#caughtUpMs.set(copy, beganMs);
      standby.isReady ||= standby.lag < READY_LAG;
    }
  }
}
