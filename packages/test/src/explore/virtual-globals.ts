import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import timers from "node:timers/promises";
import { type RunningProcess, currentProcess } from "./running-process.ts";
import { setVirtualImmediate, setVirtualInterval, setVirtualTimeout, virtualDate, virtualDelay, VirtualTimer } from "./virtual-timers.ts";

type AnyFunction = (...args: never[]) => unknown;
type ForProcess = (owner: RunningProcess, ...args: never[]) => unknown;

/** Functions that a simulated process must not call, because their timing cannot be repeated. */
const unrepeatable: readonly (readonly [object: object, names: readonly string[], action: string])[] = [
  [net.Socket.prototype, ["connect"], "opens a connection"],
  [globalThis, ["fetch"], "opens a connection"],
  [fs, ["open", "readFile", "writeFile", "appendFile", "readdir", "createReadStream", "createWriteStream"], "uses a file"],
  [fs.promises, ["open", "readFile", "writeFile", "appendFile", "readdir"], "uses a file"],
];

/**
 * Replaces the global clock, timers and random numbers with those of the calling simulated process, and makes real files and connections
 * throw there. Code outside of simulated processes is not affected.
 * @returns a disposable that restores the originals
 */
export function installVirtualGlobals(): Disposable {
  const restorers: (() => void)[] = [];
  const set = (object: object, name: string, value: unknown): void => {
    const before = Object.getOwnPropertyDescriptor(object, name);
    restorers.push(() => (before === undefined ? Reflect.deleteProperty(object, name) : Object.defineProperty(object, name, before)));
    Object.defineProperty(object, name, { configurable: true, enumerable: true, writable: true, value });
  };
  /** Replaces a function for simulated processes only; other callers get the original. */
  const replace = (object: object, name: string, virtual: ForProcess): void => {
    const original = Reflect.get(object, name) as AnyFunction;
    set(object, name, function (this: unknown, ...args: never[]) {
      const owner = currentProcess.getStore();
      return owner === undefined ? Reflect.apply(original, this, args) : virtual(owner, ...args);
    });
  };
  const replaceClear = (name: string): void => {
    const original = Reflect.get(globalThis, name) as AnyFunction;
    set(globalThis, name, (timer: never) =>
      (timer as unknown) instanceof VirtualTimer ? (timer as VirtualTimer).close() : original(timer),
    );
  };

  set(globalThis, "Date", virtualDate(Date));
  replace(performance, "now", ({ clock }) => clock.monotonicMs());
  replace(Math, "random", ({ random }) => random.below(2 ** 32) / 2 ** 32);
  replace(globalThis.crypto, "randomUUID", ({ random }) => uuid(random.uuid()));
  replace(globalThis, "setTimeout", setVirtualTimeout);
  replace(globalThis, "setInterval", setVirtualInterval);
  replace(globalThis, "setImmediate", setVirtualImmediate);
  for (const name of ["clearTimeout", "clearInterval", "clearImmediate"]) replaceClear(name);
  replace(timers, "setTimeout", virtualDelay);
  replace(AbortSignal, "timeout", (owner, delayMs: number) => {
    const controller = new AbortController();
    owner.clock.after(delayMs, () => controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError")));
    return controller.signal;
  });
  for (const [object, names, action] of unrepeatable)
    for (const name of names)
      replace(object, name, (owner) => {
        throw new Error(
          `${owner.name} ${action} (${name}), which a simulated process cannot do: to keep runs reproducible, use only the client that is passed to the program`,
        );
      });
  // Makes named imports of Node's built-in modules see the replacements too.
  syncBuiltinESMExports();
  return {
    [Symbol.dispose]() {
      for (const restore of restorers.reverse()) restore();
      syncBuiltinESMExports();
    },
  };
}

function uuid(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString("hex")
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
