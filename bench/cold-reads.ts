// A producer's latency at 2 000 records a second, alone and beside a consumer that reads old records which are not in the page cache.
// Also beside `cat` reading the same files, which shows what the disk alone costs. Needs GNU dd.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";
import { capture, throughput } from "./support/run-ottla.ts";

const RATE = 2_000;
const OLD_RECORDS = String(500_000);
const { rounds, directory } = await benchOptions();
const dataDir = join(directory, "ottla");
const alone: number[] = [];
const beside: number[] = [];
const besideCat: number[] = [];
const read: number[] = [];
console.log(machine());
await using node = await NodeProcess.start({ dataDir, settings: { "grpc.listeners": "127.0.0.1:0" } });
await throughput(node.bootstrap, ["produce", "--topic", "old", "--records", OLD_RECORDS]);
for (let round = 0; round < rounds; round += 1) {
  alone.push(await producerP99());
  const consume = ["consume", "--topic", "old", "--records", OLD_RECORDS];
  beside.push(await p99Beside(async () => read.push((await throughput(node.bootstrap, consume)).recordsPerSecond)));
  besideCat.push(await p99Beside(() => capture("sh", ["-c", 'cat "$0"/log/*/*.log >/dev/null', dataDir])));
}
console.log(line("p99 of the producer alone", alone, "ms", 1));
console.log(line("p99 beside the consumer", beside, "ms", 1));
console.log(line("p99 beside cat", besideCat, "ms", 1));
console.log(line("the consumer", read, "records/s"));

async function p99Beside(readAll: () => Promise<unknown>): Promise<number> {
  let isProducing = true;
  const keepReading = async (): Promise<void> => {
    while (isProducing) {
      dropPageCache();
      await readAll();
    }
  };
  const [, p99] = await Promise.all([keepReading(), producerP99().finally(() => (isProducing = false))]);
  return p99;
}

async function producerP99(): Promise<number> {
  const load = ["--rate", String(RATE), "--warmup", String(RATE), "--records", String(RATE * 3), "--linger", "0"];
  const { latencyMs } = await throughput(node.bootstrap, ["produce", "--topic", "new", ...load]);
  return latencyMs?.p99 ?? Number.NaN;
}

function dropPageCache(): void {
  execFileSync("find", [dataDir, "-name", "*.log", "-exec", "dd", "if={}", "iflag=nocache", "count=0", "status=none", ";"]);
}
