// Preloaded into each measured process. On SIGUSR2 it writes its measures to the file $SOAK_PROBES/PID.
import { readdirSync, renameSync, writeFileSync } from "node:fs";
import { collectGarbage } from "./collect-garbage.ts";

const file = `${process.env["SOAK_PROBES"]}/${process.pid}`;
/** Unlike the list of active resources, this includes timers that do not keep the process alive. */
let timers: WeakRef<object>[] = [];

function tracked<F extends typeof setTimeout | typeof setInterval>(start: F): F {
  return new Proxy(start, {
    apply(target, self, args): object {
      const timer: object = Reflect.apply(target, self, args);
      timers.push(new WeakRef(timer));
      return timer;
    },
  });
}

globalThis.setTimeout = tracked(setTimeout);
globalThis.setInterval = tracked(setInterval);

process.on("SIGUSR2", () => {
  collectGarbage();
  timers = timers.filter((timer) => timer.deref() !== undefined);
  collectGarbage();
  const { heapUsed, arrayBuffers, rss } = process.memoryUsage();
  const measures = {
    "heap bytes": heapUsed,
    "buffer bytes": arrayBuffers,
    "RSS bytes": rss,
    "open files": readdirSync("/dev/fd").length,
    handles: process.getActiveResourcesInfo().length,
    timers: timers.length,
  };
  writeFileSync(`${file}.new`, JSON.stringify(measures));
  renameSync(`${file}.new`, file);
});
