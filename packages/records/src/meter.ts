import { limits } from "@ottla/protocol";
import type { InputFormat, InputGuard } from "./input.ts";
import { Pacer } from "./pacer.ts";

/** The memory of a CSV cell, which the parser builds for as little as one byte. */
const CELL_BYTES = 200;
/** The CSV parser builds all cells of the text that it is given at once. */
const CSV_PIECE_BYTES = 4096;

/** Follows the parsing of one source: reports its cost to the guard, and says when to pause. */
export class Meter extends Pacer {
  readonly #guard: InputGuard | undefined;
  readonly #countsCells: boolean;
  /** The length of the text since the last entry. */
  #heldBytes = 0;

  constructor({ guard, format }: InputFormat) {
    super();
    this.#guard = guard;
    this.#countsCells = guard !== undefined && format === "csv";
  }

  async *measure(text: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    let totalBytes = 0;
    for await (const chunk of text) {
      const pieceBytes = this.#countsCells ? CSV_PIECE_BYTES : chunk.length;
      for (let at = 0; at < chunk.length; at += pieceBytes) {
        const piece = chunk.subarray(at, at + pieceBytes);
        totalBytes += piece.length;
        this.#heldBytes += piece.length;
        const cells = this.#countsCells ? Math.min(this.#heldBytes, limits.csvColumns) : 0;
        this.#guard?.admit(totalBytes, this.#heldBytes + cells * CELL_BYTES);
        if (this.isDue) await this.pause();
        yield piece;
      }
    }
  }

  /** Called for each entry that the parser has found in the text.
   * @returns whether to pause */
  countEntry(): boolean {
    this.#heldBytes = 0;
    return this.isDue;
  }
}
