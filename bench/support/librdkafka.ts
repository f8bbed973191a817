import { type ChildProcess, spawn } from "node:child_process";
import { open } from "node:fs/promises";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { randomBytes } from "node:crypto";
import { install } from "../../test/compat/rig/install.ts";
import { python, whyNot } from "../../test/compat/rig/tools.ts";
import { AcknowledgementGaps } from "./gaps.ts";
import { capture, type Throughput } from "./run-ottla.ts";

const script = fileURLToPath(new URL("./librdkafka-load.py", import.meta.url));

/** Writes a file with lines of 1 KiB, which kcat sends as records. */
export async function linesOf1KiB(path: string, records: number): Promise<string> {
  const file = await open(path, "w");
  for (let left = records; left > 0; left -= 1000) {
    const lines = Array.from({ length: Math.min(left, 1000) }, () => `${randomBytes(512).toString("hex").slice(0, 1023)}x\n`);
    await file.write(lines.join(""));
  }
  await file.close();
  return path;
}

/** Writes the lines of a file with kcat.
 * @param extra further settings, `name=value`
 * @returns records a second of the whole run */
export async function kcatProduce(
  bootstrap: string,
  topic: string,
  path: string,
  records: number,
  extra: readonly string[] = [],
): Promise<number> {
  const settings = ["acks=all", "linger.ms=10", "batch.size=1000000", "batch.num.messages=10000", "queue.buffering.max.messages=500000"];
  const args = ["-P", "-b", bootstrap, "-t", topic, "-l", path, ...[...settings, ...extra].flatMap((one) => ["-X", one])];
  return timed(records, () => capture("kcat", args));
}

/** Large limits for the records that wait in librdkafka. With the default of 64 MB it stops fetching for a second at a time when the broker
 * is faster than kcat's main thread, so that a fast broker would look slow. */
const neverFull = ["queued.min.messages=10000000", "queued.max.messages.kbytes=2000000"];

/** kcat knows that a partition has ended only when a fetch comes back empty, which takes half a second by default. */
export const SHORT_FETCH_WAIT = "fetch.wait.max.ms=10";

/** Reads a topic up to its end with kcat.
 * @returns records a second */
export function kcatConsume(bootstrap: string, topic: string, records: number, extra: readonly string[] = []): Promise<number> {
  const args = [
    "-C",
    "-q",
    "-b",
    bootstrap,
    "-t",
    topic,
    "-o",
    "beginning",
    "-e",
    ...[...neverFull, ...extra].flatMap((one) => ["-X", one]),
  ];
  return timed(records, () => silently("kcat", args));
}

/** Measures the latency of a librdkafka producer that sends records at a fixed rate. */
export async function pacedLatency(
  bootstrap: string,
  load: { readonly topic: string; readonly rate: number; readonly warmup: number; readonly records: number; readonly lingerMs: number },
): Promise<Throughput> {
  const { topic, rate, warmup, records, lingerMs } = load;
  const numbers = [rate, warmup, records, lingerMs].map(String);
  return JSON.parse(await capture(pythonProgram(), [script, "latency", bootstrap, topic, ...numbers]));
}

/** Like {@link pacedLatency}, with small records to each partition in turn and a linger of 5 ms. */
export function spreadLatency(
  bootstrap: string,
  load: { readonly topic: string; readonly partitions: number; readonly rate: number; readonly warmup: number; readonly records: number },
): { warmedUp: Promise<unknown>; latencyMs: Promise<{ p50: number; p99: number }> } {
  const numbers = [load.rate, load.warmup, load.records, load.partitions, 5].map(String);
  const child = spawn(pythonProgram(), [script, "spread", bootstrap, load.topic, ...numbers], { stdio: ["ignore", "pipe", "inherit"] });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const warmedUp = lines.next();
  const latencyMs = lines.next().then(({ done, value }) => {
    if (done === true) throw new Error("The producer ended without a result");
    return (JSON.parse(value) as { latencyMs: { p50: number; p99: number } }).latencyMs;
  });
  return { warmedUp, latencyMs };
}

/** Writes to partition 0 with an idempotent librdkafka producer, and measures the gaps. */
export class LibrdkafkaGapMeter extends AcknowledgementGaps {
  readonly #child: ChildProcess;

  constructor(bootstrap: string, topic: string) {
    super();
    this.#child = spawn(pythonProgram(), [script, "gaps", bootstrap, topic, "200", "0"], { stdio: ["pipe", "pipe", "inherit"] });
    if (this.#child.stdout) createInterface({ input: this.#child.stdout }).on("line", () => this.arrived());
  }

  /** @throws Error when the producer has failed to deliver a record */
  async stop(): Promise<void> {
    const gone = new Promise<number | null>((resolve) => this.#child.once("exit", resolve));
    this.#child.stdin?.end();
    const code = await gone;
    if (code !== 0) throw new Error(`The producer ended with ${code}`);
  }
}

function pythonProgram(): string {
  install((line) => console.log(line));
  const why = whyNot.python();
  if (why !== null) throw new Error(why);
  return python.program;
}

async function timed(records: number, work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return (records * 1000) / (performance.now() - startedMs);
}

/** Runs a program and discards its output, which costs the least time. */
async function silently(program: string, args: readonly string[]): Promise<void> {
  const child = spawn(program, args, { stdio: ["ignore", "ignore", "inherit"] });
  const code = await new Promise((resolve) => child.once("close", resolve));
  if (code !== 0) throw new Error(`${program} ${args.join(" ")} ended with exit code ${String(code)}`);
}
