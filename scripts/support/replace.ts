import { mkdir, rename, writeFile } from "node:fs/promises";
import { dirname } from "node:path";

/** Programs that load a module meanwhile find the old file or the new one, each whole. */
export async function replace(path: string, text: string): Promise<void> {
  const unfinished = `${path}-${process.pid}`;
  await mkdir(dirname(path), { recursive: true });
  await writeFile(unfinished, text);
  await rename(unfinished, path);
}
