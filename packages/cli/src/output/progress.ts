import { formatBytes, formatCount } from "./size.ts";
import type { Terminal } from "../terminal.ts";
import { WaitingLine } from "./waiting-line.ts";

const showAfterMs = 1_000;

/** A progress line on standard error. It is shown only on a terminal, and only for work that takes longer than a second. */
export class ProgressLine implements Disposable {
  readonly #line: WaitingLine;
  readonly #label: string;
  readonly #unit: string;
  readonly #startedMs = performance.now();
  #records = 0;
  #bytes = 0;
  /** The number of records in all. If it is known, the line has a bar. */
  readonly #total: number | undefined;

  constructor(terminal: Terminal, label: string, totalRecords?: number, unit: "records" | "offsets" = "records") {
    this.#line = new WaitingLine(terminal);
    this.#label = label;
    this.#unit = unit;
    this.#total = totalRecords;
    if (terminal.interactive) this.#line.follow(() => this.#text());
  }

  add(records: number, bytes: number): void {
    this.#records += records;
    this.#bytes += bytes;
  }

  get elapsedMs(): number {
    return performance.now() - this.#startedMs;
  }

  /** Clears the line, so that later output begins on an empty one. */
  end(): void {
    this.#line[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.end();
  }

  #text(): string | null {
    if (this.elapsedMs < showAfterMs) return null;
    const seconds = this.elapsedMs / 1000;
    const rate = `${formatCount(this.#records / seconds)}/s, ${formatBytes(this.#bytes / seconds)}/s`;
    return `${this.#label} ${this.#bar()}${formatCount(this.#records)} ${this.#unit} (${rate})`;
  }

  #bar(): string {
    if (this.#total === undefined || this.#total === 0) return "";
    const width = 24;
    const done = Math.min(1, this.#records / this.#total);
    const filled = Math.round(done * width);
    return `[${"#".repeat(filled)}${"-".repeat(width - filled)}] ${Math.floor(done * 100)} % `;
  }
}
