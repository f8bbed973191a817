// What the user is told about an action whose request has failed, or was still under way when its dialog was closed.
import { messageOf, RequestError } from "./api.ts";
import { inPlainWords } from "./plain-words.ts";

/** Whether a request that failed with `error` may have taken effect: no answer came, or the server got none from the cluster. */
function isOutcomeUnknown(error: unknown): boolean {
  if (error instanceof RequestError) return error.status === null || error.status > 500;
  return error instanceof Error && (error.name === "TimeoutError" || error.name === "AbortError" || isOutcomeUnknown(error.cause));
}

export function failureText(error: unknown): string {
  const message = inPlainWords(messageOf(error));
  if (!isOutcomeUnknown(error)) return message;
  return `${message.replace(/[^.?]$/, "$&.")} The change may have been applied, or may still be. Check before you try again.`;
}
