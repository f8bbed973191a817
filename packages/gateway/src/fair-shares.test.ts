import { expect, test } from "vitest";
import { FairShares } from "./fair-shares.ts";

function takeAll(shares: FairShares, owner: string): number {
  while (shares.hasRoom(owner, 1)) shares.add(owner, 1);
  return shares.of(owner);
}

test("users who want ever more end up with equal shares, and leave room for one more user", () => {
  const shares = new FairShares(200);
  const busy = ["a", "b", "c", "d"];
  expect(busy.map((owner) => takeAll(shares, owner))).toEqual([200, 33, 5, 1]);
  // Requests end, and each user at once sends as many new ones as it can.
  for (let round = 0; round < 200; round++)
    for (const owner of busy) {
      shares.add(owner, -1);
      takeAll(shares, owner);
    }
  const taken = busy.map((owner) => shares.of(owner));
  expect(Math.max(...taken) - Math.min(...taken)).toBeLessThanOrEqual(5);
  expect(takeAll(shares, "calm")).toBeGreaterThanOrEqual(8);
});

test("any number of users get at most a fifth more than the limit together, and are forgotten when they have nothing", () => {
  const shares = new FairShares(200);
  const held: Disposable[] = [];
  while (shares.hasRoom(`user-${held.length}`, 1)) held.push(shares.hold(`user-${held.length}`, 1));
  expect(held).toHaveLength(239);
  for (const each of held) each[Symbol.dispose]();
  expect(shares.owners).toBe(0);
});
