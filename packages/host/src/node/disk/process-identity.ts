import fs from "node:fs/promises";
import { hasCode } from "./errors.ts";

/** An index into the result of {@link statOf}. */
const START_TIME_INDEX = 19;

/** Describes a process by its pid, start time and boot id, which together are never reused. Where there is no /proc, by its pid alone. */
export async function describeProcess(pid: number): Promise<string> {
  const stat = await statOf(pid);
  if (stat === null) return `${pid}`;
  const boot = await readIfExists("/proc/sys/kernel/random/boot_id");
  return `${pid} ${stat[START_TIME_INDEX]} ${boot?.trim()}`;
}

/** Whether the described process is running. A process in another pid namespace cannot be seen and counts as not running. */
export async function isRunning(description: string): Promise<boolean> {
  const pid = Number(description.split(" ")[0]);
  // A power failure may leave a lock file without content.
  if (!Number.isInteger(pid) || pid <= 0) return false;
  try {
    // Signal 0 only checks that the process exists. EPERM means that it exists and belongs to another user.
    process.kill(pid, 0);
  } catch (error) {
    if (!hasCode(error, "EPERM")) return false;
  }
  return (await describeProcess(pid)) === description;
}

/**
 * The fields of /proc/PID/stat that follow the command name, see proc(5). The name may contain spaces and parentheses, so everything up to
 * the last parenthesis is cut off. Null where there is no /proc.
 */
async function statOf(pid: number): Promise<string[] | null> {
  // Under Wine the path would lead to the /proc of Linux, whose process ids differ from those of Windows.
  if (process.platform === "win32") return null;
  const stat = await readIfExists(`/proc/${pid}/stat`);
  return stat === null ? null : stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}

export async function readIfExists(file: string): Promise<string | null> {
  try {
    return await fs.readFile(file, "utf8");
  } catch (error) {
    if (hasCode(error, "ENOENT") || hasCode(error, "ESRCH")) return null;
    throw error;
  }
}
