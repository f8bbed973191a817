export { InputError, UsageError } from "@ottla/records";

/** The exit codes of the command. */
export const exitCodes = {
  ok: 0,
  /** The cluster or the node refused the request, or the operation failed. */
  failed: 1,
  /** The command line, or a setting, is wrong: nothing was done. */
  usage: 2,
  /** `ottla apply --check` could not compare. For that command, 1 means that it found differences. */
  checkFailed: 3,
  /** SIGINT or SIGTERM stopped the command gracefully. */
  interrupted: 130,
} as const;

/**
 * Thrown to make the command exit with the given code and no error message, for example with the exit code of a program that it has run.
 */
export class ExitWithCode extends Error {
  readonly code: number;

  constructor(code: number) {
    super(`the command has ended with exit code ${code}`);
    this.name = "ExitWithCode";
    this.code = code;
  }
}

/** Wraps the error that has ended a check, so that a failure exits with {@link exitCodes.checkFailed}. */
export class CheckFailedError extends Error {
  constructor(cause: unknown) {
    super("the check has failed", { cause });
    this.name = "CheckFailedError";
  }
}
