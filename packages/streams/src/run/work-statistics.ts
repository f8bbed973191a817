import type { Producer } from "@ottla/client";
import { delay } from "@ottla/host";
import type { StorePartition } from "../state/state.ts";
import { StoreSizes } from "../state/store-sizes.ts";
import { createNoteTopic, noteTopic } from "../time/note-log.ts";
import type { RunningTask } from "../task/running-task.ts";
import type { StepCounts } from "../task/step-counts.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/** Prefix of the keys of the statistics, in the topic in which the processes of a program publish their progress ({@link noteTopic}). */
const WORK_PREFIX = "@work/";
const PUBLISH_INTERVAL_MS = 2_000;
/** How long shutdown waits for the final statistics to be written. */
const CLOSE_TIMEOUT_MS = 1_000;

/** The statistics of a process since it started. */
interface Statistics {
  /**
   * One entry for each step (operator) of the program, in the order of `listSteps`: how many records it has passed on, and how many it has
   * dropped for each reason.
   */
  readonly steps: readonly { readonly records: number; readonly dropped?: object }[];
  /** The size in bytes of each store in this process. */
  readonly stores: Readonly<Record<string, number>>;
}

export interface WorkStatisticsOptions extends Pick<ProcessParts, "ottla" | "clock" | "settings" | "plan" | "state"> {
  readonly counts: StepCounts;
  /** The tasks that this process has now. */
  tasks(): readonly RunningTask[];
}

/**
 * Publishes the record count of each step of this process and the sizes of its stores, every two seconds while they change. The console
 * shows them. If publishing fails, for example without permission to write to the topic, the program keeps running.
 */
export class WorkStatistics implements AsyncDisposable {
  readonly #options: WorkStatisticsOptions;
  readonly #producer: Producer;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;
  #hasTopic = false;
  /** The write in flight; null if there is none. */
  #writing: Promise<void> | null = null;

  constructor(options: WorkStatisticsOptions) {
    this.#options = options;
    this.#producer = options.ottla.producer({ lingerMs: 0 });
    this.#running = this.#run();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort(new Error("the program was closed"));
    await this.#running;
    await this.#producer.close({ timeoutMs: CLOSE_TIMEOUT_MS });
    await this.#writing;
  }

  async #run(): Promise<void> {
    const { clock, state } = this.#options;
    const { signal } = this.#stop;
    const sizes = new StoreSizes(state);
    // What the previous round saw: the step counts and the list of store partitions. Nothing is written until one of them changes.
    let previous = JSON.stringify([this.#stepCounts(), []]);
    /**
     * How many more times to write the current statistics. Each change is written twice: two equal records tell the console that the counts
     * are steady.
     */
    let writesLeft = 0;
    while (!signal.aborted) {
      await delay(clock, PUBLISH_INTERVAL_MS, signal).catch(() => {});
      const [steps, stores] = [this.#stepCounts(), this.#storePartitions()];
      const current = JSON.stringify([steps, stores]);
      if (current !== previous) writesLeft = 2;
      previous = current;
      if (writesLeft === 0) continue;
      // `measure` scans only a slice of the stores in each round, and returns true when it has covered all of them. Until then, writes do
      // not count toward `writesLeft`. Shutdown skips the scan. Read errors are ignored, because the program detects damaged state on its
      // own.
      const isMeasured = signal.aborted || (await sizes.measure(stores).catch(() => true));
      if (isMeasured) writesLeft--;
      // Skip the write if the previous one is still in flight, or if it would have to create the topic during shutdown.
      if (this.#writing === null && (this.#hasTopic || !signal.aborted)) this.#writing = this.#write({ steps, stores: sizes.of(stores) });
    }
  }

  #stepCounts(): Statistics["steps"] {
    const { plan, counts } = this.#options;
    return plan.stages.flatMap(({ steps }) =>
      steps.map((step) => {
        const { records, dropped } = counts.of(step);
        return Object.keys(dropped).length === 0 ? { records } : { records, dropped };
      }),
    );
  }

  #storePartitions(): StorePartition[] {
    return this.#options.tasks().flatMap(({ task: { stage, partition } }) => stage.stores.map(({ name }) => ({ store: name, partition })));
  }

  async #write(value: Statistics): Promise<void> {
    const { ottla, state, settings } = this.#options;
    const { id, instanceId } = settings;
    try {
      if (!this.#hasTopic) await createNoteTopic(ottla, id);
      this.#hasTopic = true;
      await this.#producer.send(noteTopic(id), { key: WORK_PREFIX + (instanceId ?? state.name), value });
    } catch {
      this.#hasTopic = false; // the next write tries to create it again
    } finally {
      this.#writing = null;
    }
  }
}
