import type { Clock } from "@ottla/host";
import { DownloadPendingError } from "./download-errors.ts";

/** A download that takes longer is no longer waited for, so that a store that hangs does not delay request after request. */
const DOWNLOAD_WAIT_MAX_MS = 5000;

/** Repeats a read until the tiered records that it needs have arrived.
 * @param untilMs monotonic time
 * @throws what `read` throws; DownloadPendingError only after that time */
export async function afterDownloads<T>(clock: Clock, untilMs: number, read: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof DownloadPendingError)) throw error;
      await waitUntil(clock, Math.min(untilMs, error.startedMs + DOWNLOAD_WAIT_MAX_MS), error.ended, () => error);
    }
  }
}

/** Settles like `work`, or rejects at the monotonic time `untilMs`. The work goes on then. */
export function waitUntil<T>(clock: Clock, untilMs: number, work: Promise<T>, timedOut: () => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const leftMs = untilMs - clock.monotonicMs();
    const timer = leftMs > 0 ? clock.after(leftMs, () => reject(timedOut())) : reject(timedOut());
    work.then(resolve, reject).finally(() => timer?.cancel());
  });
}
