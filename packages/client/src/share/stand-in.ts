import { pb } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { MemberInfo } from "./lock-thread.ts";
import { StartedRecords } from "./started-records.ts";

const SILENCE_MS = 5_000;

/**
 * Sends the requests of the lock thread for one member of a share group. No method rejects: a failed renewal is followed by the next one,
 * and a member releases its unstarted records itself when its event loop runs again.
 */
export class StandIn {
  readonly #cluster: Cluster;
  readonly #started: StartedRecords;
  #isReleasing = false;

  constructor(cluster: Cluster, started: SharedArrayBuffer) {
    this.#cluster = cluster;
    this.#started = new StartedRecords(started);
  }

  async renewLocks({ group, memberId, nodes }: MemberInfo): Promise<void> {
    await this.#callAll(nodes, { group, memberId, keepsAll: true });
  }

  /** Takes over if the member allows that, and has the brokers release the records that it has not started.
   * @returns whether it took over */
  async releaseUnstarted({ group, memberId, nodes }: MemberInfo, isStillBlocked: () => boolean): Promise<boolean> {
    if (this.#isReleasing || !this.#started.isTakeoverAllowed) return false;
    this.#isReleasing = true;
    try {
      // The member cannot work during a takeover, so that must not wait for brokers that have left the cluster.
      await this.#cluster.metadata.refresh().catch(() => {});
      if (!isStillBlocked()) return false;
      const live = nodes.filter((node) => this.#cluster.connection(node) !== undefined);
      const started = this.#started.beginTakeover();
      if (started !== null) await this.#callAll(live, { group, memberId, releasesUnstarted: true, started });
      this.#started.endTakeover();
      return true;
    } finally {
      this.#isReleasing = false;
    }
  }

  async #callAll(nodes: readonly number[], fields: Partial<pb.ShareAcknowledgeCall>): Promise<void> {
    const call = { case: "shareAcknowledge", value: pb.ShareAcknowledgeCall.create(fields) } as const;
    await Promise.allSettled(nodes.map((node) => this.#cluster.call("shareAcknowledge", call, { node, silenceMs: SILENCE_MS })));
  }
}
