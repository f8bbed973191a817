import { expect, test } from "vitest";
import type { RunningTask } from "../task/running-task.ts";
import { HeadStartLimiter } from "./head-start.ts";

const taskWith = (recordCount: number): RunningTask => ({ recordCount }) as RunningTask;

test("tasks that are too many records ahead pause until the slowest one has reached their time", () => {
  const start = new HeadStartLimiter(10_000);
  const [fast, slow] = [taskWith(0), taskWith(0)];
  const look = (fastMs: number, slowMs: number, slowestMs: number): boolean[] => {
    const ahead = start.update(
      new Map([
        [fast, fastMs],
        [slow, slowMs],
      ]),
      slowestMs,
    );
    return [ahead.has(fast), ahead.has(slow)];
  };
  look(0, 0, 0);
  fast.recordCount = 10_000;
  expect(look(60_000, 0, 0)).toEqual([false, false]);
  fast.recordCount = 10_001;
  expect(look(60_001, 0, 0)).toEqual([true, false]);
  expect(look(60_001, 30_000, 30_000)).toEqual([true, false]);
  expect(look(60_001, 60_001, 60_001)).toEqual([false, false]);
});

test("no task pauses while the others are idle", () => {
  const start = new HeadStartLimiter(10);
  const task = taskWith(0);
  for (const slowestMs of [0, Infinity]) {
    task.recordCount += 100_000;
    const ahead = start.update(new Map([[task, 1_000]]), slowestMs);
    expect(ahead.has(task)).toBe(slowestMs === 0);
  }
});
