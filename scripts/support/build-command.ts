import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import * as module from "node:module";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { setFlagsFromString } from "node:v8";
import { compileFunction } from "node:vm";
import { bundleCommand } from "./bundle-command.ts";

const bundle = fileURLToPath(new URL("../../packages/cli/dist/bundle/ottla.cjs", import.meta.url));

/**
 * Builds the `ottla` command as one file: start-up is mostly module loading, and one file with V8's compiled code beside it starts twice as
 * fast.
 */
export async function buildCommand(): Promise<void> {
  // Commands that start meanwhile find the old files or the new ones, each whole.
  const unfinished = `${dirname(bundle)}-${process.pid}`;
  await bundleCommand(join(unfinished, basename(bundle)));
  await mkdir(dirname(bundle), { recursive: true });
  const files = await readdir(unfinished);
  const isUnchanged = await hasSameContent(bundle, join(unfinished, basename(bundle)));
  // Compiled code of former sources is removed first, for every version of Node.js: V8 would accept it for a new source of the same length.
  // Files that end in a process id belong to another build, which is about to rename them.
  for (const file of await readdir(dirname(bundle)))
    if (!isUnchanged && !files.includes(file) && !/-\d+$/.test(file))
      await rm(join(dirname(bundle), file), { recursive: true, force: true });
  for (const file of files) await rename(join(unfinished, file), join(dirname(bundle), file));
  await rm(unfinished, { recursive: true });

  // From 22.1 on Node.js keeps compiled code by itself, when the command first starts.
  if ("enableCompileCache" in module) return;
  // The launcher sets the same flag: V8 takes compiled code only under the flags it was compiled with.
  setFlagsFromString("--no-incremental-marking");
  // The launcher compiles the bundle with the same parameters.
  const parameters = ["exports", "require", "module", "__filename", "__dirname"];
  const { cachedData } = compileFunction(await readFile(bundle, "utf8"), parameters, { filename: bundle, produceCachedData: true });
  if (cachedData === undefined) throw new Error(`V8 has produced no compiled code for ${bundle}`);
  // The launcher looks for the cache under this name.
  const cache = `${bundle}.cache-${process.version}-${process.arch}`;
  await writeFile(`${cache}-${process.pid}`, cachedData);
  await rename(`${cache}-${process.pid}`, cache);
}

async function hasSameContent(existing: string, built: string): Promise<boolean> {
  return existsSync(existing) && (await readFile(existing)).equals(await readFile(built));
}
