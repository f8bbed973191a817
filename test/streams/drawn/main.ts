// npm run suite streams -- [--count N] [--first-seed N] [--local] [--kafka]: compares drawn stream programs with the reference for time.
import { parseArgs } from "node:util";
import { drawCase } from "./draw.ts";
import { WorkerProcess } from "./worker-process.ts";

const MAX_SHOWN = 6;

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "2000" },
    "first-seed": { type: "string", default: "1" },
    // Only with `testProgram`, which is much faster than on simulated machines.
    local: { type: "boolean", default: false },
    // The processes speak Kafka's protocol.
    kafka: { type: "boolean", default: false },
  },
});
const [count, firstSeed] = [Number(values.count), Number(values["first-seed"])];
if (!Number.isInteger(count) || !Number.isInteger(firstSeed) || count < 1 || firstSeed < 0) {
  console.error(`--count must be a whole number from 1, and --first-seed one from 0; they are ${values.count} and ${values["first-seed"]}`);
  process.exit(2);
}
const protocol = values.local ? null : values.kafka ? "kafka" : "grpc";
const modeOption = values.local ? " --local" : values.kafka ? " --kafka" : "";
using worker = await WorkerProcess.start();
let failed = 0;
let workerCpuMs = 0;
for (let seed = firstSeed; seed < firstSeed + count; seed++) {
  const drawn = drawCase(seed);
  const { differences, cpuMs } = await worker.run({ drawn, protocol });
  workerCpuMs += cpuMs;
  if (differences.length > 0) {
    failed++;
    console.log(`seed ${seed}: ${JSON.stringify({ ...drawn, input: drawn.input.length })}`);
    for (const text of differences.slice(0, MAX_SHOWN)) console.log(`  ${text}`);
    console.log(`  replay: npm run suite streams -- --first-seed ${seed} --count 1${modeOption}`);
  }
  if ((seed - firstSeed) % 100 === 99) console.log(`${seed - firstSeed + 1} programs run`);
}
const { user, system } = process.cpuUsage();
console.log(
  `${count - failed} of ${count} programs agree with the reference; ${Math.round((workerCpuMs + (user + system) / 1000) / count)} ms of CPU each`,
);
process.exitCode = failed === 0 ? 0 : 1;
