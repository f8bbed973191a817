import { pb } from "@ottla/protocol";
import { delay, errorLogger } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import type { GroupSettings } from "./settings.ts";

/**
 * How long a consumer waits for partitions before that is logged. A rebalance is usually faster, unless the previous owner is slow or has
 * died.
 */
const REPORT_AFTER_MS = 2_000;
/** A distant consumer waits this many round trips longer, in which the previous owner commits and the group rebalances twice. */
const REBALANCE_ROUND_TRIPS = 20;
/** Without long polls, the previous owner and then this consumer each learn of the rebalance at their next heartbeat, by default in 5 s. */
const TWO_HEARTBEATS_MS = 10_000;
/** How many members the message names. */
const MAX_NAMED_MEMBERS = 3;

/** When a consumer has joined its group but gets no partitions, logs which members own them. Those members may be dead processes. */
export class NoPartitionsWatch {
  readonly #cluster: Cluster;
  readonly #group: GroupSettings;
  readonly #isWaiting: () => boolean;
  #running: AbortController | null = null;

  constructor(cluster: Cluster, group: GroupSettings, isWaiting: () => boolean, closing: AbortSignal) {
    this.#cluster = cluster;
    this.#group = group;
    this.#isWaiting = isWaiting;
    closing.addEventListener("abort", () => this.stop(), { once: true });
  }

  start(): void {
    this.stop();
    this.#running = new AbortController();
    // The watch fails if the user may not describe the group. Then nothing is logged.
    void this.#watch(this.#running.signal).catch(() => {});
  }

  stop(): void {
    this.#running?.abort();
    this.#running = null;
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { host, logger } = this.#cluster;
    const { group } = this.#group;
    if (!this.#isWaiting()) return;
    const heartbeatsMs = this.#cluster.traits.holdsHeartbeats ? 0 : TWO_HEARTBEATS_MS;
    await delay(host.clock, REPORT_AFTER_MS + heartbeatsMs + REBALANCE_ROUND_TRIPS * this.#cluster.progress.roundTripMs, signal);
    if (!this.#isWaiting()) return;
    const { groups } = await this.#cluster.call("describeGroups", { case: "describeGroups", value: { groups: [group] } }, { signal });
    const owners = (groups[0]?.members ?? [])
      .map((member) => ({ ...member, count: member.assigned.flatMap(({ partitions }) => partitions).length }))
      .filter(({ count }) => count > 0);
    if (owners.length === 0 || !this.#isWaiting()) return;
    const names = owners.slice(0, MAX_NAMED_MEMBERS).map(({ clientId, clientHost, instanceId, count }) => {
      const who = instanceId === undefined ? clientId || "a client" : `${clientId || "a client"} (instanceId "${instanceId}")`;
      return `${who} at ${clientHost} has ${count} of them`;
    });
    if (owners.length > MAX_NAMED_MEMBERS) names.push(`${owners.length - MAX_NAMED_MEMBERS} more members have the rest`);
    const advice = this.#cluster.traits.removesDisconnectedMembers
      ? "if that process was killed, its partitions are reassigned within seconds; if its machine or network failed, or it has an instanceId, they are reassigned when its session expires"
      : "if that process was killed, its partitions are reassigned when its session expires";
    const text = `the consumer waits for partitions of group "${group}": ${names.join(", ")}; ${advice}`;
    // In a stable group no partition is due to this consumer. It is a standby, as in every group with more members than partitions.
    if (groups[0]?.state === pb.GroupState.STABLE_GROUP) logger.info({ group }, text);
    // The default logger shows only errors, as process warnings, so the text is logged as an error there.
    else if (logger === errorLogger) logger.error({}, text);
    else logger.warn({ group }, text);
  }
}
