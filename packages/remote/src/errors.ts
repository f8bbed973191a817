/** See docs/reference/backup.md. */
export type BackupErrorCode =
  | "INVALID_OPTIONS"
  | "UNUSABLE_STORE"
  | "NO_RESTORE_POINT"
  | "AMBIGUOUS_TIME"
  | "DAMAGED_BACKUP"
  | "POINT_TOO_LARGE"
  | "UNUSABLE_TARGET"
  | "NOT_ENOUGH_SPACE"
  | "UNFINISHED_RESTORE"
  | "PARTITION_FAILED"
  | "INTERRUPTED";

/** A backup cannot be written, read or restored. Failed requests to the store are ObjectStoreErrors. */
export class BackupError extends Error {
  override readonly name: string = "BackupError";
  readonly code: BackupErrorCode;

  constructor(code: BackupErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** An object is not what was written, or this version cannot read it. A retry does not help. */
export class DamagedObjectError extends BackupError {
  override readonly name = "DamagedObjectError";
  readonly key: string;
  readonly reason: string;

  constructor(url: string, key: string, why: string, cause?: unknown) {
    super("DAMAGED_BACKUP", `Cannot read the object ${key} in ${url}: ${why}`, { cause });
    this.key = key;
    this.reason = why;
  }
}
