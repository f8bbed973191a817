// npm run suite small-memory -- [--memory-mb 256] [--seconds 40] [--image node:26-bookworm-slim]
// One node with default settings in a container with a real memory limit, under all kinds of load at once. It must survive, and do all of
// the work. The container runs this checkout's build. Needs Docker on Linux, and kcat.
import assert from "node:assert";
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { Ottla } from "@ottla/client";
import { freePorts } from "../rigs/ports.ts";
import { Programs } from "../rigs/programs.ts";
import { untilTrue } from "../support/wait.ts";
import { wholeNumber } from "../support/whole-number.ts";
import { Compose } from "./compose.ts";

const CONSUMERS = 10;
const BACKLOG_PARTITIONS = 64;
/** Each call of kcat writes this many records of 1,000 bytes. */
const LINES = 100_000;
const BACKLOG_CALLS = 4;
const KEYS = 1_000_000;
const LARGE_RECORD_BYTES = 900_000;
const SAMPLE_EVERY_MS = 20;

const { values } = parseArgs({
  options: {
    "memory-mb": { type: "string", default: "256" },
    seconds: { type: "string", default: "40" },
    image: { type: "string", default: "node:26-bookworm-slim" },
  },
});
const memoryMb = wholeNumber("--memory-mb", values["memory-mb"]);
const docker = async (...args: string[]): Promise<string> => (await promisify(execFile)("docker", args)).stdout.trim();
const [kafkaAt, grpcAt, httpAt, nodeAt] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`) as [string, string, string, string];
const why = Compose.whyNot();
if (why === null) await main();
else console.log(`SKIPPED: small-memory: ${why}`);

async function main(): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "ottla-small-memory-"));
  const container = await startNode();
  const peak = watchPeak(await docker("inspect", "--format", "{{.State.Pid}}", container));
  try {
    await untilTrue(isReady, 60_000, "the node to be ready");
    await runLoad(directory, peak);
    console.log(`The node survived in ${memoryMb} MB, with a peak of ${peak.megabytes} MB`);
  } catch (error) {
    const { stderr } = await promisify(execFile)("docker", ["logs", "--tail", "10", container]);
    console.log(
      `${stderr}Peak: ${peak.megabytes} MB. Killed for memory: ${await docker("inspect", "--format", "{{.State.OOMKilled}}", container)}`,
    );
    throw error;
  } finally {
    peak.stop();
    await docker("rm", "--force", "--volumes", container);
    await rm(directory, { recursive: true, force: true });
  }
}

/** @returns the id of the container */
function startNode(): Promise<string> {
  return docker(
    ...["run", "--detach", "--network", "host", "--memory", `${memoryMb}m`, "--memory-swap", `${memoryMb}m`],
    ...["--volume", `${resolve(".")}:/ottla:ro`, "--volume", "/data", values.image, "node", "/ottla/packages/cli/bin/ottla.cjs", "start"],
    ...["--data-dir", "/data/node", "--listeners", `PLAINTEXT://${kafkaAt}`, "--grpc-listeners", grpcAt, "--node-listeners", nodeAt],
    ...["--http-listeners", httpAt, "--http-api-enable", "true"],
    // The interval only makes a backup happen within the run.
    ...["--remote-storage-url", "/data/backup", "--remote-backup-interval-ms", "5000"],
  );
}

function isReady(): Promise<boolean> {
  return fetch(`http://${httpAt}/readyz`).then(
    ({ ok }) => ok,
    () => false,
  );
}

