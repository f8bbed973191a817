import type { Clock, Timer } from "../clock.ts";
import { CoalescedTimers } from "./coalesced-timers.ts";

/** The longest delay that setTimeout accepts. For a longer one it fires at once. */
const LONGEST_TIMEOUT_MS = 2 ** 31 - 1;

const coalescedTimers = new CoalescedTimers();

/** Tells the same time as {@link nodeClock}, but runs no timers meanwhile, so it is safe in the middle of reading from a socket. */
export const plainClock: Pick<Clock, "monotonicMs"> = { monotonicMs: () => performance.now() };

/** The real clock and timers of Node.js. Simulations use a manual clock instead. */
export const nodeClock: Clock = {
  monotonicMs() {
    const nowMs = performance.now();
    // The process is awake now, so this is a chance to run the coalesced timers whose earliest time has passed.
    coalescedTimers.runDue(nowMs);
    return nowMs;
  },
  wallMs: () => Date.now(),
  // Other runtimes, and the environment jsdom of Jest, may lack this function.
  busyMs: () => performance.eventLoopUtilization?.().active ?? 0,
  after(delayMs, run): Timer {
    // In the environment jsdom of Jest a timer is a number, which has no `unref`.
    let timer: NodeJS.Timeout;
    let holdsProcess = true;
    const start = (remainingMs: number): void => {
      timer = setTimeout(
        () => (remainingMs > LONGEST_TIMEOUT_MS ? start(remainingMs - LONGEST_TIMEOUT_MS) : run()),
        Math.min(remainingMs, LONGEST_TIMEOUT_MS),
      );
      if (!holdsProcess) timer.unref?.();
    };
    start(Math.max(0, Math.ceil(delayMs)));
    return {
      cancel: () => clearTimeout(timer),
      unref() {
        holdsProcess = false;
        timer.unref?.();
      },
    };
  },
  // Runs `run` at some moment between these two delays, preferably when the process is awake anyway.
  between: (fromMs, untilMs, run) => coalescedTimers.add(performance.now(), fromMs, untilMs, run),
  soon(run): Timer {
    const immediate = setImmediate(run);
    return { cancel: () => clearImmediate(immediate) };
  },
};
