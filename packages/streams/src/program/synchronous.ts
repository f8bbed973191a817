import { isThenable } from "@ottla/host";

/** Checks and returns the result of a user's function for a step.
 * @throws TypeError for a promise, which a filter would treat as true and JSON would write as {} */
export function checkedSync<T>(result: T, step: string): T {
  if (isThenable(result))
    throw new TypeError(`${step} does not wait for promises, so its function must not be async: use mapAsync before it`);
  return result;
}

/** Checks and returns the result of a user's function that must return an iterable.
 * @throws TypeError for a promise, and for a result that is not iterable, such as that of an async function* */
export function checkedIterable<T>(result: Iterable<T>, step: string): Iterable<T> {
  if (typeof Object(checkedSync(result, step))[Symbol.iterator] === "function") return result;
  throw new TypeError(
    `${step} needs its function to return a list, or [] for no records. The function must not be async: use mapAsync in an earlier step`,
  );
}
