import { json } from "@ottla/client";
import { memoryHost } from "@ottla/host";
import { expect, test } from "vitest";
import { waitingBatch } from "../testing/waiting-batch.test.kit.ts";
import { stream } from "../dsl/stream.ts";
import { planOf } from "../program/plan.ts";
import { Input } from "../task/input.ts";
import { BacklogWait } from "./old-records.ts";
import { RunningTask } from "../task/running-task.ts";
import type { Task } from "../task/task.ts";

/** A partition of a topic with a task of its own. */
function partitionOf(topic: string, partition: number, isInternal = false) {
  const input = new Input({ topic, partition }, 0, 0);
  const [stage] = planOf(stream(topic, json()).to("out")).stages;
  const task = { stage, process: () => {}, timeOf: (_, { timestamp }) => timestamp } as Pick<Task, "stage" | "process" | "timeOf"> as Task;
  const running = new RunningTask(task, [{ input, name: topic, isReadFirst: false, isInternal }]);
  let offset = 0;
  return {
    running,
    add(timestamp: number, count = 1): void {
      const records = Array.from({ length: count }, () => ({ offset: offset++, timestamp }));
      input.add({ records: [waitingBatch(records)], highWatermark: offset });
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

/** Partitions whose backlogs end one after the other. `drain` processes what may be processed, and returns how many records that was. */
function backlogIn(count: number) {
  const { clock } = memoryHost();
  const oldMs = clock.wallMs() - 86_400_000;
  const partitions = Array.from({ length: count }, (_, partition) => partitionOf("clicks", partition));
  for (const [at, partition] of partitions.entries()) partition.add(oldMs + at);
  const tasks = partitions.map(({ running }) => running);
  const oldRecords = new BacklogWait(clock);
  const drain = (limit = Infinity): number => {
    for (let processed = 0; ; processed++) {
      oldRecords.update(tasks);
      const next = tasks.reduce((earliest, task) => (task.nextMs < earliest.nextMs ? task : earliest));
      if (processed === limit || tasks.some(({ isBehind }) => isBehind) || next.processRecords(1, Infinity) === 0) return processed;
    }
  };
  return { clock, oldMs, partitions, drain };
}

test("processing of a backlog that gets no new records pauses only once, however many partitions run empty", async () => {
  const { clock, drain } = backlogIn(100);
  expect(drain()).toBe(1);
  await clock.advance(200);
  expect(drain()).toBe(99);
});

test("a partition that runs empty is awaited if another has grown during the last wait", async () => {
  const { clock, oldMs, partitions, drain } = backlogIn(3);
  expect(drain()).toBe(1);
  await clock.advance(100);
  partitions[2]?.add(oldMs + 1_000);
  await clock.advance(100);
  expect(drain()).toBe(1);
  await clock.advance(200);
  expect(drain()).toBe(2);
});

test("when a load goes on after a pause, a partition that has run empty in the pause is awaited", async () => {
  const { clock, oldMs, partitions, drain } = backlogIn(3);
  drain();
  await clock.advance(200);
  expect(drain()).toBe(2);
  partitions[2]?.add(oldMs + 2_000);
  expect(drain()).toBe(0);
  partitions[1]?.add(oldMs + 1_000);
  expect(drain(1)).toBe(1);
  expect(partitions.map(({ running }) => running.recordCount)).toEqual([1, 2, 1]);
});

test("a partition whose buffer was too full to be fetched during a wait gets a wait of its own", async () => {
  const { clock, oldMs, partitions, drain } = backlogIn(3);
  partitions[1]?.add(oldMs + 1, 20_000);
  expect(drain()).toBe(1);
  await clock.advance(200);
  expect(drain()).toBe(20_001);
  await clock.advance(200);
  expect(drain()).toBe(1);
});
