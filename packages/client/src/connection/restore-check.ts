import type { ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "./cluster.ts";

/** Finds out whether the cluster has lost what it had confirmed, as it does when a copy of its data directories is put back. */
export interface RestoreCheck {
  /** Whether the cluster may have restarted since the last check. */
  readonly isDue: boolean;
  check(limits: CallLimits): Promise<void>;
}

/** Runs a call, with the check before each attempt for which it is due. */
export async function withRestoreCheck<T>(
  { host, requestTimeoutMs }: Cluster,
  restore: RestoreCheck,
  limits: CallLimits,
  call: (limits: CallLimits) => Promise<T>,
): Promise<T> {
  const untilMs = host.clock.monotonicMs() + (limits.timeoutMs ?? requestTimeoutMs);
  const { onRetry: onCallRetry, ...shared } = limits;
  const remaining = (): CallLimits => ({ ...shared, timeoutMs: Math.max(1, Math.round(untilMs - host.clock.monotonicMs())) });
  for (;;) {
    if (restore.isDue) await restore.check(remaining());
    let interruption: ProtocolError | null = null;
    const onRetry = (error: ProtocolError): void => {
      onCallRetry?.(error);
      if (restore.isDue) throw (interruption = error);
    };
    try {
      return await call({ ...remaining(), onRetry });
    } catch (error) {
      if (error !== interruption || host.clock.monotonicMs() >= untilMs) throw error;
    }
  }
}
