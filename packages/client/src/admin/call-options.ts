import type { CallLimits, Cluster } from "../connection/cluster.ts";
import { wholeNumberOption } from "../options.ts";

export interface CallOptions {
  /** The longest time for the call, retries included. 30 000 ms by default. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** For the command line, which reports a broker that is down within seconds but waits for a distant one. See `CallLimits.silenceMs`.
   * @internal */
  readonly silenceMs?: number;
  /** The broker that must answer a call which any broker could answer. See `CallLimits.node`.
   * @internal */
  readonly atBroker?: number;
  /** Makes a single attempt, to learn the state of a broker from its error.
   * @internal */
  readonly once?: boolean;
}

/** Validates the options of an admin call, and converts them for `Cluster.call`.
 * @throws OptionError when `timeoutMs` is out of range */
export function callLimits(options: CallOptions): CallLimits {
  // Destructuring in the signature would put the internal options into the published types, which lack them.
  const { timeoutMs, silenceMs, signal, atBroker, once } = options;
  // The third argument of `wholeNumberOption` is the default value, which is never used here.
  return {
    timeoutMs:
      timeoutMs === undefined ? undefined : wholeNumberOption("timeoutMs", timeoutMs, timeoutMs, { min: 1, max: 86_400_000, unit: "ms" }),
    silenceMs,
    signal,
    ...(atBroker !== undefined && { node: atBroker }),
    ...(once !== undefined && { once }),
  };
}

/** Limits the wait for one broker, which may have died without being fenced yet, and leaves a distant one the caller's whole time. */
export function withMaxSilence<L extends Pick<CallLimits, "silenceMs">>(limits: L, silenceMs: number): L & { readonly silenceMs: number } {
  return { ...limits, silenceMs: Math.min(limits.silenceMs ?? silenceMs, silenceMs) };
}

export type RemainingLimits = CallLimits & { readonly timeoutMs: number };

/** Lets the steps of a call share its timeout.
 * @returns a function that gives the limits with the time that is left */
export function countdown(
  cluster: Cluster,
  { timeoutMs = cluster.requestTimeoutMs, silenceMs, signal }: CallLimits,
): () => RemainingLimits {
  const { clock } = cluster.host;
  const untilMs = clock.monotonicMs() + timeoutMs;
  return () => ({ timeoutMs: Math.max(1, Math.ceil(untilMs - clock.monotonicMs())), silenceMs, signal });
}
