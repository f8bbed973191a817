import { type ErrorDetails, errorName, type ErrorFields, ProtocolError } from "@ottla/protocol";

/** How Ottla's nodes word a missing permission. */
const DENIAL = /(User:.+?) may not (\w+) (?:to any )?(\w+) (?:"([^"]*)"|with id |\(and )/;

/** The `details` of the error in a response, as a property to spread; none if it has none. */
export function detailsOf({ errorCode, errorMessage, errorDetails }: ErrorFields): { details?: ErrorDetails } {
  if (errorDetails !== undefined) return { details: errorDetails };
  // Kafka's responses, and a few of Ottla's own, have no field for details.
  const denial = errorName(errorCode).endsWith("_AUTHORIZATION_FAILED") ? DENIAL.exec(errorMessage) : null;
  const [, principal, operation = "", resourceType = "", resource = ""] = denial ?? [];
  return principal === undefined ? {} : { details: { missingPermission: { principal, operation, resourceType, resource } } };
}

/** @param fallbackMessage for a response without a message */
export function errorOfResponse(response: ErrorFields, fallbackMessage = ""): ProtocolError {
  return new ProtocolError(errorName(response.errorCode), response.errorMessage || fallbackMessage, detailsOf(response));
}
