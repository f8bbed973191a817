import { openSync, readSync } from "node:fs";
import type { Clock } from "../../packages/host/src/index.ts";

const file = openSync("/proc/self/schedstat", "r");
const text = Buffer.alloc(64);

/** Measures the longest turn of the event loop in processor time of the main thread. By the clock, turns would also count in which another
 * program had the processor.
 * Only on Linux. */
export class Turns {
  longestMs = 0;
  readonly #clock: Clock;
  #startMs = mainThreadMs();
  #stopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#next();
  }

  stop(): number {
    this.#stopped = true;
    return this.longestMs;
  }

  #next(): void {
    this.#clock.soon(() => {
      if (this.#stopped) return;
      const nowMs = mainThreadMs();
      this.longestMs = Math.max(this.longestMs, nowMs - this.#startMs);
      this.#startMs = nowMs;
      this.#next();
    });
  }
}

function mainThreadMs(): number {
  // Only this call brings the file up to date within a turn.
  process.cpuUsage();
  const length = readSync(file, text, 0, text.length, 0);
  return Number(text.toString("latin1", 0, length).split(" ")[0]) / 1e6;
}
