import { Admin } from "@ottla/client";
import { limits, ProtocolError } from "@ottla/protocol";

/** The methods of `Admin`. */
export const adminMethods = Object.getOwnPropertyNames(Admin.prototype).filter((name) => name !== "constructor");

/**
 * Serves `POST /api/admin/METHOD` by calling that method of the `Admin` class of `@ottla/client`. Unlike the raw calls of client.proto,
 * these methods accept topic names and find the leader of each partition.
 * @param args the arguments: an array of them, or a single argument that is not an array
 * @returns undefined for a method that returns nothing
 * @throws ProtocolError, OptionError
 */
export async function callAdminMethod(admin: Admin, method: string, args: unknown): Promise<unknown> {
  if (!adminMethods.includes(method))
    throw new ProtocolError("UNSUPPORTED_VERSION", `There is no method ${JSON.stringify(method)}; there are ${adminMethods.join(", ")}`);
  // An empty request body arrives as `{}`, which stands for no arguments.
  const list = Array.isArray(args) ? args : Object.keys(args ?? {}).length === 0 ? [] : [args];
  for (const argument of list as unknown[]) checkLists(method, argument);
  const call = admin[method as keyof Admin] as (...args: readonly unknown[]) => Promise<unknown>;
  try {
    return await call.apply(admin, list);
  } catch (error) {
    // `Admin` relies on TypeScript to check its arguments, but those of a request may be of any type.
    if (error instanceof TypeError)
      throw new ProtocolError(
        "INVALID_REQUEST",
        `${method} cannot use these arguments. The body is the list of arguments, so a list of names needs brackets of its own: [["orders"]]; to create something, pass an object: [{"name":"orders"}]`,
        { cause: error },
      );
    throw error;
  }
}

/**
 * The brokers limit each call that they get. But a method may send a call for each item, or copy a large result for each, so its arguments
 * need limits too.
 * @param argument a list, or options that may contain lists
 * @throws ProtocolError MESSAGE_TOO_LARGE, INVALID_REQUEST
 */
function checkLists(method: string, argument: unknown): void {
  if (typeof argument !== "object" || argument === null) return;
  const lists = Array.isArray(argument) ? [argument] : Object.values(argument).filter((each) => Array.isArray(each));
  for (const list of lists as unknown[][]) {
    if (list.length > limits.namedItems)
      throw new ProtocolError(
        "MESSAGE_TOO_LARGE",
        `${method} is given ${list.length} items; at most ${limits.namedItems} are allowed. Split the request into several`,
      );
    // The replicas of many partitions are the same lists of brokers, and rightly so.
    const named = list.filter((item) => !Array.isArray(item));
    const repeats = named.length - new Set(named.map((item) => JSON.stringify(item))).size;
    if (repeats > limits.repeatedItems)
      throw new ProtocolError(
        "INVALID_REQUEST",
        `${method} is given ${repeats} items that repeat an earlier one; at most ${limits.repeatedItems} may. Name each item once`,
      );
  }
}
