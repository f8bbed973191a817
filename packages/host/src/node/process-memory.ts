import fs from "node:fs";
import v8 from "node:v8";
import { type ProcessMemory, processMemoryLimit } from "@ottla/runtime";
import { collectGarbage, limitGarbage } from "./garbage.ts";

let lastUsedBytes = 0;

export const processMemory: ProcessMemory = {
  get limitBytes() {
    return processMemoryLimit();
  },
  get heapLimitBytes() {
    return v8.getHeapStatistics().heap_size_limit;
  },
  usedBytes: () => (lastUsedBytes = anonymousBytes() ?? residentBytes() ?? lastUsedBytes),
  collectGarbage: () => collectGarbage("major"),
  limitGarbage,
};

function residentBytes(): number | null {
  try {
    return process.memoryUsage.rss();
  } catch {
    // On Linux, `rss()` reads a file in /proc, which fails while the process is out of file descriptors.
    return null;
  }
}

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
