import { expect, test } from "vitest";
import { WriteRace } from "./write-race.ts";

/** Runs one write after the other, with checks every 10 ms.
 * @returns the number of the write during which the leader would hand over, from 1; null if it stays */
function handsOverAt(writes: readonly (readonly [ownMs: number, othersMs: number])[]): number | null {
  const race = new WriteRace();
  let nowMs = 0;
  for (const [before, [ownMs, othersMs]] of writes.entries()) {
    race.onWrite(before + 1, nowMs);
    for (let ms = 0; ms <= Math.max(ownMs, othersMs); ms += 10, nowMs += 10)
      if (race.check({ own: before + Number(ms >= ownMs), others: before + Number(ms >= othersMs) }, nowMs) !== null) return before + 1;
  }
  return null;
}

test.each([
  ["one write takes over a second", [1100], 10, 1],
  ["every write takes half a second", [500, 500, 500], 10, 2],
  ["single writes take half a second", [500, 10, 500, 10, 500], 10, null],
  ["every write takes 200 ms", [200, 200, 200, 200, 200, 200, 200], 10, null],
  ["the other disks are slow too", [1500, 1500, 1500], 800, null],
])("if %s, a leader with writes of %j ms beside others of %i ms hands over at write %s", (_, ownMs, othersMs, expected) => {
  expect(handsOverAt(ownMs.map((ms) => [ms, othersMs]))).toBe(expected);
});
