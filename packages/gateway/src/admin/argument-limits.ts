// The brokers limit each call that they get. But a method of `Admin` may send a call for each item, or copy a large result for each, so
// its arguments need limits too.
import type { Admin } from "@ottla/client";
import { limits, ProtocolError, SCRAM_ITERATIONS } from "@ottla/protocol";

/** @throws ProtocolError; TypeError for an argument of the wrong type */
export function limitArguments(method: string, args: readonly unknown[]): void {
  for (const argument of args) checkLists(method, argument);
  if (method === "describeConfigs") {
    const [resources, options] = args as Parameters<Admin[typeof method]>;
    requireAtMost(method, limits.costlyItems, resources.filter((each) => "broker" in each).length, "brokers");
    requireAtMost(method, limits.listItems, resources.length * (options?.names?.length ?? 0), "pairs of a resource and a name");
  } else if (method === "estimateDeletion") {
    const [changes] = args as Parameters<Admin[typeof method]>;
    requireAtMost(method, limits.costlyItems, changes.length, "changes");
    // A change of a broker's settings makes the method look at every topic.
    requireAtMost(method, 1, changes.filter(({ resource }) => "broker" in resource).length, "changes of brokers");
  } else if (method === "describeLogDirs") {
    const [options] = args as Parameters<Admin[typeof method]>;
    requireAtMost(method, limits.costlyItems, options?.nodes?.length ?? 0, "brokers");
  } else if (method === "setPasswords") {
    const [users] = args as Parameters<Admin[typeof method]>;
    requireAtMost(method, limits.costlyItems, users.length, "users");
    // The controllers check this too, but only after this node has done the iterations.
    const { min, max } = SCRAM_ITERATIONS;
    for (const { name, iterations = min } of users)
      if (iterations > max)
        throw new ProtocolError(
          "UNACCEPTABLE_CREDENTIAL",
          `Cannot set the password of user "${name}": it has ${iterations} iterations; ${min} to ${max} are allowed`,
        );
  }
}

/** @param argument a list, or options that may contain lists */
function checkLists(method: string, argument: unknown): void {
  if (typeof argument !== "object" || argument === null) return;
  const lists = Array.isArray(argument) ? [argument] : Object.values(argument).filter((each) => Array.isArray(each));
  for (const list of lists as unknown[][]) {
    requireAtMost(method, limits.namedItems, list.length, "items");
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

function requireAtMost(method: string, max: number, count: number, what: string): void {
  if (count > max)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `${method} is given ${count} ${what}; at most ${max} are allowed. Split the request into several`,
    );
}
