// What it costs a broker to check compressed batches on produce, for each codec: processor time of all threads for each MiB of records, and
// how much of it keeps the event loop busy. The records are JSON of about 250 bytes. Checking the same records without compression is the
// baseline.
import { MAX_DECOMPRESSED_BYTES } from "@ottla/protocol";
import { performance } from "node:perf_hooks";
import { BatchChecker } from "../packages/broker/src/operations/records/batch-checker.ts";
import { nodeHost } from "../packages/host/src/index.ts";
import { compressBatch, encodeBatchSync, readBatchHeader, validateBatch } from "../packages/protocol/src/index.ts";
import { seeded } from "../test/support/seeded.ts";
import { benchOptions } from "./support/options.ts";
import { machine, median } from "./support/report.ts";

const MIB = 1 << 20;
const bytesPerRound = 128 * MIB;
const batchesPerTurn = 8;

const { rounds } = await benchOptions();
const { clock, codecs } = nodeHost();
const checker = new BatchChecker(clock, codecs, MAX_DECOMPRESSED_BYTES);
const below = seeded(1);

function order(): string {
  const items = Array.from({ length: 3 }, () => ({ sku: `sku-${below(5000)}`, quantity: 1 + below(5), cents: below(20_000) }));
  return JSON.stringify({ id: below(2 ** 30), customer: `customer-${below(100_000)}`, status: "created", currency: "EUR", items });
}

async function check(batch: Uint8Array): Promise<void> {
  const header = readBatchHeader(batch);
  if (header.codec === "none") validateBatch(batch, { maxBytes: Infinity });
  else if (checker.tryCheckInline(batch, header) === null) {
    validateBatch(batch, { maxBytes: Infinity });
    await checker.check(batch, header);
  }
}

/** @returns milliseconds for each MiB of records */
async function measure(batch: Uint8Array, recordBytes: number): Promise<{ cpuMs: number; loopMs: number }> {
  const [cpu, loop] = [process.cpuUsage(), performance.eventLoopUtilization()];
  for (let count = 1; count * recordBytes <= bytesPerRound; count++) {
    await check(batch);
    if (count % batchesPerTurn === 0) await new Promise<void>((resolve) => clock.soon(resolve));
  }
  const { user, system } = process.cpuUsage(cpu);
  const mebibytes = bytesPerRound / MIB;
  return { cpuMs: (user + system) / 1000 / mebibytes, loopMs: performance.eventLoopUtilization(loop).active / mebibytes };
}

console.log(machine());
console.log("| codec | batch | ratio | processor time, ms/MiB | on the event loop, ms/MiB |\n|---|---|---|---|---|");
for (const codec of ["none", "gzip", "snappy", "lz4", "zstd"] as const)
  for (const count of [64, 4000]) {
    const plain = encodeBatchSync(Array.from({ length: count }, (_, at) => ({ key: `key-${at}`, value: order(), timestamp: at })));
    const batch = await compressBatch(plain, codec, codecs);
    const results: { cpuMs: number; loopMs: number }[] = [];
    for (let round = 0; round < rounds; round++) results.push(await measure(batch, plain.length));
    const [cpuMs, loopMs] = [median(results.map((each) => each.cpuMs)), median(results.map((each) => each.loopMs))];
    const ratio = (plain.length / batch.length).toFixed(1);
    console.log(`| ${codec} | ${Math.round(plain.length / 1024)} KiB | ${ratio} | ${cpuMs.toFixed(2)} | ${loopMs.toFixed(2)} |`);
  }
