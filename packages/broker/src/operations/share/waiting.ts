import { onAbort } from "@ottla/host";
import type { Components } from "../components.ts";

/** The longest wait of a request of a share group's member, whatever it asks for. */
export const WAIT_MAX_MS = 300_000;

/** Waits in the lists of share partitions, such as `waitingFetches`, until one of them wakes the request.
 * @returns false if the time has run out or a signal has aborted first */
export async function waitIn(
  { timeouts }: Components<"timeouts">,
  lists: readonly Set<() => void>[],
  signals: readonly AbortSignal[],
  waitMs: number,
): Promise<boolean> {
  if (signals.some(({ aborted }) => aborted)) return false;
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const wake = (): void => resolve(true);
  const end = (): void => resolve(false);
  const timer = timeouts.after(waitMs, end);
  const stopListening = signals.map((signal) => onAbort(signal, end));
  for (const list of lists) list.add(wake);
  const isWoken = await promise;
  for (const list of lists) list.delete(wake);
  for (const stop of stopListening) stop();
  timer.cancel();
  return isWoken;
}
