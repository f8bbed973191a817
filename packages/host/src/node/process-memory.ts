import fs from "node:fs";
import v8 from "node:v8";
import { type ProcessMemory, processMemoryLimit } from "@ottla/runtime";
import { collectGarbage, limitGarbage } from "./garbage.ts";

export const processMemory: ProcessMemory = {
  get limitBytes() {
    return processMemoryLimit();
  },
  get heapLimitBytes() {
    return v8.getHeapStatistics().heap_size_limit;
  },
  usedBytes: () => anonymousBytes() ?? process.memoryUsage.rss(),
  collectGarbage: () => collectGarbage("major"),
  limitGarbage,
};

/** Leaves out the pages of files, such as Node.js itself, which Linux drops before it kills a process. */
function anonymousBytes(): number | null {
  if (process.platform !== "linux") return null;
  try {
    const kib = /^RssAnon:\s*(\d+)/m.exec(fs.readFileSync("/proc/self/status", "latin1"))?.[1];
    return kib === undefined ? null : 1024 * Number(kib);
  } catch {
    return null; // the permission model of Node.js may forbid the read, and a process may be out of file descriptors
  }
}
