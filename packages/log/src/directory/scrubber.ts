import { delay } from "@ottla/host";
import type { Log } from "../log/log.ts";
import { MIN_SCRUBBED_BYTES } from "../log/scrub.ts";
import type { DirectoryResources } from "./directory-resources.ts";
import { loadScrubPosition, NEVER_SCRUBBED, saveScrubPosition, type ScrubPosition } from "./scrub-position.ts";

const HOUR_MS = 3_600_000;
/** A pass reads 4 MiB per second, or faster if it would take longer than {@link MAX_PASS_MS}. */
const MIN_BYTES_PER_MS = (4 << 20) / 1000;
const MAX_PASS_MS = 5 * 24 * HOUR_MS;
/** Passes begin a hundred times their duration apart, within these bounds. One that has skipped a log is repeated after `minMs`. */
const INTERVAL = { factor: 100, minMs: 6 * HOUR_MS, maxMs: 6 * 24 * HOUR_MS };
/** The first seconds of a node belong to its recovery and to catching up. */
const START_DELAY_MS = 20_000;
/** A pass that is no longer than this runs after every start, because the files may have suffered while the node was down. */
const SHORT_PASS_MS = 15_000;
/** Timers stand still while a machine sleeps, so the wall clock is consulted this often. */
const POLL_MS = 10 * 60_000;
const SAVE_EVERY_MS = 60_000;

/** Reads all logs of a directory again and again in the background, so that damage is found while other replicas still have the records. */
export class Scrubber {
  readonly #resources: DirectoryResources;
  readonly #logs: () => Promise<Log[]>;
  readonly #stopping = new AbortController();
  #running: Promise<void> | null = null;
  #position: ScrubPosition = NEVER_SCRUBBED;
  #savedPosition = this.#position;
  #savedAtMs = 0;
  /** The monotonic time until which the reads so far have used up the rate. */
  #nextReadMs = 0;

  constructor(resources: DirectoryResources, logs: () => Promise<Log[]>) {
    this.#resources = resources;
    this.#logs = logs;
  }

  get finishedMs(): number | null {
    return this.#position.finishedMs;
  }

  start(onPassEnded: () => void): void {
    this.#running ??= this.#run(onPassEnded).catch((error: unknown) => {
      if (!this.#stopping.signal.aborted) throw error;
    });
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
    await this.#save();
  }

  async #run(onPassEnded: () => void): Promise<void> {
    const { clock, disk, path } = this.#resources;
    this.#position = this.#savedPosition = await loadScrubPosition(disk, path);
    for (let isFirst = true; ; isFirst = false) {
      await delay(clock, isFirst ? START_DELAY_MS : POLL_MS, this.#stopping.signal);
      const logs = await this.#logs();
      const bytes = logs.reduce((sum, { sizeBytes }) => sum + (sizeBytes > 0 ? Math.max(sizeBytes, MIN_SCRUBBED_BYTES) : 0), 0);
      const bytesPerMs = Math.max(MIN_BYTES_PER_MS, bytes / MAX_PASS_MS);
      const passMs = bytes / bytesPerMs;
      const checksStart = isFirst && passMs <= SHORT_PASS_MS;
      if (!this.#isDue(passMs) && !checksStart) continue;
      // The rest of an interrupted pass leaves out the files that were read before the stop, so a whole pass follows it.
      if (checksStart && this.#position.next !== null) await this.#pass(logs, bytesPerMs);
      await this.#pass(logs, bytesPerMs);
      onPassEnded();
    }
  }

  #isDue(passMs: number): boolean {
    const { begunMs, finishedMs, next } = this.#position;
    if (next !== null || begunMs === null) return true;
    const sinceMs = this.#resources.clock.wallMs() - begunMs;
    const hasSkipped = finishedMs === null || finishedMs < begunMs;
    const intervalMs = hasSkipped ? 0 : Math.min(INTERVAL.factor * passMs, INTERVAL.maxMs);
    // If the clock was set back, the age of the last pass is unknown.
    return sinceMs < 0 || sinceMs >= Math.max(intervalMs, INTERVAL.minMs);
  }

  async #pass(logs: readonly Log[], bytesPerMs: number): Promise<void> {
    const { clock, logger } = this.#resources;
    const resumed = this.#position.next;
    if (resumed === null) this.#position = { ...this.#position, begunMs: clock.wallMs() };
    let hasSkipped = resumed?.hasSkipped ?? false;
    for (const log of logs.filter(({ name }) => name >= (resumed?.log ?? "")).sort((a, b) => (a.name < b.name ? -1 : 1))) {
      try {
        await log.scrub(log.name === resumed?.log ? resumed.at : null, (at, bytes) => {
          this.#position = { ...this.#position, next: { log: log.name, at, hasSkipped } };
          return this.#pace(bytes / bytesPerMs);
        });
      } catch (error) {
        this.#stopping.signal.throwIfAborted();
        if (!hasSkipped) logger.warn({ err: error, log: log.name }, `Cannot check log ${log.name} for damage; the next scrub tries again`);
        hasSkipped = true;
      }
    }
    this.#position = { ...this.#position, next: null, ...(!hasSkipped && { finishedMs: clock.wallMs() }) };
    await this.#save();
  }

  /** Waits until a read may begin that is worth `costMs`. Time that was lost is not made up for, so there is no burst after a pause. */
  async #pace(costMs: number): Promise<void> {
    const { clock } = this.#resources;
    if (clock.monotonicMs() - this.#savedAtMs >= SAVE_EVERY_MS) await this.#save();
    const waitMs = Math.max(0, this.#nextReadMs - clock.monotonicMs());
    this.#nextReadMs = clock.monotonicMs() + waitMs + costMs;
    await delay(clock, waitMs, this.#stopping.signal);
  }

  async #save(): Promise<void> {
    const { clock, disk, path } = this.#resources;
    if (this.#position === this.#savedPosition) return;
    this.#savedPosition = this.#position;
    this.#savedAtMs = clock.monotonicMs();
    await saveScrubPosition(disk, path, this.#position);
  }
}
