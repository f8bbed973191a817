import { delay } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import { SubscribedTopics } from "./subscribed-topics.ts";
import type { GroupSettings } from "./settings.ts";

/**
 * Evaluates a member's regular expression in the client, until the signal aborts. The cluster has RE2, which lacks lookarounds and
 * backreferences.
 * @param onNames called with the first result, and with each change
 */
export async function watchMatchedTopics(
  cluster: Cluster,
  settings: GroupSettings,
  onNames: (names: readonly string[]) => void,
  signal: AbortSignal,
): Promise<void> {
  const topics = new SubscribedTopics(cluster, settings);
  let reported: string | null = null;
  while (!signal.aborted) {
    try {
      await topics.refresh(signal);
      if (topics.names.join() !== reported) onNames(topics.names);
      reported = topics.names.join();
    } catch {
      // The heartbeats report a cluster that is down.
    }
    await delay(cluster.host.clock, topics.pollIntervalMs, signal).catch(() => {});
  }
}
