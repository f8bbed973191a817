import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { untilTrue } from "../support/wait.ts";
import type { Sample } from "./growth.ts";
import { countFacts } from "./samples.ts";

const ATTEMPTS = 10;

/** Asks the probe in a process for its measures. */
export async function measureProcess(pid: number, probes: string): Promise<Sample> {
  const file = join(probes, String(pid));
  rmSync(file, { force: true });
  process.kill(pid, "SIGUSR2");
  await untilTrue(async () => existsSync(file), 120_000, `the measures of process ${pid}`);
  return JSON.parse(readFileSync(file, "utf8"));
}

/** Directories count as files, so that empty ones are noticed too. */
export function measureDirectory(kind: string, directory: string): Promise<Sample> {
  return despiteDeletions(async () => {
    const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
    const sizes = names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0);
    return { [`${kind} files`]: names.length, [`${kind} bytes`]: sizes.reduce((sum, size) => sum + size, 0) };
  });
}

/** Reads a copy of a checkpoint, because the node has locked the original. */
export function measureControllers(dataDir: string, copy: string): Promise<Sample> {
  return despiteDeletions(async () => {
    rmSync(copy, { recursive: true, force: true });
    cpSync(join(dataDir, "controller/checkpoint-a"), copy, { recursive: true });
    const store = new ClassicLevel(copy, { createIfMissing: false });
    try {
      return countFacts(await store.keys().all());
    } finally {
      await store.close();
    }
  });
}

/** A running node may delete a file between the listing and the read. */
async function despiteDeletions(measure: () => Promise<Sample>): Promise<Sample> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await measure();
    } catch (error) {
      if (attempt === ATTEMPTS) throw error;
    }
  }
}
