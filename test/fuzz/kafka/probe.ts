// Preloaded into the node. On SIGUSR2 it collects garbage, and writes how much memory is left to the file $FUZZ_PROBES/PID.
import { renameSync, writeFileSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const file = `${process.env["FUZZ_PROBES"]}/${process.pid}`;

process.on("SIGUSR2", () => {
  setFlagsFromString("--expose-gc");
  // Buffers are freed in the background, and the second collection waits for that.
  runInNewContext("gc(); gc()");
  const { heapUsed, external } = process.memoryUsage();
  writeFileSync(`${file}.new`, JSON.stringify({ liveBytes: heapUsed + external }));
  renameSync(`${file}.new`, file);
});
