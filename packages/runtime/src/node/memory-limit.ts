// The launcher of the `ottla` command loads this file as a bundle of its own, before all other code.
import { existsSync, readFileSync } from "node:fs";
import { totalmem } from "node:os";

/**
 * The lowest limit at which this process is killed: that of its cgroup, of a cgroup above it, or the memory of the machine.
 * `process.constrainedMemory()` misses the cgroups above, and also reports limits that never kill: `memory.high` and the soft limit of v1.
 * @param root the directory that contains /proc and /sys
 */
export function processMemoryLimit(root = ""): number {
  try {
    return Math.min(totalmem(), ...cgroupLimits(root));
  } catch {
    // This is not Linux, or the permission model of Node.js forbids the files. Without a limit, Node.js returns 0 or a huge number.
    return Math.min(totalmem(), process.constrainedMemory() || Infinity);
  }
}

function cgroupLimits(root: string): number[] {
  const memberships = readFileSync(`${root}/proc/self/cgroup`, "utf8");
  // A machine may have both versions, but only one of them has the memory controller.
  const v1Path = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(.*)$/m.exec(memberships)?.[1];
  if (v1Path === undefined) {
    const path = /^0::(.*)$/m.exec(memberships)?.[1] ?? "/";
    return visibleCgroups(`${root}/sys/fs/cgroup`, path).map((cgroup) => limitIn(`${cgroup}/memory.max`));
  }
  const [own] = visibleCgroups(`${root}/sys/fs/cgroup/memory`, v1Path);
  // The kernel reports the lowest limit of all cgroups that count this one's memory, even of those that a container cannot see.
  return [limitIn(`${own}/memory.stat`, /^hierarchical_memory_limit (\d+)$/m), limitIn(`${own}/memory.limit_in_bytes`)];
}

/** The directories of a cgroup and of those above it, its own first. A container may have only the end of the path mounted. */
function visibleCgroups(mount: string, path: string): string[] {
  const names = path.split("/").filter((name) => name !== "");
  while (names.length > 0 && !existsSync([mount, ...names].join("/"))) names.shift();
  return Array.from({ length: names.length + 1 }, (_, up) => [mount, ...names.slice(0, names.length - up)].join("/"));
}

/** Infinity for "max", and for a cgroup without the file, such as the root. */
function limitIn(file: string, pattern = /^(\d+)$/m): number {
  return existsSync(file) ? Number(pattern.exec(readFileSync(file, "utf8"))?.[1] ?? Infinity) : Infinity;
}
