import { expect, test } from "vitest";
import { MemoryRecord } from "./memory.ts";

const MiB = 2 ** 20;

function recorded(bytesAt: (done: number) => number): MemoryRecord {
  const memory = new MemoryRecord();
  for (let done = 1000; done <= 100_000; done += 1000) memory.add(0, bytesAt(done));
  return memory;
}

test("memory that rises to a plateau does not count as growth, but memory that keeps rising does", () => {
  const level = recorded((done) => Math.min(100 + done / 200, 200) * MiB);
  expect(level.grows).toBe(false);
  expect(level.tenths().map((bytes) => Math.round(bytes / MiB))).toEqual([105, 155, 200, 200, 200, 200, 200, 200, 200, 200]);
  expect(recorded((done) => (100 + done / 1000) * MiB).grows).toBe(true);
});

test("a single memory spike near the end does not count as growth", () => {
  expect(recorded((done) => (done === 95_000 ? 200 : 100) * MiB).grows).toBe(false);
});
