/** How often a condition is polled while a test waits for it. */
const POLL_MS = 15;
/** How long it may take to find out why a wait has timed out. */
const EXPLAIN_MS = 1000;

/** Polls `check` until it returns a value.
 * @param check returns undefined to keep waiting; it is called at least once, and its signal aborts on timeout
 * @param explain returns the message of the timeout error
 * @throws Error on timeout */
export async function pollUntil<T>(
  timeoutMs: number,
  check: (signal: AbortSignal) => Promise<T | undefined>,
  explain: (signal: AbortSignal) => Promise<string>,
): Promise<T> {
  const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
  while (!signal.aborted) {
    const found = await check(signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    if (found !== undefined) return found;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  throw new Error(await timeoutMessage(explain));
}

/** Returns the message for a wait that has timed out, or a general one if the brokers do not answer in time. */
export async function timeoutMessage(explain: (signal: AbortSignal) => Promise<string>): Promise<string> {
  const signal = AbortSignal.timeout(EXPLAIN_MS);
  return explain(signal).catch((error: unknown) => {
    if (signal.aborted) return "The brokers do not answer";
    throw error;
  });
}

export function seconds(ms: number): string {
  return `${Number((ms / 1000).toFixed(1))} s`;
}
