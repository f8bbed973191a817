/**
 * Whether `await` would wait for this value. `instanceof Promise` is not enough for the results of user callbacks: it is false for a Prisma
 * or Knex query, and under Jest for a promise from Node's own modules.
 */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === "object" && value !== null && "then" in value && typeof value.then === "function";
}
