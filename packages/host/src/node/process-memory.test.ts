import fs from "node:fs";
import { afterEach, expect, test, vi } from "vitest";
import { processMemory } from "./process-memory.ts";

afterEach(() => void vi.restoreAllMocks());

test("a process that is out of file descriptors reports its last measured memory instead of throwing", () => {
  const measuredBytes = processMemory.usedBytes();
  const fail = (): never => {
    throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
  };
  vi.spyOn(fs, "readFileSync").mockImplementation(fail);
  vi.spyOn(process.memoryUsage, "rss").mockImplementation(fail);
  expect(processMemory.usedBytes()).toBe(measuredBytes);
});
