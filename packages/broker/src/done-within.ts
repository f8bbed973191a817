import { type Clock, delay } from "@ottla/host";

/** Waits for the work, but no longer than `ms`. */
export async function doneWithin(clock: Clock, ms: number, work: Promise<unknown>): Promise<boolean> {
  const cancelTimer = new AbortController();
  const inTime = await Promise.race([
    work.then(() => true),
    delay(clock, ms, cancelTimer.signal).then(
      () => false,
      () => false,
    ),
  ]);
  cancelTimer.abort();
  return inTime;
}
