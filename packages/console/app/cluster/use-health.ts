import type { ClusterHealth } from "@ottla/client";
import { callAdminWithin } from "../api.ts";
import { type Polled, usePolled } from "../use-polled.ts";
import { usePollInterval } from "./poll-interval.ts";

/** Longer than the verdict takes while some nodes are silent. */
const HEALTH_TIMEOUT_MS = 20_000;

/** Polls the health of the cluster. Unlike `describeCluster`, it tells whether the nodes answer and whether the metadata is current. */
export function useHealth(): Polled<ClusterHealth> & { readonly intervalMs: number } {
  const interval = usePollInterval();
  const load = async (): Promise<ClusterHealth> => {
    const found = await callAdminWithin(HEALTH_TIMEOUT_MS, "describeHealth");
    interval.adaptTo(found.partitions);
    return found;
  };
  return { ...usePolled(load, interval.ms, "health"), intervalMs: interval.ms };
}
