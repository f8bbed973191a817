import { expect, test } from "vitest";
import { comparePasswords } from "./passwords.ts";

const HOUR_MS = 3_600_000;
const seen = { source: "s1", target: "t1" };

test("after a password is changed in the target, a change in the source within a day does not make it outdated", () => {
  const changed = comparePasswords(seen, { source: "s1", target: "t2" }, 0);
  if (changed === "outdated") throw new Error("a change in the target alone outdates nothing");
  const next = { source: "s2", target: "t2" };
  expect([23, 25].map((hours) => comparePasswords(changed, next, hours * HOUR_MS))).toEqual([next, "outdated"]);
});

test("if the source reports no password ids, no password in the target counts as outdated", () => {
  expect(comparePasswords(seen, { source: "", target: "t1" }, 0)).toEqual(seen);
  expect(comparePasswords({ source: "", target: "t1" }, seen, 0)).toEqual(seen);
});
