import { execFile } from "node:child_process";
import { appendFile, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";
import { registryWorker } from "./bundle-command.ts";
import { bundled } from "./bundle-options.ts";
import { licencesOfBuild } from "./licences.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const dist = join(root, "packages/test/dist");
const COMPILING_MS = 60_000;
const compiler = fileURLToPath(new URL("compile-thread.ts", import.meta.url));

/** Builds the thread in which `@ottla/test` runs its brokers: its code as one file, V8's compiled form of that, and what loads both. A
 * cluster starts four times as fast as from one file for each package. */
export async function buildThread(): Promise<void> {
  await bundle("packages/test/src/thread/main.ts", "brokers.cjs");
  await bundle("packages/test/src/thread/launch.ts", "thread.cjs");
  await bundle(registryWorker, "registry-worker.cjs");
  // In a process of its own: V8 takes compiled code only under the flags that it was compiled with, and the build of the command sets some.
  const args = ["--import", "tsx", compiler, join(dist, "brokers.cjs")];
  await promisify(execFile)(process.execPath, args, { timeout: COMPILING_MS }).catch((error: Error) =>
    console.error(`Clusters of @ottla/test will start more slowly, because their code could not be compiled ahead: ${error.message}`),
  );
}

async function bundle(source: string, name: string): Promise<void> {
  const file = join(dist, name);
  // Tests that start meanwhile find the old file or the new one, each whole.
  const unfinished = `${file}-${process.pid}`;
  const { metafile } = await build({
    ...bundled,
    absWorkingDir: root,
    entryPoints: [join(root, source)],
    outfile: unfinished,
    minifySyntax: true,
    legalComments: "inline",
    metafile: true,
  });
  await appendFile(unfinished, await licencesOfBuild(metafile));
  // V8 would take compiled code of the former source for a new one of the same length.
  for (const other of await readdir(dist)) if (other.startsWith(`${name}.cache-`)) await rm(join(dist, other), { force: true });
  await rename(unfinished, file);
}
