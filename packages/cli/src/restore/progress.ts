import type { RestoreProgress } from "@ottla/node";
import { formatAge, formatBytes, formatCount } from "../output/size.ts";
import type { Terminal } from "../terminal.ts";

const REDRAW_MS = 200;
/** Without a terminal every report is a line of its own. */
const LINE_EVERY_MS = 10_000;

/** Shows the progress of a restore on standard error. */
export class RestoreProgressLine implements Disposable {
  readonly #terminal: Terminal;
  readonly #timer: NodeJS.Timeout;
  #progress: RestoreProgress | null = null;
  #startedMs = 0;
  #isDrawn = false;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
    this.#timer = setInterval(() => this.#draw(), terminal.interactive ? REDRAW_MS : LINE_EVERY_MS).unref();
  }

  /** Whether the restore has begun to write, and so can be continued. */
  get hasBegun(): boolean {
    return this.#progress !== null;
  }

  update(progress: RestoreProgress): void {
    if (this.#progress === null) {
      this.#startedMs = performance.now();
      const { isResumed, point, totalBytes } = progress;
      const time = new Date(point.timeMs).toISOString();
      this.note(`${isResumed ? "Continuing to restore" : "Restoring"} the cluster as of ${time}: ${formatBytes(totalBytes)} to download`);
    }
    this.#progress = progress;
  }

  /** Writes a line above the progress. */
  note(text: string): void {
    this.#erase();
    this.#terminal.error(`${text}\n`);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#erase();
  }

  #erase(): void {
    if (this.#isDrawn) this.#terminal.erase?.(0);
    this.#isDrawn = false;
  }

  #draw(): void {
    if (this.#progress === null) return;
    const { doneBytes, totalBytes, donePartitions, totalPartitions } = this.#progress;
    const bytesPerMs = doneBytes / (performance.now() - this.#startedMs);
    const parts = [
      `${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}`,
      `${formatCount(donePartitions)} of ${formatCount(totalPartitions)} partitions`,
    ];
    if (doneBytes > 0 && doneBytes < totalBytes)
      parts.push(`${formatBytes(Math.round(bytesPerMs * 1000))}/s`, `${formatAge((totalBytes - doneBytes) / bytesPerMs)} left`);
    this.#erase();
    this.#terminal.error(`${parts.join(", ")}${this.#terminal.interactive ? "" : "\n"}`);
    this.#isDrawn = this.#terminal.interactive;
  }
}
