import { type ErrorDetails, errorName, type ErrorFields, ProtocolError } from "@ottla/protocol";

/** The `details` of the error in a response, as a property to spread; none if it has none. */
export function detailsOf({ errorDetails: details }: ErrorFields): { details?: ErrorDetails } {
  return details === undefined ? {} : { details };
}

/** @param fallbackMessage for a response without a message */
export function errorOfResponse(response: ErrorFields, fallbackMessage = ""): ProtocolError {
  return new ProtocolError(errorName(response.errorCode), response.errorMessage || fallbackMessage, detailsOf(response));
}
