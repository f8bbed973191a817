import type { TopicPartition } from "@ottla/client";
import { expect, test } from "vitest";
import { waitingBatch } from "../testing/waiting-batch.test.kit.ts";
import { Input } from "../task/input.ts";
import { PausedInputs } from "./paused-inputs.ts";

test("a paused partition is resumed once its records are processed, and when the group revokes it", () => {
  const paused = new Set<number>();
  const consumer = {
    pause: (partitions?: readonly TopicPartition[]) => partitions?.forEach(({ partition }) => paused.add(partition)),
    resume: (partitions?: readonly TopicPartition[]) => partitions?.forEach(({ partition }) => paused.delete(partition)),
  };
  const inputs = new Map([0, 1, 2].map((partition) => [partition, new Input({ topic: "s", partition }, 0, 0)]));
  const [done, gone, busy] = [...inputs.values()];
  const full = new PausedInputs(consumer, { find: ({ partition }) => inputs.get(partition) });
  const records = Array.from({ length: 40_000 }, (_, offset) => ({ offset }));
  for (const input of inputs.values()) {
    input.add({ records: [waitingBatch(records)], highWatermark: records.length });
    expect(input.isFull).toBe(true);
    full.pause(input);
  }
  full.resume();
  expect([...paused]).toEqual([0, 1, 2]);
  while (done?.isEmpty === false) done.shift();
  inputs.delete(gone?.partition ?? -1);
  full.resume();
  expect([...paused]).toEqual([busy?.partition]);
});

test("a partition is paused while 4 MiB of its records wait", () => {
  const input = new Input({ topic: "s", partition: 0 }, 0, 0);
  const records = Array.from({ length: 4 }, (_, offset) => waitingBatch([{ offset }], 1 << 20));
  input.add({ records, highWatermark: records.length });
  expect(input.isFull).toBe(true);
  for (let left = 2; left > 0; left--) input.shift();
  expect(input.hasRoom).toBe(true);
});

test("a partition is resumed after batches of which the reader wants only the last records, or none", () => {
  const input = new Input({ topic: "s", partition: 0 }, 30_000, 0);
  const records = [[], [{ offset: 30_000 }], []].map((wanted) => ({ ...waitingBatch(wanted, 8 << 20), recordCount: 20_000 }));
  input.add({ records, highWatermark: 30_001 });
  expect(input.isFull).toBe(true);
  input.shift();
  expect([input.isEmpty, input.isFull, input.hasRoom, input.position]).toEqual([true, false, true, 30_001]);
});
