import type { ProduceError } from "@ottla/client";
import type { InputRecord } from "./input.ts";
import { LineRanges } from "./line-ranges.ts";
import { commandLineWording, type Wording } from "./advice.ts";

/**
 * Tracks which input lines were not stored, so that an error message can tell the user how to resume. A line that was sent and has not
 * failed counts as stored.
 */
export class UnsentLines {
  readonly #wanted: LineRanges;
  readonly #failed: number[] = [];
  readonly #unknown: number[] = [];
  #lastSent = 0;
  #countsItems = false;

  /** @param wanted the lines that are to be sent */
  constructor(wanted: LineRanges) {
    this.#wanted = wanted;
  }

  sent({ line, sharesLine }: Pick<InputRecord, "line" | "sharesLine">): void {
    this.#lastSent = line;
    this.#countsItems ||= sharesLine;
  }

  failed(line: number, outcome: ProduceError["outcome"]): void {
    (outcome === "unknown" ? this.#unknown : this.#failed).push(line);
  }

  /** Tells the user how to resume without losing or duplicating a line. Accurate only once no record is in flight.
   * The caller appends the text to an error message that names a place in the input, such as a line. The text refers to that place. */
  resumeAdvice(wording: Wording = commandLineWording): string {
    return `${this.#countsItems ? "Each item of the list counts as a line. " : ""}${this.#adviceInLines(wording)}`;
  }

  #adviceInLines(wording: Wording): string {
    const lines = (ranges: LineRanges): string => wording.option("lines", ranges.toString());
    const unread = this.#wanted.from(this.#lastSent + 1);
    if (this.#failed.length + this.#unknown.length === 0)
      return `Everything before it is stored; to resume from there, repeat the ${wording.invocation} with ${lines(unread)}`;
    const failed = LineRanges.of(this.#failed);
    const unknown = LineRanges.of(this.#unknown);
    const sentences = unread.isEmpty
      ? []
      : [`To resume after line ${this.#lastSent}, repeat the ${wording.invocation} with ${lines(unread)}.`];
    if (this.#failed.length > 0)
      sentences.push(`Earlier lines that were not stored: ${failed.toString()}; use ${lines(unread.with(failed))} to retry them too.`);
    if (this.#unknown.length > 0)
      sentences.push(`It is unknown whether line ${unknown.toString()} is stored; sending it again may duplicate it.`);
    return sentences.join(" ");
  }
}