async function runLoad(directory: string, peak: PeakMemory): Promise<void> {
  await using programs = new Programs(directory);
  await using ottla = new Ottla({ bootstrap: grpcAt, logger: false });
  const admin = ottla.admin();
  await admin.createTopics([
    { name: "backlog", partitions: BACKLOG_PARTITIONS },
    { name: "live", partitions: 12 },
    { name: "large", partitions: 12 },
    { name: "table", partitions: 1, configs: { "cleanup.policy": "compact", "segment.ms": "5000" } },
  ]);
  const [lines, keys] = [join(directory, "lines"), join(directory, "keys")];
  await writeFile(lines, `${"x".repeat(1000)}\n`.repeat(LINES));
  await writeFile(keys, Array.from({ length: KEYS }, (_, key) => `key-${key}:1\n`).join(""));
  const kcat = (name: string, onExit: "done" | "restart", ...args: string[]) =>
    programs.spawn("kcat", { name, onExit, args: ["-b", kafkaAt, ...args] });
  const writers = Array.from({ length: BACKLOG_CALLS }, (_, at) => kcat(`backlog-${at}`, "done", "-P", "-t", "backlog", "-l", lines));
  const large = Array.from({ length: 60 }, (_, at) => ({ partition: at % 12, value: Buffer.alloc(LARGE_RECORD_BYTES, at) }));
  await ottla.producer().sendAll("large", large);
  await programs.until("the backlog", () => writers.every(({ isDone }) => isDone));
  console.log(`The backlog is written, with a peak of ${peak.megabytes} MB`);

  const startedMs = Date.now();
  const consumers = Array.from({ length: CONSUMERS }, (_, at) =>
    kcat(`consumer-${at}`, "done", "-C", "-t", "backlog", "-o", "beginning", "-c", String(BACKLOG_CALLS * LINES), "-q", "-f", ""),
  );
  const tableWriter = kcat("table", "restart", "-P", "-t", "table", "-K", ":", "-l", keys);
  // The add-ons of these codecs have allocators of their own.
  const compressing = ["lz4", "snappy", "zstd"].map((codec) => kcat(codec, "restart", "-P", "-t", "live", "-z", codec, "-l", lines));
  let isOver = false;
  const repeat = async (work: () => Promise<unknown>): Promise<void> => {
    while (!isOver) await work();
  };
  const producer = ottla.producer();
  const live = Array.from({ length: 2_000 }, (_, key) => ({ key: String(key), value: Buffer.alloc(1000) }));
  const isAllDone = async (): Promise<boolean> =>
    Date.now() - startedMs > 1000 * wholeNumber("--seconds", values.seconds) &&
    consumers.every(({ isDone }) => isDone) &&
    (await metric("ottla_broker_compactions_total")) > 0 &&
    ((await admin.describeBackup()).newestPointMs ?? 0) > startedMs;
  await Promise.all(
    [
      repeat(() => producer.sendAll("live", live).then(() => delay(100))),
      repeat(() => readAll(ottla)),
      repeat(browse),
      programs.until("the consumers, a compaction and a backup", isAllDone, 600_000),
    ].map((work) => work.finally(() => (isOver = true))),
  );
  await Promise.all([tableWriter, ...compressing].map((writer) => writer.stop()));
}

async function readAll(ottla: Ottla): Promise<void> {
  let count = 0;
  await ottla.consumer({ assign: ["backlog"], until: "end" }).run({ eachBatch: ({ records }) => void (count += records.length) });
  assert.equal(count, BACKLOG_CALLS * LINES);
}

/** Requests what the console does for the pages of two topics. */
async function browse(): Promise<void> {
  for (const topic of ["large", "backlog"]) {
    const response = await fetch(`http://${httpAt}/api/topics/${topic}/records?page=older&decode=try`);
    const text = await response.text();
    assert(response.ok && text.includes('{"page":'), `A page of ${topic} failed with status ${response.status}: ${text.slice(-200)}`);
    await delay(500);
  }
}

async function metric(name: string): Promise<number> {
  const text = await (await fetch(`http://${httpAt}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\S+)`, "m").exec(text)?.[1]);
}

/** The most anonymous memory that a process has had. Linux cannot reclaim that without swap. */
function watchPeak(pid: string): PeakMemory {
  let peakKib = 0;
  const sample = async (): Promise<void> => {
    const status = await readFile(`/proc/${pid}/status`, "utf8").catch(() => "");
    peakKib = Math.max(peakKib, Number(/^RssAnon:\s*(\d+)/m.exec(status)?.[1] ?? 0));
  };
  const timer = setInterval(() => void sample(), SAMPLE_EVERY_MS);
  return {
    get megabytes() {
      return Math.round(peakKib / 1024);
    },
    stop: () => clearInterval(timer),
  };
}

interface PeakMemory {
  readonly megabytes: number;
  stop(): void;
}
