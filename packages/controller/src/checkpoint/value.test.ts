import * as fc from "fast-check";
import { expect, test } from "vitest";
import { unwrapValue, wrapValue } from "./value.ts";

const key = fc.uint8Array({ minLength: 1, maxLength: 20 });
const content = fc.uint8Array({ maxLength: 60 });

test("a sealed value opens under its key", async () => {
  await fc.assert(
    fc.property(key, content, (k, c) => {
      expect([...unwrapValue(k, wrapValue(k, c))]).toEqual([...c]);
    }),
  );
});

test("a value with any flipped bit, cut anywhere, or of another key does not open", async () => {
  await fc.assert(
    fc.property(key, content, fc.nat(), (k, c, at) => {
      const sealed = wrapValue(k, c);
      const flipped = sealed.slice();
      const bit = at % (8 * sealed.length);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      expect(() => unwrapValue(k, flipped)).toThrow("is damaged");
      expect(() => unwrapValue(k, sealed.subarray(0, at % sealed.length))).toThrow("is damaged");
      const other = k.slice();
      other[0] = (other[0] ?? 0) ^ 1;
      expect(() => unwrapValue(other, sealed)).toThrow("it belongs to another key");
    }),
  );
});
