import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { type Host, nodeClock, nodeRuntime } from "@ottla/runtime";
import { WindowsDisk } from "../windows-disk.ts";
import { NodeDisk } from "./disk/node-disk.ts";
import { nodeObjectStores } from "./object-stores/node-object-stores.ts";
import { processMemory } from "./process-memory.ts";
import { levelStores } from "./store.ts";

const isWindows = process.platform === "win32";
/** How many files the C runtime of Windows opens at most. */
const WINDOWS_OPEN_FILES = 8192;
const SHELL_TIMEOUT_MS = 5000;

/**
 * The real {@link Host}: the clock, disk, network and codecs of this machine. Close its network when you no longer need it; the other parts
 * hold no resources.
 */
export function nodeHost(): Host {
  const disk = isWindows ? new WindowsDisk(new NodeDisk(), nodeClock) : new NodeDisk();
  return {
    ...nodeRuntime(),
    disk,
    stores: levelStores(disk),
    objectStores: nodeObjectStores({ disk, clock: nodeClock, environment: process.env }),
    memory: processMemory,
    // Only a broker needs it, and it may take a process to find out.
    get openFilesLimit() {
      return isWindows ? WINDOWS_OPEN_FILES : openFilesLimit();
    },
  };
}

/**
 * The limit of open files of this process. It is the hard limit, because Node.js raises the soft one to it at start. Undefined when there
 * is no limit, or it cannot be found out.
 */
export function openFilesLimit(file = "/proc/self/limits"): number | undefined {
  try {
    const limit = /^Max open files +\d+ +(\d+)/m.exec(fs.readFileSync(file, "utf8"))?.[1];
    return limit === undefined ? undefined : Number(limit);
  } catch {
    return inheritedOpenFilesLimit();
  }
}

/** macOS has no /proc, and Node.js has no getrlimit, but a shell inherits the limit. */
function inheritedOpenFilesLimit(): number | undefined {
  try {
    const { stdout } = spawnSync("/bin/sh", ["-c", "ulimit -n"], { encoding: "utf8", timeout: SHELL_TIMEOUT_MS });
    return Number(stdout) > 0 ? Number(stdout) : undefined;
  } catch {
    return undefined; // the permission model of Node.js may forbid child processes
  }
}
