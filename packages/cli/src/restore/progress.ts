import type { RestoreProgress } from "@ottla/node";
import { formatAge, formatBytes, formatCount } from "../output/size.ts";
import { WaitingLine } from "../output/waiting-line.ts";
import type { Terminal } from "../terminal.ts";

/** Shows the progress of a restore on standard error. */
export class RestoreProgressLine implements Disposable {
  readonly #terminal: Terminal;
  readonly #line: WaitingLine;
  #progress: RestoreProgress | null = null;
  #startedMs = 0;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
    this.#line = new WaitingLine(terminal);
    this.#line.follow(() => this.#text());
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
    this.#line.clear();
    this.#terminal.error(`${text}\n`);
  }

  [Symbol.dispose](): void {
    this.#line[Symbol.dispose]();
  }

  #text(): string | null {
    if (this.#progress === null) return null;
    const { doneBytes, totalBytes, donePartitions, totalPartitions } = this.#progress;
    const bytesPerMs = doneBytes / (performance.now() - this.#startedMs);
    const parts = [
      `${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}`,
      `${formatCount(donePartitions)} of ${formatCount(totalPartitions)} partitions`,
    ];
    if (doneBytes > 0 && doneBytes < totalBytes)
      parts.push(`${formatBytes(Math.round(bytesPerMs * 1000))}/s`, `${formatAge((totalBytes - doneBytes) / bytesPerMs)} left`);
    return parts.join(", ");
  }
}
