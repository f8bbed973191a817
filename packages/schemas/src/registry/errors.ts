/** A schema registry has rejected a request, or has not answered it. */
export class SchemaRegistryError extends Error {
  /** The HTTP status; null if there was no response. */
  readonly status: number | null;
  /** The registry's `error_code`, such as 40401 for an unknown subject; null if there is none. */
  readonly errorCode: number | null;
  /** Whether the same request may succeed later. */
  readonly retriable: boolean;
  /** How long the registry has asked to wait, in its header Retry-After; null if it has not. */
  readonly retryAfterMs: number | null;

  constructor(
    message: string,
    options: { status?: number; errorCode?: number | undefined; retriable: boolean; retryAfterMs?: number | undefined; cause?: unknown },
  ) {
    super(message, { cause: options.cause });
    this.name = "SchemaRegistryError";
    this.status = options.status ?? null;
    this.errorCode = options.errorCode ?? null;
    this.retriable = options.retriable;
    this.retryAfterMs = options.retryAfterMs ?? null;
  }
}

/** Whether a registry has said that it has no such subject, version or schema. A 404 from some other web server does not count. */
export function isNotRegistered(error: unknown): boolean {
  return error instanceof SchemaRegistryError && error.errorCode !== null && error.errorCode >= 40401 && error.errorCode <= 40403;
}

/** The same error with another message. */
export function reworded({ status, errorCode, retriable, retryAfterMs, cause }: SchemaRegistryError, message: string): SchemaRegistryError {
  const options = { errorCode: errorCode ?? undefined, retriable, retryAfterMs: retryAfterMs ?? undefined, cause };
  return new SchemaRegistryError(message, status === null ? options : { ...options, status });
}
