import { delay } from "@ottla/runtime";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { DrainProgress } from "./api.ts";
import { describeCluster } from "./cluster.ts";
import { drain } from "./replicas.ts";

/** How long a stuck drain waits for an offline broker. A broker that is being restarted returns within this time. */
const OFFLINE_TIMEOUT_MS = 30_000;
/**
 * How many polls in a row must find the drain stuck with no broker offline. One is not enough, because a broker may be going offline or
 * coming back just then.
 */
const MIN_OBSERVATIONS = 2;

/**
 * Moves all replicas off a broker, and yields the progress until no replica is left, or until the drain is stuck: none of the replicas left
 * can move.
 * @param rate the bytes per second that a leader may send to each new replica; 0 for no limit
 */
export async function* drainUntilDone(
  cluster: Cluster,
  nodeId: number,
  rate: number,
  intervalMs: number,
  limits: CallLimits,
): AsyncGenerator<DrainProgress, void> {
  const { clock } = cluster.host;
  const detector = new StuckDrainDetector();
  for (;;) {
    const offline = await countOfflineBrokers(cluster, nodeId, limits);
    // The first call starts the drain; later calls return its progress.
    const progress = await drain(cluster, { nodeId, rate, cancel: false }, limits);
    yield progress;
    if (progress.replicasLeft === 0 || detector.isStuck(progress, offline, clock.monotonicMs())) return;
    await delay(clock, intervalMs, limits.signal ?? cluster.closing);
  }
}

/** Decides whether a drain is stuck permanently, or only until an offline broker returns. */
class StuckDrainDetector {
  #observations = 0;
  #sinceMs: number | null = null;

  /** @param offline the number of offline brokers, counted before `progress` was requested */
  isStuck({ replicasLeft, stuck }: DrainProgress, offline: number, nowMs: number): boolean {
    if (stuck.length < replicasLeft) {
      this.#observations = 0;
      this.#sinceMs = null;
      return false;
    }
    this.#observations = offline === 0 ? this.#observations + 1 : 0;
    this.#sinceMs ??= nowMs;
    return this.#observations >= MIN_OBSERVATIONS || nowMs - this.#sinceMs >= OFFLINE_TIMEOUT_MS;
  }
}

/** Counts the registered brokers that are not live, without the one that is drained. */
async function countOfflineBrokers(cluster: Cluster, drained: number, limits: CallLimits): Promise<number> {
  const { nodes } = await describeCluster(cluster, limits);
  return nodes.filter(({ nodeId, broker, fenced, shuttingDown }) => broker && nodeId !== drained && (fenced || shuttingDown)).length;
}
