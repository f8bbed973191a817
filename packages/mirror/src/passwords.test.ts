import { expect, test } from "vitest";
import { comparePasswords } from "./passwords.ts";

const HOUR_MS = 3_600_000;
const seen = { source: "s1", target: "t1" };

test("a password that was set again in the target counts as the source's next one for a day", () => {
  const changed = comparePasswords(seen, { source: "s1", target: "t2" }, 0);
  if (changed === "outdated") throw new Error("a change in the target alone outdates nothing");
  const next = { source: "s2", target: "t2" };
  expect([23, 25].map((hours) => comparePasswords(changed, next, hours * HOUR_MS))).toEqual([next, "outdated"]);
});

test("a source that does not tell the ids of its passwords outdates none", () => {
  expect(comparePasswords(seen, { source: "", target: "t1" }, 0)).toEqual(seen);
  expect(comparePasswords({ source: "", target: "t1" }, seen, 0)).toEqual(seen);
});
