import { expect, test } from "vitest";
import { Schedule } from "./schedule.ts";

test("items become due in the order of their times, even if the clock jumps by decades", () => {
  const schedule = new Schedule<string>();
  const farMs = 1e15;
  schedule.add("second", 1_000);
  schedule.add("first", 500);
  schedule.add("last", 2 * farMs);
  expect(schedule.takeDue(400)).toEqual([]);
  expect(schedule.takeDue(farMs)).toEqual(["first", "second"]);
  expect([schedule.size, schedule.takeDue(farMs + 1_000)]).toEqual([1, []]);
  expect(schedule.takeDue(2 * farMs)).toEqual(["last"]);
});

test("a million items that are due at the same time are all returned, without a stack overflow", { tags: "slow" }, () => {
  const schedule = new Schedule<number>();
  for (let item = 0; item < 1_000_000; item++) schedule.add(item, 500);
  expect(schedule.takeDue(500).length).toBe(1_000_000);
});

test("an item that was deleted and added again is due only at its new time", () => {
  const schedule = new Schedule<string>();
  for (const item of ["moved", "deleted", "kept"]) schedule.add(item, 500);
  schedule.delete("moved");
  schedule.add("moved", 1_000);
  schedule.delete("deleted");
  expect([schedule.size, schedule.takeDue(500), schedule.takeDue(1_000), schedule.size]).toEqual([2, ["kept"], ["moved"], 0]);
});
