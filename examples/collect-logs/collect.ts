// Sends each line of log files to the topic "logs", once, through rotations and restarts:
//
//   npx tsx examples/collect-logs/collect.ts app.log other.log
//
// The program may be killed at any moment: every record says which bytes of which file it holds, and the next run reads that from the
// topic.
import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { type Line, readNewLines } from "./log-files.ts";

const topic = "logs";
const pollMs = 250;

const paths = process.argv.slice(2).map((path) => resolve(path));
if (paths.length === 0) fail(new Error("Name the log files: npx tsx examples/collect-logs/collect.ts app.log"));

const ottla = new Ottla({ bootstrap: process.env.OTTLA_BOOTSTRAP ?? "localhost:9093" });
await ottla.connect({ timeoutMs: 5_000 }).catch(fail);
await ottla.admin().createTopic({ name: topic }, { ifNotExists: true }).catch(fail);
// While no broker answers, the lines wait in their files.
const producer = ottla.producer({ deliveryTimeoutMs: 24 * 3_600_000 });
await Promise.all(paths.map(collect)).catch(fail);

async function collect(path: string): Promise<void> {
  const key = `${hostname()}:${path}`; // lines with the same key stay in order
  const startedMs = Date.now();
  let last = await lastSent(key);
  const position = last === null ? "from its beginning" : `from byte ${last.end} on`;
  console.log(`${path}: ${existsSync(path) ? position : "waiting until there is such a file"}`);
  for (;;) {
    const lines = readNewLines(path, last, startedMs);
    if (lines.length === 0) {
      await delay(pollMs);
      continue;
    }
    const records = lines.map(({ inode, start, end, value }) => ({
      key,
      value,
      headers: { inode: String(inode), start: String(start), end: String(end) },
    }));
    await producer.sendAll(topic, records); // resolves when all of them are safe
    last = lines.at(-1) ?? null;
    console.log(`${path}: lines sent: ${lines.length}`);
  }
}

/** Finds the last line with this key in the topic; null if there is none. */
async function lastSent(key: string): Promise<Line | null> {
  // A record without a value: it tells the partition, and comes after everything that an earlier run still had under way.
  const { partition, offset: now } = await producer.send(topic, { key, value: null });
  for (const offset of [Math.max(0, now - 10_000), 0]) {
    let last: Line | null = null;
    await using consumer = ottla.consumer({ assign: [{ topic, partition, offset }], offsetReset: "earliest", until: "end" });
    for await (const record of consumer) {
      if (record.value === null || String(record.key) !== key) continue;
      const [inode = 0, start = 0, end = 0] = ["inode", "start", "end"].map((name) => Number(record.header(name)));
      last = { inode, start, end, value: record.value, readMs: record.timestamp };
    }
    if (last !== null) return last;
  }
  return null;
}

function fail(error: Error): never {
  console.error(error.message);
  process.exit(1);
}
