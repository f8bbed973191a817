import { execFile } from "node:child_process";
import type { StatsFs } from "node:fs";
import { promisify } from "node:util";
import { getOrCreate } from "@ottla/runtime";

const run = promisify(execFile);
/** Up to this size `bsize` is the block size: local file systems report their real one. */
const MAX_TRUSTED_BSIZE = 4096;
const COMMAND_TIMEOUT_MS = 5_000;

type Measure = (path: string) => Promise<number>;

/**
 * Finds the unit in which a file system counts its blocks (f_frsize). Node.js reports it since libuv 1.52. Older versions report only
 * `bsize`, the preferred transfer size, which is 256 times as large on folders shared by Docker Desktop (virtiofs). In that case the `stat`
 * command is run, once for each path.
 */
export class BlockSizes {
  readonly #measure: Measure;
  readonly #sizeByPath = new Map<string, Promise<number>>();

  constructor(measure: Measure = statBlockSize) {
    this.#measure = measure;
  }

  async of(path: string, { bsize, frsize }: Pick<StatsFs, "bsize"> & { readonly frsize?: number }): Promise<number> {
    if (frsize !== undefined && frsize > 0) return frsize;
    if (bsize <= MAX_TRUSTED_BSIZE || process.platform !== "linux") return bsize;
    return getOrCreate(this.#sizeByPath, path, () => this.#measure(path).catch(() => bsize));
  }
}

/** Runs `stat -f -c %S`, which both GNU and BusyBox support. */
async function statBlockSize(path: string): Promise<number> {
  const { stdout } = await run("stat", ["-f", "-c", "%S", path], { timeout: COMMAND_TIMEOUT_MS });
  const bytes = Number(stdout);
  if (!(bytes > 0)) throw new Error(`Cannot read the block size of ${path}: stat -f printed "${stdout}"`);
  return bytes;
}
