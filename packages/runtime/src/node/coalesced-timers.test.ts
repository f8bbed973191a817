import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CoalescedTimers } from "./coalesced-timers.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function start() {
  const timers = new CoalescedTimers();
  const ran: string[] = [];
  return {
    ran,
    add: (name: string, fromMs: number, untilMs: number) => timers.add(Date.now(), fromMs, untilMs, () => ran.push(name)),
    /** Lets time pass; then the process is awake for another reason. */
    runDueAfter(ms: number) {
      vi.advanceTimersByTime(ms);
      timers.runDue(Date.now());
      vi.advanceTimersByTime(0);
    },
  };
}

test("a timer runs once, when the process is awake after its earliest time", () => {
  const { ran, add, runDueAfter } = start();
  add("tick", 150, 250);
  add("beat", 400, 500);
  runDueAfter(100);
  expect(ran).toEqual([]);
  runDueAfter(100);
  expect(ran).toEqual(["tick"]);
  runDueAfter(250);
  expect(ran).toEqual(["tick", "beat"]);
  vi.advanceTimersByTime(1000);
  expect(ran).toEqual(["tick", "beat"]);
});

test("a timer wakes an idle process at its latest time, and other timers that may run already run with it", () => {
  const { ran, add } = start();
  add("beat", 400, 500);
  add("look", 450, 1000);
  vi.advanceTimersByTime(499);
  expect(ran).toEqual([]);
  vi.advanceTimersByTime(2);
  expect(ran).toEqual(["beat", "look"]);
});

test("a cancelled timer does not run", () => {
  const { ran, add, runDueAfter } = start();
  add("tick", 150, 250).cancel();
  runDueAfter(200);
  vi.advanceTimersByTime(1000);
  expect(ran).toEqual([]);
});
