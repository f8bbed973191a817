import { pb } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";

const MINUTE_MS = 60_000;
/** Assumed if the consumer cannot learn the cluster's retention time. It is far below the default of 7 days. */
const ASSUMED_RETENTION_MS = 30 * MINUTE_MS;
/** An offset is renewed at most two intervals after its commit. */
const INTERVALS_PER_RETENTION = 3;
/** Offsets then last for most of the retention time after the consumer stops, and `ottla group delete --idle-for 1d` spares them. */
const MAX_INTERVAL_MS = 6 * 60 * MINUTE_MS;

/** The cluster's `offsets.retention.minutes`, as far as a consumer can learn it. */
export class OffsetRetention {
  readonly #cluster: Cluster;
  /** Applications that log in rarely have the permission to read a broker's settings, and brokers log each denial. */
  #mayAsk: boolean;
  #retentionMs = ASSUMED_RETENTION_MS;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#mayAsk = !cluster.hasIdentity;
  }

  /** How often offsets are to be renewed. If no broker tells the retention time now, the last one that a broker has told counts. */
  async renewalIntervalMs(signal: AbortSignal): Promise<number> {
    const [node] = this.#cluster.metadata.brokers.keys();
    if (this.#mayAsk && node !== undefined) await this.#ask(node, signal);
    return Math.min(this.#retentionMs / INTERVALS_PER_RETENTION, MAX_INTERVAL_MS);
  }

  async #ask(node: number, signal: AbortSignal): Promise<void> {
    const resources = [{ type: pb.ResourceType.RESOURCE_BROKER, name: String(node), keys: ["offsets.retention.minutes"] }];
    const call = this.#cluster.call("describeConfigs", { case: "describeConfigs", value: { resources } }, { node, signal });
    // After a failure such as a timeout, the next call asks again. After a refusal it does not.
    const described = (await call.catch(() => null))?.resources[0];
    if (described !== undefined && described.errorCode !== 0) this.#mayAsk = false;
    const minutes = Number(described?.configs[0]?.value);
    if (minutes > 0) this.#retentionMs = minutes * MINUTE_MS;
  }
}
