// The least processor time that replication can take: for each gigabyte that one node sends to another over gRPC in messages of 1 MiB, and
// that is written to a new file without a sync. With replication factor 3 a gigabyte of records is sent twice and written three times.
// --rounds N  --directory DIR
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { benchOptions } from "./support/options.ts";
import { line, machine, median } from "./support/report.ts";

const GB = 1e9;
const chunk = new Uint8Array(1 << 20).fill(7);
const end = fileURLToPath(new URL("support/transport-end.mjs", import.meta.url));
const { rounds, directory } = await benchOptions();
const figures = { sending: [] as number[], receiving: [] as number[], writing: [] as number[] };
console.log(machine());
for (let round = 0; round < rounds; round += 1) {
  const sender = start("send");
  const { port } = await sender.next();
  const receiver = start("receive", String(port));
  const [sent, received] = await Promise.all([sender.next(), receiver.next()]);
  figures.sending.push(sent.secondsPerGb ?? Number.NaN);
  figures.receiving.push(received.secondsPerGb ?? Number.NaN);
  figures.writing.push(write(join(directory, `written-${round}`)));
}
const { sending, receiving, writing } = figures;
console.log(line("processor time of the sender", sending, "s/GB", 2));
console.log(line("processor time of the receiver", receiving, "s/GB", 2));
console.log(line("processor time of writing a new file", writing, "s/GB", 2));
const floor = 2 * (median(sending) + median(receiving)) + 3 * median(writing);
console.log(`replication factor 3, a million records of 1 KiB: ${(floor * 1.024).toFixed(1)} s before anything else is done`);

/** Starts one end of the connection.
 * @returns `next`: the next line that it prints */
function start(...args: string[]): { next(): Promise<{ port?: number; secondsPerGb?: number }> } {
  const child = spawn(process.execPath, [end, ...args], { stdio: ["ignore", "pipe", "inherit"] });
  const lines = createInterface({ input: child.stdout });
  return { next: async () => JSON.parse(String((await once(lines, "line"))[0])) };
}

function write(path: string): number {
  const file = openSync(path, "w");
  const before = process.cpuUsage();
  for (let at = 0; at < GB; at += chunk.length) writeSync(file, chunk, 0, chunk.length, at);
  const { user, system } = process.cpuUsage(before);
  closeSync(file);
  return (user + system) / 1e6;
}
