// Compaction of a log on one core: records of 1 KiB and of 100 bytes, each key written ten times; appends to another log meanwhile, against
// appends alone; and the memory for ten million keys.
import { join } from "node:path";
import { type Host, nodeHost, silentLogger } from "../packages/host/src/index.ts";
import { type CompactionOptions, type Log, LogDirectory, Pace } from "../packages/log/src/index.ts";
import { encodeBatchSync } from "../packages/protocol/src/index.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";
import { Turns } from "./support/turns.ts";

const MIB = 1 << 20;
const batchBytes = 16 << 10;
const aheadOffsets = 100_000;
/** How long appends are measured. */
const measuredMs = 5_000;

const { rounds, directory } = await benchOptions();
const host: Host = nodeHost();
const { disk, clock, random, codecs } = host;

console.log(machine());
for (const [recordBytes, records, keys] of [
  [1024, 1_000_000, 100_000],
  [100, 5_000_000, 500_000],
] as const) {
  const rates: number[] = [];
  const ofProcessor: number[] = [];
  for (let round = 0; round < rounds; round++)
    await withLog(async (log) => {
      await fill(log, recordBytes, records, keys);
      const bytes = log.sizeBytes;
      const startedMs = performance.now();
      const before = process.cpuUsage();
      await log.compact(optionsFor(log, 128 * MIB));
      const { user, system } = process.cpuUsage(before);
      rates.push(bytes / 1000 / (performance.now() - startedMs));
      ofProcessor.push(bytes / (user + system));
    });
  console.log(line(`compaction of ${records} records of ${recordBytes} bytes, ${keys} keys (target 100)`, rates, "MB/s"));
  console.log(line("the same for each second of processor time", ofProcessor, "MB"));
}

const alone: number[] = [];
const beside: number[] = [];
const turnsAlone: number[] = [];
const turnsBeside: number[] = [];
for (let round = 0; round < rounds; round++)
  await withLog(async (log, other) => {
    await fill(log, 1024, 2_000_000, 100_000);
    alone.push(await appendRate(other, turnsAlone));
    const options = optionsFor(log, 128 * MIB);
    const compacted = log.compact(options).catch(() => null);
    beside.push(await appendRate(other, turnsBeside));
    options.pace.stop();
    await compacted;
  });
console.log(line("appends of 16 KiB to another log, alone", alone, "MB/s"));
console.log(line("the same beside a compaction", beside, "MB/s"));
console.log(
  line(
    "the share that is left (target 0.8)",
    beside.map((rate, at) => rate / (alone[at] ?? Number.NaN)),
    "",
    2,
  ),
);
console.log(line("longest turn of the event loop, alone", turnsAlone, "ms of processor time", 1));
console.log(line("longest turn beside a compaction (target 5)", turnsBeside, "ms of processor time", 1));

await withLog(async (log) => {
  await fill(log, 40, 10_000_000, 10_000_000);
  const before = process.memoryUsage().rss;
  let most = 0;
  const timer = setInterval(() => (most = Math.max(most, process.memoryUsage.rss())), 50);
  const turns = new Turns(clock);
  await log.compact(optionsFor(log, 384 * MIB));
  const longestMs = turns.stop();
  clearInterval(timer);
  console.log(`10 million keys: ${Math.round((most - before) / MIB)} MiB more memory, ${Math.round(most / MIB)} MiB in all (target 400)`);
  console.log(`longest turn of the event loop meanwhile (target 5): ${longestMs.toFixed(1)} ms of processor time`);
});

async function withLog(job: (log: Log, other: Log) => Promise<void>): Promise<void> {
  const path = join(directory, random.uuid().join(""));
  await using logs = await LogDirectory.open({
    disk,
    clock,
    random,
    directory: path,
    cacheBytes: 12 * MIB,
    maxOpenFiles: 64,
    minFreeBytes: -1,
    logger: silentLogger,
    onFatal: (error) => {
      throw error;
    },
  });
  const settings = {
    segmentMs: 7 * 86_400_000,
    indexIntervalBytes: 4096,
    retentionMs: -1,
    retentionBytes: -1,
    flush: { kind: "os" } as const,
  };
  const log = await logs.openLog("bench-0", { ...settings, segmentBytes: 256 * MIB }, () => {});
  const other = await logs.openLog("bench-1", { ...settings, segmentBytes: 1024 * MIB }, () => {});
  await job(log, other);
  await logs.removeLog("bench-0");
  await logs.removeLog("bench-1");
}

/** Writes records whose keys come in turn, and closes the last segment. */
async function fill(log: Log, recordBytes: number, records: number, keys: number): Promise<void> {
  const perBatch = Math.max(1, Math.floor(batchBytes / recordBytes));
  const value = random.bytes(Math.max(1, recordBytes - 20));
  for (let at = 0; at < records;) {
    const batch = Array.from({ length: perBatch }, () => ({ key: Buffer.from(`key ${at++ % keys}`), value, timestamp: 1_767_225_600_000 }));
    log.append(encodeBatchSync(batch), 0);
    if (log.endOffset - log.writtenOffset > aheadOffsets) await log.whenWritten(log.endOffset);
  }
  await log.roll();
  log.append(encodeBatchSync([{ key: value, value, timestamp: 1_767_225_600_000 }]), 0);
  await log.flush();
}

function optionsFor(log: Log, mapBytes: number): CompactionOptions {
  return {
    ...{
      upTo: log.endOffset,
      minLagMs: 0,
      nowMs: clock.wallMs(),
      deleteRetentionMs: 86_400_000,
      mapBytes,
      secret: random.bytes(8),
      codecs,
    },
    producers: { isAborted: () => false, isLast: () => false },
    pace: new Pace(clock, () => Infinity),
    mayRemoveTombstone: () => true,
  };
}

/** Appends for `measuredMs`, a few batches in each turn of the event loop, as a broker with many producers does.
 * @param longestTurns the longest turn of the event loop is added to it
 * @returns MB a second */
async function appendRate(log: Log, longestTurns: number[]): Promise<number> {
  const batch = encodeBatchSync(Array.from({ length: 16 }, () => ({ key: null, value: random.bytes(1000), timestamp: 1_767_225_600_000 })));
  const startedMs = performance.now();
  let bytes = 0;
  const turns = new Turns(clock);
  while (performance.now() - startedMs < measuredMs) {
    for (let n = 0; n < 8; n++) {
      log.append(batch.slice(), 0);
      bytes += batch.length;
    }
    await new Promise<void>((resolve) => clock.soon(resolve));
    if (log.endOffset - log.writtenOffset > 10_000) await log.whenWritten(log.endOffset);
  }
  longestTurns.push(turns.stop());
  await log.resetTo(0);
  return bytes / 1000 / (performance.now() - startedMs);
}
