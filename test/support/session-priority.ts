import { writeFileSync } from "node:fs";
import { getPriority } from "node:os";

/**
 * Sets the priority of a detached process's session, by default to that of this process. Linux can share the processor equally between
 * sessions, and `nice` then counts only within one: a detached client would starve the niced nodes that it talks to.
 */
export function setSessionPriority(pid: number | undefined, niceness = getPriority()): void {
  if (pid === undefined || niceness === 0) return;
  try {
    writeFileSync(`/proc/${pid}/autogroup`, String(niceness));
  } catch {
    // This system has no priorities for sessions.
  }
}
