import { errorName, errors, ProtocolError, type ErrorFields } from "@ottla/protocol";
import { AdminError, type Failure } from "../errors.ts";
import { detailsOf } from "../response-error.ts";

/** Checks the per-item results of an admin call, and returns them if all items succeeded.
 * @param action the verb for the error message, such as "delete"
 * @param item names the item of a result in the error message, such as `topic "orders"`
 * @param resource gives {@link Failure.resource}
 * @throws AdminError naming each item that failed */
export function requireSuccess<T extends ErrorFields>(
  action: string,
  results: readonly T[],
  item: (result: T) => string,
  resource?: (result: T) => string,
): T[] {
  const failed = results.filter(({ errorCode }) => errorCode !== 0);
  throwFailures(
    action,
    failed.map((result) => {
      const error = errorName(result.errorCode);
      const message = result.errorMessage === "" ? errors[error].meaning : result.errorMessage;
      return { item: item(result), ...(resource && { resource: resource(result) }), error, message, ...detailsOf(result) };
    }),
  );
  return [...results];
}

/** Returns the responses if there is no error among them.
 * @throws AdminError naming each request that failed */
export function requireResponses<Q, A>(
  action: string,
  responses: ReadonlyMap<Q, A | ProtocolError>,
  item: (request: Q) => string,
): Map<Q, A> {
  const successful = new Map<Q, A>();
  const failures: Failure[] = [];
  for (const [request, response] of responses) {
    if (response instanceof ProtocolError) {
      const { error, message, details } = response;
      failures.push({ item: item(request), error, message, ...(details && { details }) });
    } else successful.set(request, response);
  }
  throwFailures(action, failures);
  return successful;
}

/** @throws AdminError if there are failures */
export function throwFailures(action: string, failures: readonly Failure[]): void {
  const [first, ...rest] = failures;
  if (first !== undefined) throw new AdminError(action, [first, ...rest]);
}
