import { delay, doublingMs } from "@ottla/runtime";
import { pb, ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../connection/cluster.ts";

/** The change has been made, so a broker that is down or lags for longer only ends the wait. */
const MAX_WAIT_MS = 5_000;
const BACKOFF = { firstMs: 5, maxMs: 250 };

/**
 * Waits until every live broker shows a change, so that the next call does not find the state before it.
 * @param isShown asks one broker, with the limits that it is given
 */
export async function waitForBrokers(
  cluster: Cluster,
  { timeoutMs = cluster.requestTimeoutMs, signal }: CallLimits,
  isShown: (atBroker: CallLimits) => Promise<boolean>,
): Promise<void> {
  if (cluster.traits.showsChangesImmediately) return;
  const { clock } = cluster.host;
  const startedMs = clock.monotonicMs();
  const leftMs = (): number => startedMs + Math.min(timeoutMs, cluster.withRoundTrips(MAX_WAIT_MS)) - clock.monotonicMs();
  const remaining = (): CallLimits => ({ timeoutMs: startedMs + timeoutMs - clock.monotonicMs(), silenceMs: leftMs(), signal });
  const giveUp = (error: unknown): void => {
    if (!(error instanceof ProtocolError) || signal?.aborted) throw error;
  };
  const waitFor = async (node: number): Promise<void> => {
    for (let attempt = 1; leftMs() > doublingMs(attempt, BACKOFF); attempt++) {
      if (await isShown({ ...remaining(), node, once: true })) return;
      await delay(clock, doublingMs(attempt, BACKOFF), signal);
    }
  };
  const answer = await cluster.call("metadata", { case: "metadata", value: pb.MetadataCall.create() }, remaining()).catch(giveUp);
  await Promise.all((answer?.brokers ?? []).map(({ nodeId }) => waitFor(nodeId).catch(giveUp)));
}
