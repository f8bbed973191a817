// Throughput of our client with one node: 1 KiB records, six partitions, acks=all, default settings.
import { join } from "node:path";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";
import { throughput } from "./support/run-ottla.ts";

const { rounds, directory } = await benchOptions();
const load = ["--topic", "bench", "--records", "600000"];
const produced: number[] = [];
const consumed: number[] = [];

console.log(machine());
for (let round = 0; round < rounds; round += 1) {
  const node = await NodeProcess.start({ dataDir: join(directory, `ottla-${round}`), settings: { "grpc.listeners": "127.0.0.1:0" } });
  produced.push((await throughput(node.bootstrap, ["produce", ...load, "--size", "1024"])).recordsPerSecond);
  consumed.push((await throughput(node.bootstrap, ["consume", ...load])).recordsPerSecond);
  await node.stop();
}
console.log(line("produced", produced, "records/s"));
console.log(line("consumed", consumed, "records/s"));
