/**
 * The message of an error. If connecting to a host with several addresses fails, Node.js throws an AggregateError with an empty message; in
 * that case the messages of its inner errors are joined.
 */
export function messageOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error instanceof AggregateError && error.message === "") return [...new Set(error.errors.map(messageOf))].join(", ");
  return error.message === "" ? error.name : error.message;
}
