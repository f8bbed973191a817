// Jest runs modules in a context of its own, which has its own `Error` and `Promise`, while Node.js makes errors and promises of the main
// context. For `instanceof` these are different classes. The CommonJS build of the packages therefore takes these names from here: each
// also recognises the instances of the main context.
import { runInThisContext } from "node:vm";

const main = runInThisContext("globalThis") as typeof globalThis;

function inBoth<T extends abstract new (...args: never[]) => object>(here: T, there: T): T {
  if (here === there) return here;
  const both: T = new Proxy(here, {
    get(target, key) {
      if (key === Symbol.hasInstance) return hasInstance;
      const value: unknown = Reflect.get(target, key);
      // `Promise.all` and the like ask for the class that they belong to.
      return typeof value === "function" && typeof key === "string" ? value.bind(target) : value;
    },
  });
  // Classes that extend this one inherit the method, and have only their own instances.
  function hasInstance(this: unknown, value: unknown): boolean {
    return this === both ? value instanceof here || value instanceof there : Function.prototype[Symbol.hasInstance].call(this, value);
  }
  return both;
}

const errorHere = inBoth(Error, main.Error);
const aggregateErrorHere = inBoth(AggregateError, main.AggregateError);
const rangeErrorHere = inBoth(RangeError, main.RangeError);
const typeErrorHere = inBoth(TypeError, main.TypeError);
const promiseHere = inBoth(Promise, main.Promise);
const uint8ArrayHere = inBoth(Uint8Array, main.Uint8Array);

// The environment jsdom and older versions of Jest lack these globals, or have a browser's, which Node.js's own functions reject.
const { AbortController, AbortSignal, structuredClone } = main;
/** Looked up at each call, because a test may install fake timers at any time. */
const timers = (): typeof globalThis => (typeof globalThis.setImmediate === "function" ? globalThis : main);
const setImmediateHere = (...call: Parameters<typeof setImmediate>): NodeJS.Immediate => timers().setImmediate(...call);
const clearImmediateHere = (immediate: NodeJS.Immediate): void => timers().clearImmediate(immediate);

export { TextDecoder, TextEncoder } from "node:util";
export {
  AbortController,
  AbortSignal,
  structuredClone,
  setImmediateHere as setImmediate,
  clearImmediateHere as clearImmediate,
  uint8ArrayHere as Uint8Array,
  errorHere as Error,
  aggregateErrorHere as AggregateError,
  rangeErrorHere as RangeError,
  typeErrorHere as TypeError,
  promiseHere as Promise,
};
