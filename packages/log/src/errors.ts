import { DiskError, messageOf } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";

/** The log refuses appends because a write or a sync failed. Its records can still be read. */
export class LogFailedError extends ProtocolError {
  /**
   * The operating system's error code of the failed operation, such as ENOSPC; or "SYNC" if a sync failed, after which only a restart
   * helps.
   */
  readonly reason: string;

  constructor(message: string, reason: string, cause?: unknown) {
    super("KAFKA_STORAGE_ERROR", message, { cause });
    this.name = "LogFailedError";
    this.reason = reason;
  }
}

/** Durable bytes of the log are damaged. Offsets before and after the range can be read. */
export class LogDamagedError extends ProtocolError {
  readonly file: string;
  readonly from: number;
  /** Exclusive. */
  readonly until: number;

  /**
   * `hasBytes` is false if the offsets have no bytes in `file`, as when this replica never got the records because its leader lacked them
   * too. The error message then names no file, because there is none to restore.
   */
  constructor(log: string, { file, from, until, hasBytes }: { file: string; from: number; until: number; hasBytes: boolean }) {
    const why = hasBytes ? `their bytes in ${file} are damaged` : "they are damaged, and this node has no file with their records";
    super(
      "KAFKA_STORAGE_ERROR",
      `Cannot read offsets ${from} to ${until - 1} of log ${log}: ${why}. Offsets before and after them can be read. ` +
        "Run ottla cluster status for the next step",
      { details: { damagedOffsets: { fromOffset: from, untilOffset: until } } },
    );
    this.name = "LogDamagedError";
    this.file = file;
    this.from = from;
    this.until = until;
  }
}

/** The disk has not taken the copies of damaged batches. No intact byte has changed, so the log works, and the repair may be repeated. */
export class RepairFailedError extends Error {
  constructor(file: string, cause: unknown) {
    super(`Cannot repair ${file}: ${messageOf(cause)}`, { cause });
    this.name = "RepairFailedError";
  }
}

/**
 * Whether the process or the system has reached its limit of open files. Only opening a file fails with it, so files that are open are not
 * affected.
 */
export function isOutOfFiles(error: unknown): boolean {
  return error instanceof DiskError && (error.code === "EMFILE" || error.code === "ENFILE");
}

export function isDiskFull(error: unknown): boolean {
  return error instanceof DiskError && (error.code === "ENOSPC" || error.code === "EDQUOT");
}
