// What this process knows of a transaction: whether it is open, and which calls of `outbox.send` (its "sends") must settle before it may
// end.
import { isThenable } from "@ottla/runtime";

type Method = (this: unknown, ...args: unknown[]) => unknown;

const isOpenByTransaction = new WeakMap<object, boolean>();
const pendingSends = new WeakMap<object, Set<Promise<void>>>();
const interceptors = new WeakSet<object>();

/** Undefined for a transaction that no {@link watchTransactions} has seen. */
export function isOpen(tx: object): boolean | undefined {
  return isOpenByTransaction.get(tx);
}

/** Resolves when the sends in progress have settled; null if there are none. */
export function sendsSettled(tx: object): Promise<PromiseSettledResult<void>[]> | null {
  const pending = [...(pendingSends.get(tx) ?? [])];
  return pending.length === 0 ? null : Promise.allSettled(pending);
}

/** Marks the transaction as ended, so that further sends are rejected, and returns {@link sendsSettled}. */
export function endTransaction(tx: object): Promise<PromiseSettledResult<void>[]> | null {
  isOpenByTransaction.set(tx, false);
  return sendsSettled(tx);
}

/**
 * Counts a send as pending in its transaction until it settles.
 * @returns the send's outcome
 */
export function trackSend(tx: object, send: Promise<void>): Promise<void> {
  const pending = pendingSends.get(tx) ?? new Set();
  pendingSends.set(tx, pending.add(send));
  return send.finally(() => pending.delete(send));
}

/**
 * Wraps a library's transaction method, so that its transactions end only after their sends, and notes when each has ended. The database
 * cannot tell us that a transaction has ended: a stale `tx` may still reach its connection, on which the pool has begun somebody else's
 * transaction.
 * @param method the name of the method, which takes a callback
 * @param nesting the method of `tx` that does the same for a savepoint
 */
export function watchTransactions(library: object, method: string, nesting = method): void {
  intercept(library, method, (begin, args) =>
    begin(args.map((each) => (typeof each === "function" ? watched(each as Method, nesting) : each))),
  );
}

function watched(callback: Method, nesting: string): (tx: object, ...others: unknown[]) => unknown {
  return (tx, ...others) => {
    // A `tx` that is open already needs no second watch. That happens in TypeORM, which passes the same object for a savepoint.
    if (Object(tx) !== tx || isOpen(tx) === true) return callback(tx, ...others);
    watchTransactions(tx, nesting);
    isOpenByTransaction.set(tx, true);
    let returned: unknown;
    try {
      returned = callback(tx, ...others);
    } catch (error) {
      returned = Promise.reject(error);
    }
    if (isThenable(returned)) return endAfterSends(tx, returned);
    // The callback has not returned a promise, and we must not return one either, because that changes the library's behavior. Without a
    // promise, Knex waits for a call of `commit`, and postgres.js runs an array of queries.
    isOpenByTransaction.delete(tx);
    return returned;
  };
}

async function endAfterSends(tx: object, returned: PromiseLike<unknown>): Promise<unknown> {
  const [outcome] = await Promise.allSettled([returned]);
  const sends = (await endTransaction(tx)) ?? [];
  if (outcome.status === "rejected") throw outcome.reason;
  for (const send of sends) if (send.status === "rejected") throw send.reason;
  return outcome.value;
}

/**
 * Replaces a method of `owner`, but not of its prototype, with one that calls `around`. Does nothing if the method is missing, read-only or
 * already intercepted.
 */
export function intercept(owner: object, name: string, around: (call: (args: unknown[]) => unknown, args: unknown[]) => unknown): void {
  const method: unknown = Reflect.get(owner, name);
  if (typeof method !== "function" || interceptors.has(method)) return;
  // A proxy keeps the properties of the method, such as those of a test's spy.
  const interceptor = new Proxy(method, { apply: (_, self, args) => around((given) => Reflect.apply(method, self, given), args) });
  interceptors.add(interceptor);
  Reflect.set(owner, name, interceptor);
}
