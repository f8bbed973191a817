import type { RunningTask } from "../task/running-task.ts";

/**
 * How many records a process may be ahead of the slowest process. The windows of these records stay open, and the records stay stored,
 * until the slowest process has reached the same source time.
 */
const MAX_AHEAD_RECORDS = 200_000;
/** The process samples its progress once every this many records. */
const RECORDS_PER_SAMPLE = 1_000;

/** Limits the head start of this process: its tasks pause while it is too many records ahead of the slowest process of the program. */
export class HeadStartLimiter {
  readonly #maxAheadRecords: number;
  /** Progress samples, the oldest first: how many records this process had processed when it reached a source time. */
  #progress: { readonly sourceMs: number; readonly count: number }[] = [{ sourceMs: -Infinity, count: 0 }];

  constructor(maxAheadRecords = MAX_AHEAD_RECORDS) {
    this.#maxAheadRecords = maxAheadRecords;
  }

  /** Samples the progress, and returns the tasks that have to pause.
   * @param tasks maps each task to its source time
   * @param slowestSourceMs the source time of the slowest task of all processes; Infinity if all are idle */
  update(tasks: ReadonlyMap<RunningTask, number>, slowestSourceMs: number): ReadonlySet<RunningTask> {
    const count = [...tasks.keys()].reduce((sum, { recordCount }) => sum + recordCount, 0);
    const sourceMs = Math.max(...tasks.values());
    if (count < (this.#progress.at(-1)?.count ?? 0)) this.#progress = []; // other processes have taken tasks over
    if (count >= (this.#progress.at(-1)?.count ?? -Infinity) + RECORDS_PER_SAMPLE) this.#progress.push({ sourceMs, count });
    // Drops samples until the first is the last one that the slowest task has reached. The records processed since then are the head start.
    while (this.#progress.length > 1 && (this.#progress[1]?.sourceMs ?? Infinity) <= slowestSourceMs) this.#progress.shift();
    const isTooFarAhead = slowestSourceMs < Infinity && count - (this.#progress[0]?.count ?? 0) > this.#maxAheadRecords;
    return new Set([...tasks].flatMap(([task, ownSourceMs]) => (isTooFarAhead && ownSourceMs > slowestSourceMs ? [task] : [])));
  }
}
