import { errors, type ErrorName } from "./error-table.ts";
import type { ErrorDetails as WireErrorDetails } from "./grpc/generated/client.ts";

/** What the message of an error says, for programs. */
export type ErrorDetails = WireErrorDetails;

/** An error as responses carry it. */
export interface ErrorFields {
  readonly errorCode: number;
  readonly errorMessage: string;
  readonly errorDetails?: ErrorDetails | undefined;
}

export interface ProtocolErrorOptions {
  /** By default those of the cause. */
  readonly details?: ErrorDetails | undefined;
  readonly cause?: unknown;
  /** For a failed produce: whether it is certain that the batch is not in the log. */
  readonly notAppended?: boolean;
  /** For a batch that was refused because of individual records: their indexes in the batch. */
  readonly records?: readonly number[];
}

/** An expected failure of a request, such as an unknown topic. The listener that received the request turns it into its error code. */
export class ProtocolError extends Error {
  readonly error: ErrorName;
  readonly notAppended: boolean;
  readonly records: readonly number[];
  // Only declared, so that errors without details are not printed with `details: undefined`.
  declare readonly details?: ErrorDetails;

  constructor(error: ErrorName, message: string, options: ProtocolErrorOptions = {}) {
    super(message, "cause" in options ? { cause: options.cause } : undefined);
    this.name = "ProtocolError";
    this.error = error;
    this.notAppended = options.notAppended === true;
    this.records = options.records ?? [];
    const details = options.details ?? (options.cause instanceof ProtocolError ? options.cause.details : undefined);
    if (details !== undefined) this.details = details;
  }

  get code(): number {
    return errors[this.error].code;
  }

  get retriable(): boolean {
    return errors[this.error].retriable;
  }
}

export function errorFields({ code, message, details }: ProtocolError): ErrorFields {
  return { errorCode: code, errorMessage: message, errorDetails: details };
}

const names = new Map(Object.entries(errors).map(([name, row]) => [row.code, name as ErrorName]));

/** The name of an error code. Unknown codes become UNKNOWN_SERVER_ERROR, as in the Java client. */
export function errorName(code: number): ErrorName {
  return names.get(code) ?? "UNKNOWN_SERVER_ERROR";
}
