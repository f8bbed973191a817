import { delay } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import { isDenied } from "../access/is-denied.ts";
import type { Admin } from "../admin.ts";
import type { ControllerOutage } from "./api.ts";
import { findControllerOutage } from "./find-outage.ts";

const CHECK_INTERVAL_MS = 1_000;

/**
 * During an outage of the controllers, a call gives up after it has failed or stayed unanswered for this long. A broker that finds that a
 * partition's leader has died delays its metadata responses for up to 2 s, so this time must be well above 2 s.
 */
const OUTAGE_SILENCE_MS = 4_000;

export interface OutageGuardOptions {
  readonly signal: AbortSignal;
  /** Called with the result of each check, which is null while the brokers have contact with the controllers. */
  readonly onChecked: (outage: ControllerOutage | null) => void;
  /** Whether calls keep retrying until their timeout during an outage, for a user who wants to wait for the controllers. */
  readonly keepsTimeouts?: boolean;
}

/**
 * Runs `work`, and checks before and during it whether the brokers have lost contact with the controllers. While the controllers seem to
 * have no majority, all calls of the client end within seconds instead of retrying until their timeout, so that a command can show the
 * results that it has. `work` must only read, because a change that is cut short would have an unknown outcome.
 */
export async function guardAgainstOutage<T>(
  cluster: Cluster,
  admin: Admin,
  options: OutageGuardOptions,
  work: () => Promise<T>,
): Promise<T> {
  if (!cluster.isOttla || (await isDenied(cluster, { operation: "describe" }, options.signal))) return await work();
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  const check = async (): Promise<void> => {
    const outage = await findControllerOutage(admin, { signal });
    // While an election may be under way, or another broker can answer, a call keeps its whole timeout.
    const isRetryingFutile = outage?.cause === "no-majority" || outage?.cause === "unknown";
    cluster.maxSilenceMs =
      isRetryingFutile && !options.keepsTimeouts ? cluster.withRoundTrips(OUTAGE_SILENCE_MS) : Number.POSITIVE_INFINITY;
    options.onChecked(outage);
  };
  await check();
  // Brokers notice an outage only after some seconds, so the first check misses an outage that has just begun. We therefore keep checking.
  const watching = (async (): Promise<void> => {
    try {
      for (;;) {
        await delay(cluster.host.clock, CHECK_INTERVAL_MS, signal);
        await check();
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  })();
  try {
    return await Promise.race([work(), watching.then(() => new Promise<never>(() => {}))]);
  } finally {
    ended.abort();
    cluster.maxSilenceMs = Number.POSITIVE_INFINITY;
  }
}
