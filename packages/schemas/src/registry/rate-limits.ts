import { type Clock, delay, doublingMs, nodeClock } from "@ottla/runtime";
import type { RegistryTransport } from "./http.ts";

/** How a `SchemaRegistry` deals with a registry that limits the rate of requests. */
export interface RateLimitOptions {
  /** How long one call may wait in all. */
  readonly maxWaitMs: number;
  /** Called before each wait. */
  readonly onWait?: (ms: number) => void;
  /** By default the real one. */
  readonly clock?: Clock;
}

const BACKOFF = { firstMs: 250, maxMs: 8_000 };

/** Repeats a request that the registry has turned away for now. It has not run such a request, so any method can be repeated. */
export function waitingOutRateLimits(
  transport: RegistryTransport,
  { maxWaitMs, onWait, clock = nodeClock }: RateLimitOptions,
): RegistryTransport {
  return async (request, signal) => {
    for (let attempt = 0, waitedMs = 0; ; attempt++) {
      const response = await transport(request, signal);
      const { status, retryAfterMs } = response;
      if (status !== 429 && !(status === 503 && retryAfterMs !== undefined)) return response;
      const waitMs = Math.max(retryAfterMs ?? 0, doublingMs(attempt + 1, BACKOFF));
      waitedMs += waitMs;
      if (waitedMs > maxWaitMs) return response;
      onWait?.(waitMs);
      await delay(clock, waitMs, signal);
    }
  };
}
