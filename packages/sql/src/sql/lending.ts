// Guards against the two ways in which a callback's queries miss their transaction: they run too late, or never.
import { isThenable } from "@ottla/runtime";
import { SqlError } from "../errors.ts";

/** The methods that pass a nested transaction to a callback. */
const NESTING: ReadonlySet<unknown> = new Set(["transaction", "savepoint", "begin"]);

/** How many synchronous calls of {@link throughTx} are running. */
let callsThroughTx = 0;

/** Runs a call that was made with a `tx`, and so belongs to its transaction even if the caller has lost the async context. */
export function throughTx<T>(call: () => T): T {
  callsThroughTx++;
  try {
    return call();
  } finally {
    callsThroughTx--;
  }
}

export function isCalledThroughTx(): boolean {
  return callsThroughTx > 0;
}

const loans = new WeakMap<object, { readonly original: unknown; readonly isOver: () => boolean }>();

/**
 * Returns a stand-in for `tx`. Once the callback is over, the stand-in's methods throw, and so do the methods of the query builders that it
 * has returned. This is needed because the other branches of a `Promise.all` continue after the first failure, and several drivers would
 * commit their statements one by one.
 */
export function lend<T>(tx: T, isOver: () => boolean): T {
  const handler: ProxyHandler<object> = {
    get(target, key) {
      const value: unknown = Reflect.get(target, key);
      // Properties that are objects can run queries too, such as the models of Prisma or the connection of Sequelize.
      if (target === tx && typeof value === "object" && value !== null && isOver()) throw endedError();
      // A proxy must not replace a frozen property.
      const isMethod =
        typeof value === "function" && key !== "constructor" && Reflect.getOwnPropertyDescriptor(target, key)?.writable !== false;
      return isMethod ? new Proxy(value, NESTING.has(key) ? { apply: nest } : handler) : value;
    },
    apply: call,
  };
  function call(target: () => unknown, self: unknown, args: unknown[]): unknown {
    if (isOver()) throw endedError();
    const result: unknown = throughTx(() => Reflect.apply(target, originalOf(self), args.map(originalOf)));
    return mayRunQueries(result) ? wrap(result) : result;
  }
  function nest(target: () => unknown, self: unknown, args: unknown[]): unknown {
    const apply = (callback: () => unknown, owner: unknown, given: unknown[]): unknown =>
      Reflect.apply(
        callback,
        owner,
        given.map((inner) => (typeof inner === "function" || mayRunQueries(inner) ? wrap(inner) : inner)),
      );
    return call(
      target,
      self,
      args.map((each) => (typeof each === "function" ? new Proxy(each, { apply }) : each)),
    );
  }
  const wrap = (original: object): object => {
    const standIn = new Proxy(original, handler);
    loans.set(standIn, { original, isOver });
    return standIn;
  };
  return wrap(tx as object) as T;
}

/** @throws SqlError for a stand-in whose callback is over */
export function originalOf<T>(value: T): T {
  const loan = loans.get(value as object);
  if (loan?.isOver() === true) throw endedError();
  return loan === undefined ? value : (loan.original as T);
}

/**
 * Whether a value looks like an instance of one of the driver's classes, such as a query builder, and not like rows, bytes or a plain
 * promise.
 */
function mayRunQueries(value: unknown): value is object {
  if (typeof value !== "object" || value === null || Symbol.iterator in value) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype !== null && prototype !== Promise.prototype && Object.getPrototypeOf(prototype) !== null;
}

export function endedError(): SqlError {
  return new SqlError("INVALID_STATE", "Cannot use tx, or what was made from it: its callback has returned, failed or timed out");
}

/**
 * Awaits what a callback has returned, including the queries in a returned array. The queries of most builders start only when they are
 * awaited, so they would otherwise never run.
 * @throws SqlError for a query of Kysely, which cannot be awaited
 */
export async function runReturned<T>(returned: T | PromiseLike<T>): Promise<T> {
  const result = await returned;
  const items: unknown[] = Array.isArray(result) ? result : [result];
  const results = items.some(isThenable) ? await Promise.all(items) : null;
  if ((results ?? items).some((item) => mayRunQueries(item) && "compile" in item && "execute" in item))
    throw new SqlError("INVALID_STATE", "The callback has returned a query that was never run: end it with .execute()");
  return (results ?? result) as T;
}
