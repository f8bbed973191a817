import { ProtocolError } from "@ottla/protocol";

/** The error fields of an item that succeeded. A command with several items, such as topics or partitions, reports an outcome for each. */
export const successOutcome = { errorCode: 0, errorMessage: "" } as const;

/** Turns the refusal of one item into the error fields of that item in the answer.
 * @throws the error itself if it is not a ProtocolError, because it is a bug then */
export function failedOutcome(error: unknown): { errorCode: number; errorMessage: string } {
  if (!(error instanceof ProtocolError)) throw error;
  return { errorCode: error.code, errorMessage: error.message };
}

/** Runs the handler of one item of a command. A ProtocolError becomes that item's error and does not affect the other items. */
export function outcomeOf(decide: () => void): { errorCode: number; errorMessage: string } {
  try {
    decide();
    return successOutcome;
  } catch (error) {
    return failedOutcome(error);
  }
}
