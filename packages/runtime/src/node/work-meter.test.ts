import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { WorkMeter } from "./work-meter.ts";

test("a meter counts the steps of its own task, and nothing once it is stopped", async () => {
  let nowMs = 0;
  const work = async (stepMs: number): Promise<void> => {
    nowMs += stepMs;
    await Promise.resolve();
    nowMs += stepMs;
    await nextTurn().then(() => (nowMs += stepMs));
    nowMs += stepMs;
  };
  const measure = async (task: () => Promise<void>): Promise<() => number> => {
    let totalMs = 0;
    const meter = new WorkMeter({ monotonicMs: () => nowMs }, (ms) => (totalMs += ms));
    await new Promise<void>((resolve) => meter.run(() => resolve(task())));
    meter.stop();
    return () => totalMs;
  };
  let background = Promise.resolve();
  const leavesWork = async (): Promise<void> => void (background = work(100));
  const totals = await Promise.all([measure(() => work(1)), measure(() => work(10)), measure(leavesWork), work(1000)]);
  await background;
  expect(totals.map((total) => total?.())).toEqual([4, 40, 200, undefined]);
});
