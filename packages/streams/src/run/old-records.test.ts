import { memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { waitingBatch } from "../testing/waiting-batch.test.kit.ts";
import { Input } from "../task/input.ts";
import { BacklogWait } from "./old-records.ts";
import { RunningTask } from "../task/running-task.ts";
import type { Task } from "../task/task.ts";

/** A partition of a topic with a task of its own. */
function partitionOf(topic: string, partition: number, isInternal = false) {
  const input = new Input({ topic, partition }, 0, 0);
  const task = { process: () => {}, timeOf: (_, { timestamp }) => timestamp } as Pick<Task, "process" | "timeOf"> as Task;
  const running = new RunningTask(task, [{ input, name: topic, isReadFirst: false, isInternal }]);
  let offset = 0;
  return {
    running,
    add(timestamp: number): void {
      input.add({ records: [waitingBatch([{ offset, timestamp }])], highWatermark: ++offset });
    },
    work: () => running.processRecords(1, Infinity),
  };
}

test("while processing a backlog, tasks wait briefly for an input without records, and not again until it has had some", async () => {
  const { clock } = memoryHost();
  const [one, other, own] = [partitionOf("clicks", 0), partitionOf("clicks", 1), partitionOf("by-page", 0, true)];
  const tasks = [one.running, other.running, own.running];
  const oldRecords = new BacklogWait(clock);
  const awaited = (): boolean[] => {
    oldRecords.update(tasks);
    return tasks.map(({ isBehind }) => isBehind);
  };
  one.add(clock.wallMs());
  expect(awaited()).toEqual([false, false, false]);
  one.work();

  for (const day of [3, 2]) one.add(clock.wallMs() - day * 86_400_000);
  expect(awaited()).toEqual([false, true, false]);
  await clock.advance(200);
  expect(awaited()).toEqual([false, false, false]);
  one.work();
  expect(awaited()).toEqual([false, false, false]);

  other.add(clock.wallMs() - 3 * 86_400_000);
  expect(awaited()).toEqual([false, false, false]);
  other.work();
  expect(tasks.map(({ isBehind }) => isBehind)).toEqual([false, true, false]);
});
