import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Makes the disk sync like a cloud volume, for chosen processes. Needs Linux and a C compiler. */
export class CloudVolume {
  readonly #library: string;
  readonly #counts: string;

  constructor(directory: string, syncMs = 1) {
    this.#library = join(directory, "cloud-volume.so");
    this.#counts = join(directory, "syncs");
    mkdirSync(this.#counts);
    const latency = `-DLATENCY_NS=${Math.round(syncMs * 1e6)}`;
    execFileSync("cc", ["-std=c23", "-O2", latency, "-shared", "-fPIC", "-o", this.#library, join(import.meta.dirname, "cloud-volume.c")]);
  }

  /** Each process that `start` starts gets a volume of its own. */
  async under<T>(start: () => Promise<T>): Promise<T> {
    Object.assign(process.env, { LD_PRELOAD: this.#library, SYNC_COUNTS: this.#counts });
    try {
      return await start();
    } finally {
      delete process.env["LD_PRELOAD"];
    }
  }

  syncsOf(pid: number): number {
    return Number(readFileSync(join(this.#counts, String(pid))).readBigInt64LE());
  }
}
