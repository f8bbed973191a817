import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Ottla } from "@ottla/client";
import { expect, onTestFinished } from "vitest";
import { NodeProcess } from "../rigs/node-process.ts";

const codecs = ["gzip", "snappy", "lz4", "zstd"] as const;
const LOCK_MS = 4_000;

/** A worker that gets a job for each codec, sends its value on with that codec, and blocks for longer than its lock lasts in one job. */
export const workerProgram = `
import { Ottla } from "@ottla/client";

async function main() {
  const ottla = new Ottla({ bootstrap: process.argv[2] });
  const worker = ottla.consumer({ shareGroup: "workers", topics: ["jobs"] });
  await worker.run({
    async eachRecord({ key, value }, { attempt }) {
      console.log(key + " " + attempt);
      if (String(key) === "last") return void worker.close();
      if (String(key) !== "blocking") return void (await ottla.producer({ compression: String(key) }).send("results", { key, value }));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${2 * LOCK_MS});
      await ottla.producer().send("jobs", { key: "last", value: "" });
    },
  });
  await ottla.close();
}
main();
`;

/** Prints the spans of a record's way from a producer to a consumer. */
export const tracedProgram = `
import * as opentelemetry from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from "@opentelemetry/sdk-trace";
import { Ottla } from "@ottla/client";

async function main() {
  const exporter = new InMemorySpanExporter();
  opentelemetry.trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  opentelemetry.context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  opentelemetry.propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  const ottla = new Ottla({ bootstrap: process.argv[2], opentelemetry });
  const { partition, offset } = await ottla.producer().send("orders", { value: "tea" });
  await ottla.consumer({ assign: [{ topic: "orders", partition, offset }], count: 1 }).run({ eachRecord() {} });
  await ottla.close();
  const [send, processed] = exporter.getFinishedSpans();
  console.log(send.name + ", " + processed.name + ", " + (processed.parentSpanContext.spanId === send.spanContext().spanId));
}
main();
`;

/** Runs bundles of {@link tracedProgram}. */
export async function expectTraces(...files: string[]): Promise<void> {
  await using node = await startNode();
  for (const file of files) expect(await runBundle(file, node)).toEqual({ stdout: "send orders, process orders, true\n", stderr: "" });
}

/** A folder that has no node_modules in or above it. */
export async function emptyFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "ottla-bundle-"));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

export async function startNode(): Promise<NodeProcess> {
  const settings = {
    listeners: "127.0.0.1:0",
    "grpc.listeners": "127.0.0.1:0",
    "node.listeners": "127.0.0.1:0",
    "group.share.record.lock.duration.ms": String(LOCK_MS),
  };
  return await NodeProcess.start({ dataDir: await emptyFolder(), settings });
}

export function runBundle(file: string, node: NodeProcess): Promise<{ readonly stdout: string; readonly stderr: string }> {
  // Without NODE_PATH, which could lead to the add-ons.
  return promisify(execFile)(process.execPath, [file, node.bootstrap.join()], { cwd: join(file, ".."), env: {}, timeout: 120_000 });
}

/** Runs a bundle of {@link workerProgram}. This process and the node use the native codecs. */
export async function expectWorkerToWork(file: string): Promise<void> {
  await using node = await startNode();
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: false });
  for (const name of ["jobs", "results"]) await ottla.admin().createTopic({ name, partitions: 1 });
  const value = "tea and biscuits ".repeat(1000);
  for (const compression of codecs) await ottla.producer({ compression }).send("jobs", { key: compression, value });
  await ottla.producer().send("jobs", { key: "blocking", value });

  const stdout = [...codecs, "blocking", "last"].map((key) => `${key} 1\n`).join("");
  expect(await runBundle(file, node)).toEqual({ stdout, stderr: "" });

  const results: string[] = [];
  const reader = ottla.consumer({ shareGroup: "readers", topics: ["results"] });
  await reader.run({
    eachRecord(record) {
      if (results.push(`${String(record.key)} ${String(record.value) === value}`) === codecs.length) void reader.close();
    },
  });
  expect(results).toEqual(codecs.map((codec) => `${codec} true`));
}
