// How much memory a program takes whose state grows to many gigabytes, and how fast a process without a state directory restores it. One
// node and one process; the variables GB (10) and VALUE (10 000 bytes) set the size of the state and of each value. --directory DIR needs
// five times the size.
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Ottla } from "@ottla/client";
import { build } from "esbuild";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { benchOptions } from "./support/options.ts";
import { usage } from "./support/process-usage.ts";
import { machine } from "./support/report.ts";

const partitions = 4;
const valueBytes = Number(process.env["VALUE"] ?? 10_000);
const stateBytes = Number(process.env["GB"] ?? 10) * 1e9;
const keys = Math.floor(stateBytes / valueBytes);
/**
 * The program, compiled to JavaScript, because the loader of TypeScript would add 50 MB. It lies below node_modules, where it finds the
 * packages.
 */
const program = fileURLToPath(new URL("../node_modules/.cache/keeping-program.mjs", import.meta.url));

const { directory } = await benchOptions();
await build({
  entryPoints: [fileURLToPath(new URL("support/keeping-program.ts", import.meta.url))],
  outfile: program,
  format: "esm",
});
console.log(machine());
await using cluster = await ClusterProcesses.start({ directory: join(directory, "nodes"), nodes: 1 });
await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
await ottla.admin().createTopics(["keys", "nothing"].map((name) => ({ name, partitions })));

{
  await using producer = ottla.producer();
  for (let sent = 0; sent < keys; sent += 1_000)
    await producer.sendAll(
      "keys",
      Array.from({ length: 1_000 }, (_, n) => ({ key: `${sent + n}`, value: "" })),
    );
}
const filled = await runProgram("first");
console.log(`state of ${(stateBytes / 1e9).toFixed(2)} GB: at most ${filled.megabytes} MB of memory`);
const restored = await runProgram("second");
console.log(`restored: at most ${restored.megabytes} MB of memory, ${Math.round(stateBytes / 1_000 / restored.openedMs)} MB/s`);

/** Runs the program until it has caught up.
 * @param name the name of its state directory */
async function runProgram(name: string): Promise<{ readonly megabytes: number; readonly openedMs: number }> {
  const child = fork(program, [cluster.bootstrap.join(","), join(directory, name), `${valueBytes}`], { execArgv: [] });
  const exited = once(child, "exit");
  let progress = { openedMs: 0, worked: 0 };
  child.on("message", (message) => (progress = message as typeof progress));
  let bytes = 0;
  while (progress.worked < keys) {
    await delay(100);
    bytes = Math.max(bytes, (await usage(child.pid ?? -1)).ownBytes);
  }
  child.disconnect();
  await exited;
  return { megabytes: Math.round(bytes / 1e6), openedMs: progress.openedMs };
}
