// Preloaded into each measured process. On SIGUSR2 it writes its measures to the file $SOAK_PROBES/PID.
import { readdirSync, renameSync, writeFileSync } from "node:fs";
import { getHeapCodeStatistics, setFlagsFromString } from "node:v8";
import { countLiveObjects } from "./live-objects.ts";

const file = `${process.env["SOAK_PROBES"]}/${process.pid}`;

// Under a light load, functions become hot one by one for hours, and what V8 then allocates for each would look like a leak.
for (const flag of ["--no-opt", "--no-maglev", "--no-lazy-feedback-allocation"]) setFlagsFromString(flag);

process.on("SIGUSR2", () => {
  const live = countLiveObjects();
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage();
  const code = getHeapCodeStatistics();
  const measures = {
    "heap bytes": heapUsed - code.code_and_metadata_size - code.bytecode_and_metadata_size,
    "buffer bytes": arrayBuffers,
    "RSS bytes": rss,
    "open files": readdirSync("/dev/fd").length,
    handles: process.getActiveResourcesInfo().length,
    ...live,
  };
  writeFileSync(`${file}.new`, JSON.stringify(measures));
  renameSync(`${file}.new`, file);
});
