import { readdirSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";

/**
 * Resident memory and CPU time of a process, as Linux accounts for them. `ownBytes` leaves out files that it has mapped: their pages are
 * the system's cache.
 */
export async function usage(pid: number): Promise<{ rssBytes: number; peakBytes: number; ownBytes: number; cpuSeconds: number }> {
  const [status, stat] = await Promise.all([readFile(`/proc/${pid}/status`, "utf8"), readFile(`/proc/${pid}/stat`, "utf8")]);
  const bytes = (name: string): number => 1024 * Number(new RegExp(`^${name}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]);
  // Fields 12 and 13 are user and system time in ticks of 10 ms.
  const fields = fieldsOf(stat);
  return {
    rssBytes: bytes("VmRSS"),
    peakBytes: bytes("VmHWM"),
    ownBytes: bytes("RssAnon"),
    cpuSeconds: (Number(fields[11]) + Number(fields[12])) / 100,
  };
}

/** For each process, the nanoseconds of each thread when it was last seen. Threads that have ended stay, so that the sum never falls. */
const threadTimes = new Map<number, Map<string, number>>();

/** The CPU time of a process's threads. It counts nanoseconds, while {@link usage} counts in ticks of 10 ms. */
export function threadsCpuMs(pid: number): number {
  const nanoseconds = (thread: string): number => Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8").split(" ")[0]);
  const times = threadTimes.get(pid) ?? new Map<string, number>();
  threadTimes.set(pid, times);
  for (const thread of readdirSync(`/proc/${pid}/task`)) times.set(thread, nanoseconds(thread));
  return times.values().reduce((sum, each) => sum + each, 0) / 1e6;
}

/** The CPU time of this process, and of its children that have ended. */
export function ownCpuMs(): number {
  const { user, system } = process.cpuUsage();
  // Fields 14 and 15 are the user and system time of the children.
  const fields = fieldsOf(readFileSync("/proc/self/stat", "utf8"));
  return (user + system) / 1_000 + 10 * (Number(fields[13]) + Number(fields[14]));
}

/** The fields behind the command's name, which may itself hold spaces. */
function fieldsOf(stat: string): string[] {
  return stat.slice(stat.lastIndexOf(")") + 2).split(" ");
}
