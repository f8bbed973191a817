import { getSystemErrorMap } from "node:util";
import { DiskError } from "@ottla/runtime";

/** Wraps an error of node:fs or LevelDB in a DiskError with the system's error code, such as ENOSPC. */
export function diskError(operation: string, path: string, cause: unknown): DiskError {
  if (cause instanceof DiskError) return cause;
  const code = cause instanceof Error && "code" in cause && typeof cause.code === "string" ? cause.code : "UNKNOWN";
  return new DiskError(operation, path, (code === "LEVEL_IO_ERROR" && systemCode(cause)) || code, cause);
}

export function hasCode(error: unknown, code: string): boolean {
  return error instanceof Error && "code" in error && error.code === code;
}

/** Unwraps the original error of LevelDB, which the package abstract-level wraps in an error of its own. */
export function unwrapLevelError(error: unknown): unknown {
  return error instanceof Error && error.cause instanceof Error ? error.cause : error;
}

/** The error texts of file systems without locks, such as NFS without a lock daemon. */
const NO_LOCKS = /no locks available|not supported|not implemented/i;

/** Whether LevelDB could not lock a file because the file system has no locks. */
export function lacksLocks(error: unknown): boolean {
  return hasCode(error, "LEVEL_LOCKED") && NO_LOCKS.test(String(error));
}

/** Finds the system's error code for an error of LevelDB, which reports it only as text: "IO error: /data/LOG: No space left on device". */
function systemCode(error: unknown): string | undefined {
  const message = String(error).toLowerCase();
  for (const [code, text] of getSystemErrorMap().values()) if (message.endsWith(`: ${text}`)) return code;
  return undefined;
}
