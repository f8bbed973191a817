// A producer's latency at 2 000 records a second, during a scrub and after it, in turns. The scrub runs at its usual rate, which is that of
// every disk with less than 1.8 TB of records.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";
import { throughput } from "./support/run-ottla.ts";

const RATE = 2_000;
/** A scrub begins this long after the start of a node. */
const START_DELAY_S = 20;
const MEASURED_S = 10;
const { rounds, directory } = await benchOptions();
const dataDir = join(directory, "ottla");
const during: number[] = [];
const without: number[] = [];
console.log(machine());
for (let round = 0; round < rounds; round += 1) {
  // Without this file a pass is due.
  await rm(join(dataDir, "log", "scrub.position"), { force: true });
  await using node = await NodeProcess.start({ dataDir, settings: { "grpc.listeners": "127.0.0.1:0" } });
  const scrubBegins = sleep(START_DELAY_S * 1000);
  if (round === 0) await throughput(node.bootstrap, ["produce", "--topic", "old", "--records", "70000", "--size", "1000"]);
  await producerP99(node, 4);
  await scrubBegins;
  during.push(await producerP99(node, MEASURED_S));
  if (await hasScrubbed(node)) throw new Error("The scrub ended before the measurement did");
  while (!(await hasScrubbed(node))) await sleep(1000);
  without.push(await producerP99(node, MEASURED_S));
}
console.log(line("p99 during a scrub", during, "ms", 1));
console.log(line("p99 without", without, "ms", 1));
console.log(ratio("during a scrub, to without", during, without));

async function producerP99({ bootstrap }: NodeProcess, seconds: number): Promise<number> {
  const load = ["--rate", String(RATE), "--warmup", String(RATE), "--records", String(RATE * seconds), "--size", "100", "--linger", "0"];
  const { latencyMs } = await throughput(bootstrap, ["produce", "--topic", "new", ...load]);
  return latencyMs?.p99 ?? Number.NaN;
}

async function hasScrubbed({ http }: NodeProcess): Promise<boolean> {
  const metrics = await (await fetch(`http://${http}/metrics`)).text();
  return /^ottla_broker_last_scrub_timestamp_seconds\S* [1-9]/m.test(metrics);
}
