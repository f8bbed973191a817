// Reads the errors of all drivers. Their codes are SQLSTATEs, MySQL's numbers, or names of SQLite and Prisma.
import { messageOf } from "@ottla/runtime";

const MAX_CAUSES = 8;

/** Deadlocks, serialization failures, timeouts, and a server that is full, read-only or shutting down. */
const TRANSIENT =
  /^(40...|55P03|53...|57...|25006|25P0[34]|1317|1969|3024|REGISTRY_TIMEOUT|1021|1020|1053|1114|1205|1213|1290|1836|P2034|SQLITE_(BUSY|LOCKED|FULL|IOERR).*)$/;
/**
 * The errors that a callback's writes can cause after the callback has returned: those of a deferred constraint or trigger, and Postgres's
 * rejection of all further statements after an error that the callback has swallowed.
 */
const CAUSED_BY_WRITES = /^(2[23]...|P0...|25P02|P200[234]|SQLITE_CONSTRAINT.*)$/;
/** The names of SQLite's result codes, because the errors of node:sqlite have only the numbers. */
const SQLITE_NAMES: Readonly<Record<number, string>> = { 5: "BUSY", 6: "LOCKED", 10: "IOERR", 13: "FULL", 19: "CONSTRAINT" };

interface DriverError {
  readonly code?: unknown;
  readonly errno?: unknown;
  readonly errcode?: number;
  readonly originalCode?: unknown;
  readonly meta?: { readonly code?: unknown; readonly driverAdapterError?: unknown };
  readonly sqlState?: unknown;
  readonly cause?: unknown;
  /** The cause in Sequelize. */
  readonly original?: unknown;
}

export const isTransient = (error: unknown): boolean => hasCode(error, TRANSIENT) || describe(error) === "Query read timeout";
/** A deadlock or a serialization failure. */
export const isConflict = (error: unknown): boolean => hasCode(error, /^(40001|40P01|1213|P2034)$/);
export const isDenied = (error: unknown): boolean => hasCode(error, /^(42501|114[23])$/);
/** A wrong user, password or database, or a missing privilege. */
export const isRefusal = (error: unknown): boolean => isDenied(error) || hasCode(error, /^(28...|3D000|104[459]|P100[03]|P1010)$/);

export function isCausedByWrites(error: unknown): boolean {
  // The text is checked too, because a library may hide the code.
  return hasCode(error, CAUSED_BY_WRITES) || describe(error).includes("current transaction is aborted");
}

export function isMissingTable(error: unknown): boolean {
  return hasCode(error, /^(42P01|1146)$/) || describe(error).includes("no such table");
}

/** A missing table, column or privilege. Every record would fail with it, so it is not the fault of one record. */
export function isSchemaError(error: unknown): boolean {
  return (
    isMissingTable(error) ||
    isDenied(error) ||
    hasCode(error, /^(42703|1054|P202[12])$/) ||
    /no such column|has no column/.test(describe(error))
  );
}

/**
 * The error's message. Drizzle and Sequelize wrap the driver's error and leave out its reason, so for their errors this is the message of
 * the cause.
 */
export function describe(error: unknown): string {
  return messageOf(
    causesOf(error).find((each) => each instanceof Error && !("params" in each && each.cause) && !("original" in each)) ?? error,
  );
}

export function hasCode(error: unknown, pattern: RegExp): boolean {
  return causesOf(error).some(({ code, errno, errcode = 0, originalCode, sqlState, meta }) =>
    [code, errno, originalCode, sqlState, meta?.code, `SQLITE_${SQLITE_NAMES[errcode & 0xff]}`].some((each) => pattern.test(String(each))),
  );
}

function causesOf(error: unknown): DriverError[] {
  const causes: DriverError[] = [];
  for (let next = error; typeof next === "object" && next !== null && causes.length < MAX_CAUSES;) {
    const each: DriverError = next;
    causes.push(each);
    next = each.cause ?? each.original ?? each.meta?.driverAdapterError;
  }
  return causes;
}
