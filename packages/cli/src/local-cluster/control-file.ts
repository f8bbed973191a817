import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The default of `--data-dir` of `ottla cluster start` and the commands for its nodes. */
export const defaultClusterDirectory = "./ottla-cluster";

/** Written to the data directory by the process that runs the cluster, so that commands in other terminals find it. */
export interface ControlFile {
  readonly pid: number;
  /** The path of the local socket on which the process accepts `ottla cluster kill`, `stop` and `restart`. */
  readonly socket: string;
  /** The addresses of the nodes for clients. */
  readonly bootstrap: readonly string[];
}

export const controlFilePath = (dataDir: string): string => join(dataDir, "cluster.json");

/** The addresses for clients of the cluster that runs in this directory; empty if none runs. */
export function localClusterAddresses(dataDir: string): readonly string[] {
  try {
    const { pid, bootstrap = [] }: Partial<ControlFile> = JSON.parse(readFileSync(controlFilePath(dataDir), "utf8"));
    // A process that was killed leaves its file behind. Signal 0 only checks whether the process exists.
    if (pid !== undefined) process.kill(pid, 0);
    return bootstrap;
  } catch {
    return []; // no cluster there, or one whose process is gone
  }
}
