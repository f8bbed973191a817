// What the user is told about an action whose request has failed, or was still under way when its dialog was closed.
import { messageOf } from "./api.ts";

/** Whether a request that failed with `error` may have taken effect: no answer came, or the server got none from the cluster. */
export function isOutcomeUnknown(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (error.name === "TimeoutError" || error.name === "AbortError") return true;
  if ("status" in error && typeof error.status === "number") return error.status > 500;
  // `fetch` rejects with a TypeError when the connection breaks.
  return error.cause instanceof TypeError || isOutcomeUnknown(error.cause);
}

export function failureText(error: unknown): string {
  const message = messageOf(error);
  if (!isOutcomeUnknown(error)) return message;
  return `${message.replace(/[^.?]$/, "$&.")} The change may have been applied, or may still be. Check before you try again.`;
}
