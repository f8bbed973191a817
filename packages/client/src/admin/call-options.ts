import type { CallLimits, Cluster } from "../connection/cluster.ts";
import { wholeNumberOption } from "../options.ts";

export interface CallOptions {
  /** The longest time for the call, retries included. 30 000 ms by default. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
  /** For the command line, which reports a broker that is down within seconds but waits for a distant one. See `CallLimits.silenceMs`.
   * @internal */
  readonly silenceMs?: number;
  /**
   * Sends the call to the broker with this node id, although any broker could answer it. See `CallLimits.node`.
   * @internal
   */
  readonly atBroker?: number;
  /**
   * Turns retries off, for a caller that wants to learn the state of a broker from the broker's error.
   * @internal
   */
  readonly once?: boolean;
  /**
   * For the cluster's verdict, which needs more facts than Kafka's responses have. See `CallLimits.native`.
   * @internal
   */
  readonly native?: boolean;
}

/** Validates the options of an admin call, and converts them for `Cluster.call`.
 * @throws OptionError when `timeoutMs` is out of range */
export function callLimits(options: CallOptions): CallLimits {
  // `options` is destructured here and not in the parameter list. The published declaration of this function would otherwise name the
  // internal options, which are stripped from the published `CallOptions`.
  const { timeoutMs, silenceMs, signal, atBroker, once, native } = options;
  // The third argument of `wholeNumberOption` is the default value, which is never used here.
  return {
    timeoutMs:
      timeoutMs === undefined ? undefined : wholeNumberOption("timeoutMs", timeoutMs, timeoutMs, { min: 1, max: 86_400_000, unit: "ms" }),
    silenceMs,
    signal,
    ...(atBroker !== undefined && { node: atBroker }),
    ...(once !== undefined && { once }),
    ...(native !== undefined && { native }),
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
  { timeoutMs = cluster.requestTimeoutMs, silenceMs, signal, native }: CallLimits,
): () => RemainingLimits {
  const { clock } = cluster.host;
  const untilMs = clock.monotonicMs() + timeoutMs;
  return () => ({ timeoutMs: Math.max(1, Math.ceil(untilMs - clock.monotonicMs())), silenceMs, signal, native });
}
