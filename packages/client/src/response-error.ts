import { type ErrorDetails, errorName, type ErrorFields, ProtocolError } from "@ottla/protocol";
import { detailsInReleasedMessage } from "./released-messages.ts";

/** The `details` of the error in a response, as a property to spread; none if it has none. */
export function detailsOf({ errorCode, errorMessage, errorDetails }: ErrorFields): { details?: ErrorDetails } {
  const details = errorDetails ?? detailsInReleasedMessage(errorName(errorCode), errorMessage);
  return details === undefined ? {} : { details };
}

/** @param fallbackMessage for a response without a message */
export function errorOfResponse(response: ErrorFields, fallbackMessage = ""): ProtocolError {
  return new ProtocolError(errorName(response.errorCode), response.errorMessage || fallbackMessage, detailsOf(response));
}
