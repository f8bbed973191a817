import assert from "node:assert";
import { randomBytes } from "node:crypto";
import { toUuidV4, type Random } from "../random.ts";

const POOL_BYTES = 4096;

/** Random numbers of the operating system. They are fetched 4 KiB at a time, because each call costs a microsecond. */
export function nodeRandom(): Random {
  let pool = Buffer.alloc(0);
  let at = 0;
  const next32 = (): number => {
    if (at === pool.length) {
      pool = randomBytes(POOL_BYTES);
      at = 0;
    }
    at += 4;
    return pool.readUInt32LE(at - 4);
  };
  return {
    below(bound) {
      assert(
        Number.isInteger(bound) && bound >= 1 && bound <= 2 ** 32,
        `Cannot draw a random number below ${bound}: the bound must be an integer from 1 to 2^32`,
      );
      // Numbers of the last, incomplete range of `bound` values are drawn again, because they would make small results more likely.
      const limit = 2 ** 32 - (2 ** 32 % bound);
      let drawn = next32();
      while (drawn >= limit) drawn = next32();
      return drawn % bound;
    },
    bytes: (length) => randomBytes(length),
    uuid: () => toUuidV4(randomBytes(16)),
  };
}
