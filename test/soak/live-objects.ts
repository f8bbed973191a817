// Importing this makes the process keep track of its timers and abort signals.
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");

/** Unlike the list of active resources, this includes timers that do not keep the process alive. */
const timers = new Set<WeakRef<object>>();
/** Connections, consumers and most requests have a signal, so their leaks show here long before they show in the heap's size. */
const signals = new Set<WeakRef<object>>();

function tracked<F extends (...args: never[]) => unknown>(create: F, objects: Set<WeakRef<object>>): F {
  return new Proxy(create, {
    apply(target, self, args): object {
      const created: object = Reflect.apply(target, self, args);
      objects.add(new WeakRef(created));
      return created;
    },
  });
}

globalThis.setTimeout = tracked(setTimeout, timers);
globalThis.setInterval = tracked(setInterval, timers);
AbortSignal.any = tracked(AbortSignal.any.bind(AbortSignal), signals);
globalThis.AbortController = class extends AbortController {
  constructor() {
    super();
    signals.add(new WeakRef(this.signal));
  }
};

/** Collects all garbage, and counts what is left. */
export function countLiveObjects(): { timers: number; signals: number } {
  collectGarbage();
  for (const objects of [timers, signals]) for (const each of objects) if (each.deref() === undefined) objects.delete(each);
  collectGarbage();
  return { timers: timers.size, signals: signals.size };
}
