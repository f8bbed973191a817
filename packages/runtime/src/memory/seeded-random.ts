import assert from "node:assert";
import { toUuidV4, type Random } from "../random.ts";

/**
 * A random number generator with a seed: the same seed gives the same numbers. The algorithm is sfc32 by Chris Doty-Humphrey (PractRand).
 */
export class SeededRandom implements Random {
  #a = 0;
  #b = 0;
  #c = 0;
  #counter = 1;

  constructor(seed: number) {
    this.#a = seed >>> 0;
    this.#b = Math.floor(seed / 2 ** 32) >>> 0;
    for (let round = 0; round < 15; round += 1) this.#next();
  }

  below(bound: number): number {
    if (!Number.isInteger(bound) || bound < 1 || bound > 2 ** 32)
      assert.fail(`Cannot draw a random number below ${bound}: the bound must be an integer from 1 to 2^32`);
    // Numbers of the last, incomplete range of `bound` values are drawn again, because they would make small results more likely.
    const limit = 2 ** 32 - (2 ** 32 % bound);
    let drawn = this.#next();
    while (drawn >= limit) drawn = this.#next();
    return drawn % bound;
  }

  bytes(length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; at += 1) bytes[at] = this.#next() & 0xff;
    return bytes;
  }

  uuid(): Uint8Array {
    return toUuidV4(this.bytes(16));
  }

  /** Creates an independent generator, so that the numbers drawn by one consumer do not change those of another. */
  fork(): SeededRandom {
    // A seed of 53 bits, the most that a safe integer holds: 32 from one number and 21 from the next.
    return new SeededRandom(this.#next() * 2 ** 21 + (this.#next() >>> 11));
  }

  #next(): number {
    const drawn = (this.#a + this.#b + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + drawn) | 0;
    return drawn >>> 0;
  }
}
