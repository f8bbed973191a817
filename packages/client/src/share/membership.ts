import { backoffMs, delay, messageOf } from "@ottla/runtime";
import { type pb, ProtocolError, RECLAIMING_MEMBER_PREFIX, uuidFromBytes, uuidToText } from "@ottla/protocol";
import { type Cluster, untilSilentFor } from "../connection/cluster.ts";
import { GroupError } from "../errors.ts";
import { needsExtensionsError } from "../transport/unsupported.ts";
import type { ShareSettings, ShareRunSettings } from "./options.ts";

/** The member epochs with which a heartbeat joins and leaves the group (KIP-932). */
const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
const HEARTBEAT_SILENCE_MS = 5_000;
const LEAVE_SILENCE_MS = 2_000;
/** Most workers have closed by this time, and need no further heartbeat. */
const CLOSING_HEARTBEAT_AFTER_MS = 5_000;
const RETRY = { firstMs: 100, maxMs: 5_000 };

/** Keeps a consumer in its share group by sending heartbeats, and receives its assigned partitions. */
export class Membership {
  readonly id: string;
  readonly #cluster: Cluster;
  readonly #settings: ShareSettings;
  /** The settings that the group gets if this member creates it. */
  readonly #initialConfigs: pb.ConfigEntry[];
  #epoch = JOIN_EPOCH;
  /** The topics that the next heartbeat subscribes to. */
  topics: readonly string[];

  constructor(cluster: Cluster, settings: ShareSettings, { keepsOrder, deliveryLimit }: ShareRunSettings) {
    this.#cluster = cluster;
    this.#settings = settings;
    this.topics = settings.names;
    this.id = RECLAIMING_MEMBER_PREFIX + uuidToText(uuidFromBytes(cluster.host.random.uuid()));
    this.#initialConfigs = [
      { name: "share.auto.offset.reset", value: settings.offsetReset },
      { name: "share.isolation.level", value: "read_committed" },
      { name: "share.order", value: keepsOrder ? "key" : "none" },
      // This limit applies to Kafka's share consumers in the group, which share the delivery counts with this worker.
      { name: "share.delivery.count.limit", value: String(deliveryLimit) },
    ];
  }

  /** Sends heartbeats until the signal aborts.
   * @param onAssigned called with the partitions to fetch from, when they may have changed
   * @throws GroupError when the cluster refuses to let the consumer join the group */
  async heartbeatUntilAborted(onAssigned: (topics: readonly pb.TopicPartitions[]) => void, signal: AbortSignal): Promise<void> {
    const { metadata, host } = this.#cluster;
    const { clock, random } = host;
    for (let failures = 0; !signal.aborted;) {
      let pauseMs: number;
      try {
        const { memberEpoch, heartbeatIntervalMs, assignment } = await this.#heartbeat(this.#epoch, HEARTBEAT_SILENCE_MS);
        this.#epoch = memberEpoch;
        if (assignment !== undefined && !signal.aborted) {
          // The controller also sends the assignment after a leader change, and the new leader waits for this member to reclaim its locks.
          metadata.refresh().catch(() => {}); // the refresh logs its error
          onAssigned(assignment.topics);
        }
        [failures, pauseMs] = [0, heartbeatIntervalMs];
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof ProtocolError)) throw error;
        if (error.error === "UNKNOWN_MEMBER_ID") this.#epoch = JOIN_EPOCH;
        else if (!error.retriable) throw this.#joinError(error);
        pauseMs = backoffMs(random, ++failures, RETRY);
      }
      await delay(clock, pauseMs, signal).catch(() => {});
    }
  }

  /** Keeps a closing worker in the group while its last jobs run, because a new leader waits only for the locks of members. */
  async stayUntilAborted(signal: AbortSignal): Promise<void> {
    try {
      await delay(this.#cluster.host.clock, CLOSING_HEARTBEAT_AFTER_MS, signal);
      if (this.#epoch !== JOIN_EPOCH) await this.heartbeatUntilAborted(() => {}, signal);
    } catch {
      // The jobs have ended, or they go on without the membership.
    }
  }

  async leave(): Promise<void> {
    const { logger } = this.#cluster;
    try {
      await this.#heartbeat(LEAVE_EPOCH, LEAVE_SILENCE_MS);
    } catch (error) {
      logger.info(
        { group: this.#settings.group, error: messageOf(error) },
        "cannot leave the share group; the member will be removed when its session times out",
      );
    }
  }

  #heartbeat(memberEpoch: number, silenceMs: number): Promise<pb.ShareHeartbeatAnswer> {
    const { group } = this.#settings;
    // After a controller election, a member is known only from its heartbeats, so every heartbeat carries all fields.
    const value = { group, memberId: this.id, memberEpoch, rack: "", topics: [...this.topics], initialConfigs: this.#initialConfigs };
    return this.#cluster.call("shareHeartbeat", { case: "shareHeartbeat", value }, untilSilentFor(silenceMs));
  }

  #joinError(cause: ProtocolError): GroupError {
    const { group } = this.#settings;
    if (!this.#cluster.traits.hasExtensions && cause.error === "UNSUPPORTED_VERSION")
      return new GroupError(cause.error, group, needsExtensionsError(`shareGroup "${group}"`).message, cause);
    return new GroupError(cause.error, group, `Cannot join share group "${group}": ${cause.message}`, cause);
  }
}
