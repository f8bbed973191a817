import { errorName, kafka } from "@ottla/protocol";
import { type Cluster, untilSilentFor } from "../../../connection/cluster.ts";
import type { TopicPartition } from "../../../records.ts";
import type { GroupSettings } from "../settings.ts";
import type { KafkaAttempt } from "../../../kafka/attempt.ts";
import type { EncodedAssignment, OfferedAssignor } from "./assignor.ts";
import { fromNamed, toNamed, type JoinedMember } from "./group-leader.ts";

const PROTOCOL_TYPE = "consumer";
/** The time for a response, on top of the time for which the coordinator may wait for other members. */
const RESPONSE_TIMEOUT_MS = 10_000;
const LEAVE_SILENCE_MS = 5_000;
/** The first versions with an instance id. */
const STATIC_VERSION = { joinGroup: 5, leaveGroup: 3 };

/** The generation of a member that has none. */
export const NO_GENERATION = -1;

export interface Subscription {
  readonly topics: readonly string[];
  readonly owned: readonly TopicPartition[];
  readonly generation: number;
}

export interface JoinResponse {
  readonly generationId: number;
  readonly protocolName: string | null;
  /** Empty in a group that has members of the consumer protocol, where the coordinator assigns. */
  readonly leader: string;
  /** True for a static leader that has replaced its former process: the group keeps its assignment (KIP-814). */
  readonly skipAssignment: boolean;
  readonly members: readonly JoinedMember[];
}

/** The requests of one classic member. Except for {@link leave}, each makes a single attempt and throws the error code of its response. */
export class ClassicRequests {
  readonly #cluster: Cluster;
  readonly #settings: GroupSettings;
  readonly #to: { readonly group: string };
  /** Empty until the coordinator has chosen it. */
  memberId = "";

  constructor(cluster: Cluster, settings: GroupSettings) {
    this.#cluster = cluster;
    this.#settings = settings;
    this.#to = { group: settings.group };
  }

  /** @throws ProtocolError MEMBER_ID_REQUIRED once {@link memberId} is set for the next attempt (KIP-394) */
  join(assignors: readonly OfferedAssignor[], { topics, owned, generation }: Subscription, signal: AbortSignal): Promise<JoinResponse> {
    const { sessionTimeoutMs, rebalanceTimeoutMs, rack, instanceId } = this.#settings;
    const subscription = { topics: [...topics], ownedPartitions: toNamed(owned), generationId: generation, rackId: rack || null };
    const protocols = assignors.map((assignor) => ({
      name: assignor.name,
      metadata:
        "assignRaw" in assignor
          ? assignor.subscription(topics)
          : kafka.encodeSubscription({ ...subscription, userData: assignor.userData?.(generation) ?? null }),
    }));
    const request = { ...this.#ids, sessionTimeoutMs, rebalanceTimeoutMs, protocolType: PROTOCOL_TYPE, protocols };
    return this.#once("JoinGroup", rebalanceTimeoutMs + RESPONSE_TIMEOUT_MS, signal, async (attempt) => {
      const minVersion = instanceId === undefined ? 1 : STATIC_VERSION.joinGroup;
      const response = await attempt.request(kafka.apis.joinGroup, request, { to: this.#to, lane: "parked", minVersion });
      signal.throwIfAborted();
      if (response.errorCode === 0 || errorName(response.errorCode) === "MEMBER_ID_REQUIRED") this.memberId = response.memberId;
      this.#check(attempt, response.errorCode, "JoinGroup");
      return response;
    });
  }

  /** @param assignment empty unless this member leads
   * @returns the partitions of this member */
  sync({ generationId, protocolName }: JoinResponse, assignment: EncodedAssignment, signal: AbortSignal): Promise<TopicPartition[]> {
    const assignments = [...assignment].map(([memberId, bytes]) => ({ memberId, assignment: bytes }));
    const request = { ...this.#ids, generationId, protocolType: PROTOCOL_TYPE, protocolName, assignments };
    return this.#once("SyncGroup", this.#settings.rebalanceTimeoutMs + RESPONSE_TIMEOUT_MS, signal, async (attempt) => {
      const response = await attempt.request(kafka.apis.syncGroup, request, { to: this.#to, lane: "parked" });
      this.#check(attempt, response.errorCode, "SyncGroup");
      return fromNamed(kafka.decodeAssignment(response.assignment)?.assignedPartitions ?? []);
    });
  }

  heartbeat(generationId: number, signal: AbortSignal): Promise<void> {
    // Without a member id, the instance id would only be refused as that of another member.
    const request = { ...this.#ids, ...(this.memberId === "" && { groupInstanceId: null }), generationId };
    // A coordinator that hangs must leave time to find the next one within the session.
    const timeoutMs = Math.min(RESPONSE_TIMEOUT_MS, Math.ceil(this.#settings.sessionTimeoutMs / 3));
    return this.#once("Heartbeat", timeoutMs, signal, async (attempt) => {
      const { errorCode } = await attempt.request(kafka.apis.heartbeat, request, { to: this.#to, lane: "group" });
      this.#check(attempt, errorCode, "Heartbeat");
    });
  }

  /** Returns the partitions that the group has assigned to any of its members. */
  assignedInGroup(signal: AbortSignal): Promise<TopicPartition[]> {
    return this.#once("DescribeGroups", RESPONSE_TIMEOUT_MS, signal, async (attempt) => {
      const { groups } = await attempt.request(kafka.apis.describeGroups, { groups: [this.#to.group] }, { to: this.#to });
      const members = groups.flatMap((group) => group.members);
      return members.flatMap(({ memberAssignment }) => fromNamed(kafka.decodeAssignment(memberAssignment)?.assignedPartitions ?? []));
    });
  }

  /** Succeeds too if the group no longer has the member. */
  async leave(): Promise<void> {
    const { groupId, memberId, groupInstanceId } = this.#ids;
    const request = { groupId, memberId, members: [{ memberId, groupInstanceId }] };
    const minVersion = groupInstanceId === null ? 0 : STATIC_VERSION.leaveGroup;
    const send = async (attempt: KafkaAttempt): Promise<void> => {
      const { errorCode } = await attempt.request(kafka.apis.leaveGroup, request, { to: this.#to, lane: "group", minVersion });
      if (errorName(errorCode) !== "UNKNOWN_MEMBER_ID") this.#check(attempt, errorCode, "LeaveGroup");
    };
    await this.#cluster.callKafka("LeaveGroup", send, { silenceMs: LEAVE_SILENCE_MS });
  }

  get #ids(): { groupId: string; memberId: string; groupInstanceId: string | null } {
    return { groupId: this.#to.group, memberId: this.memberId, groupInstanceId: this.#settings.instanceId ?? null };
  }

  async #once<T>(name: string, timeoutMs: number, signal: AbortSignal, send: (attempt: KafkaAttempt) => Promise<T>): Promise<T> {
    const result = await this.#cluster.callKafka(name, send, {
      ...untilSilentFor(timeoutMs),
      attemptMs: timeoutMs,
      suspectAfterMs: timeoutMs,
      once: true,
      signal,
    });
    signal.throwIfAborted();
    return result;
  }

  #check(attempt: KafkaAttempt, errorCode: number, name: string): void {
    attempt.check(errorCode, `${name} failed`, { from: this.#to });
  }
}
