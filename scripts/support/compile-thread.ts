// Starts a cluster of `@ottla/test` and uses it, and then keeps what V8 has compiled for that: tsx compile-thread.ts
// packages/test/dist/brokers.cjs
import { EventEmitter, once } from "node:events";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { Script } from "node:vm";

const [, , file = ""] = process.argv;
const topic = "compiled";
/** What tests ask for most, by the names of `Calls`. */
const calls: readonly (readonly [name: string, ...args: unknown[]])[] = [
  ["send", topic, [{ key: "ann", value: "tea" }], 10_000],
  ["received", topic, 1, 10_000],
  ["reset"],
];

/** Takes the place of the port through which the thread hears its test. */
const parentPort = Object.assign(new EventEmitter(), { postMessage: (answer: unknown) => parentPort.emit("answer", answer) });
const workerData = { brokers: 1, settings: {}, setup: { topics: [topic] }, started: new SharedArrayBuffer(65_536) };
const required = createRequire(file);
const requireHere = (name: string): unknown =>
  name === "node:worker_threads" ? { ...(required(name) as object), parentPort, workerData } : required(name);

// packages/test/src/thread/launch.ts wraps it in the same text.
const source = `(function (exports, require, module, __filename, __dirname) {${readFileSync(file, "utf8")}\n})`;
const script = new Script(source, { filename: file });
const module = { exports: {} };
script.runInThisContext()(module.exports, requireHere, module, file, dirname(file));
for (const [name, ...args] of calls) {
  const answered = once(parentPort, "answer");
  parentPort.emit("message", { id: 0, name, args });
  const [answer] = (await answered) as [{ failed?: string }];
  if (answer.failed !== undefined) throw new Error(`The cluster fails to ${name}: ${answer.failed}`);
}
const compiled = `${file}.cache-${process.version}-${process.arch}`;
writeFileSync(`${compiled}-${process.pid}`, script.createCachedData());
renameSync(`${compiled}-${process.pid}`, compiled);
process.exit();
