import { mkdir, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { bundleCommand } from "./bundle-command.ts";

const bundle = fileURLToPath(new URL("../../packages/cli/dist/bundle/ottla.cjs", import.meta.url));

/** Bundles the `ottla` command, because start-up is mostly module loading. */
export async function buildCommand(): Promise<void> {
  // Commands that start meanwhile find the old files or the new ones, each whole.
  const unfinished = `${dirname(bundle)}-${process.pid}`;
  await bundleCommand(join(unfinished, basename(bundle)));
  await mkdir(dirname(bundle), { recursive: true });
  const files = await readdir(unfinished);
  // Files of an earlier build would be published.
  for (const file of await readdir(dirname(bundle)))
    if (!files.includes(file)) await rm(join(dirname(bundle), file), { recursive: true, force: true });
  for (const file of files) await rename(join(unfinished, file), join(dirname(bundle), file));
  await rm(unfinished, { recursive: true });
}
