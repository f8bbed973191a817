import { type Clock, delay, type Logger, type ObjectStore, ObjectStoreError } from "@ottla/host";

/** The pauses between the attempts of a request. */
const PAUSES_MS = [100, 400, 1000, 2000, 4000, 8000, 15_000];

/** Repeats the requests of a store while it is unavailable, so that a restore of hours survives a short outage. */
export function retryingStore(store: ObjectStore, clock: Clock, logger: Logger): ObjectStore {
  let warnedMs = -Infinity;
  const pause = async (error: unknown, attempt: number, signal: AbortSignal): Promise<void> => {
    const pauseMs = PAUSES_MS[attempt];
    if (pauseMs === undefined || !(error instanceof ObjectStoreError) || error.kind !== "unavailable") throw error;
    if (pauseMs >= 1000 && clock.monotonicMs() - warnedMs > 10_000) {
      warnedMs = clock.monotonicMs();
      logger.warn({}, `${error.message}; trying again`);
    }
    await delay(clock, pauseMs, signal);
  };
  const retry = async <T>(request: () => Promise<T>, signal: AbortSignal): Promise<T> => {
    for (let attempt = 0; ; attempt++) {
      try {
        return await request();
      } catch (error) {
        await pause(error, attempt, signal);
      }
    }
  };
  return {
    url: store.url,
    put: (key, parts, signal) => retry(() => store.put(key, parts, signal), signal),
    get: (key, range, signal) => retry(() => store.get(key, range, signal), signal),
    remove: (keys, signal) => retry(() => store.remove(keys, signal), signal),
    async *list(prefix, after, signal) {
      for (let [last, attempt] = [after, 0]; ; attempt++) {
        try {
          for await (const object of store.list(prefix, last, signal)) {
            [last, attempt] = [object.key, 0];
            yield object;
          }
          return;
        } catch (error) {
          await pause(error, attempt, signal);
        }
      }
    },
    close: () => store.close(),
  };
}
