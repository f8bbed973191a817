import { pb } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";

const MINUTE_MS = 60_000;

/** The cluster's `offsets.retention.minutes`, as far as a consumer can learn it. */
export class OffsetRetention {
  readonly #cluster: Cluster;
  /** Applications that log in rarely have the permission to read a broker's settings, and brokers log each denial. */
  #mayAsk: boolean;
  #knownMs: number | null = null;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#mayAsk = !cluster.hasIdentity;
  }

  /** The value of `offsets.retention.minutes`, in milliseconds, from the last successful request; null if there has been none. */
  get knownMs(): number | null {
    return this.#knownMs;
  }

  /** Returns the retention time. If no broker tells it now, returns the last one that a broker has told, or else null. */
  async readMs(signal: AbortSignal): Promise<number | null> {
    const [node] = this.#cluster.metadata.brokers.keys();
    if (!this.#mayAsk || node === undefined) return this.#knownMs;
    const resources = [{ type: pb.ResourceType.RESOURCE_BROKER, name: String(node), keys: ["offsets.retention.minutes"] }];
    const call = this.#cluster.call("describeConfigs", { case: "describeConfigs", value: { resources } }, { node, signal });
    // After a failure such as a timeout, the next call asks again. After a refusal it does not.
    const described = (await call.catch(() => null))?.resources[0];
    if (described !== undefined && described.errorCode !== 0) this.#mayAsk = false;
    const minutes = Number(described?.configs[0]?.value);
    if (minutes > 0) this.#knownMs = minutes * MINUTE_MS;
    return this.#knownMs;
  }
}
