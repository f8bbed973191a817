import * as fc from "fast-check";
import { expect, test } from "vitest";
import { KeyHasher } from "./key-hasher.ts";
import { KEYS_AT_ONCE, OffsetMap } from "./offset-map.ts";

const secret = new Uint8Array([1, 2, 3, 4, 5, 6, 7, 8]);

/** Notes an offset for a key.
 * @returns the one that it had; null if there was no room */
function put(map: OffsetMap, key: Uint8Array, offset: number): number | null {
  let former = -1;
  map.queueKey(viewOf(key), 0, key.length, offset);
  return map.storeQueuedKeys((each) => (former = each)) ? former : null;
}

function get(map: OffsetMap, key: Uint8Array): number {
  return map.get(viewOf(key), 0, key.length);
}

function viewOf(key: Uint8Array): DataView {
  return new DataView(key.buffer, key.byteOffset, key.length);
}

test("the map holds the last offset of each key, like a plain map, however many keys are noted together", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 9 }), { maxLength: 200 }),
      fc.integer({ min: 1, max: KEYS_AT_ONCE }),
      (keys, atOnce) => {
        // It gets the memory of the one before, with the same keys in it.
        using map = new OffsetMap(1 << 20, keys.length, secret);
        const twin = new Map<string, number>();
        const superseded: number[] = [];
        const expected: number[] = [];
        for (const [offset, key] of keys.entries()) {
          map.queueKey(viewOf(key), 0, key.length, offset);
          const former = twin.get(key.join());
          if (former !== undefined) expected.push(former);
          twin.set(key.join(), offset);
          if ((offset + 1) % atOnce === 0) expect(map.storeQueuedKeys((each) => superseded.push(each))).toBe(true);
        }
        map.storeQueuedKeys((each) => superseded.push(each));
        expect(superseded).toEqual(expected);
        expect(map.size).toBe(twin.size);
        for (const key of keys) expect(get(map, key)).toBe(twin.get(key.join()));
        expect(get(map, new Uint8Array(10))).toBe(-1);
      },
    ),
  );
});

test("the map refuses a key for which it has no room, and still takes new offsets of those it has", () => {
  const map = new OffsetMap(24 * 100, Infinity, secret);
  const key = (n: number): Uint8Array => new Uint8Array([n >> 8, n & 255]);
  let count = 0;
  while (put(map, key(count), count) !== null) count++;
  expect(count).toBe(80);
  expect(put(map, key(0), 2 ** 40)).toBe(0);
  expect(get(map, key(0))).toBe(2 ** 40);
  expect(get(map, key(count))).toBe(-1);
});

test("all four words of the hash depend on each byte of the key, on its length and on the secret", () => {
  const words = (key: number[], own = secret): number[] => {
    const hashes = new Int32Array(5);
    new KeyHasher(own).hash(viewOf(new Uint8Array([9, ...key, 9])), 1, key.length, hashes, 1);
    return [...hashes.subarray(1)];
  };
  const key = Array.from({ length: 11 }, (_, at) => at);
  const others = [
    ...key.map((_, at) => key.map((byte, index) => (index === at ? byte ^ 1 : byte))),
    [...key, 0],
    key.slice(0, -1),
    [],
    [0],
    [0, 0, 0, 0],
  ].map((other) => words(other));
  others.push(words(key, secret.toReversed()));
  const all = [words(key), ...others];
  for (let word = 0; word < 4; word++) expect(new Set(all.map((hash) => hash[word])).size).toBe(all.length);
});
