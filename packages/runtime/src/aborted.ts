import { dialFailureTexts, NetworkError, type Reason } from "./network.ts";

/** The error with which `Network.dial` and `Network.probe` reject when their signal aborts: `timeout` for a deadline, `closed-here`
 * when the caller stopped waiting. */
export function dialAbortedError(peer: string, signal: AbortSignal): NetworkError {
  const timedOut = signal.reason instanceof Error && signal.reason.name === "TimeoutError";
  const reason: Reason = timedOut
    ? { kind: "timeout", ...dialFailureTexts(peer, `did not answer in time: ${signal.reason.message}`) }
    : { kind: "closed-here", message: `connecting to ${peer} was cancelled` };
  return new NetworkError(reason);
}
