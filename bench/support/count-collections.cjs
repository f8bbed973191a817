// Preloaded into a node: appends a byte to the file in COLLECTIONS_FILE for each full garbage collection of the main thread.
const { appendFileSync } = require("node:fs");
const { constants, PerformanceObserver } = require("node:perf_hooks");
const { isMainThread } = require("node:worker_threads");

if (isMainThread)
  new PerformanceObserver((list) => {
    for (const { detail } of list.getEntries())
      if (detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) appendFileSync(process.env.COLLECTIONS_FILE, ".");
  }).observe({ entryTypes: ["gc"] });
