import { uuidFromBytes, type pb, type Uuid } from "@ottla/protocol";
import { serverAssignor, type GroupSettings } from "./settings.ts";

/** The member epochs with a special meaning (KIP-848). */
export const JOIN_EPOCH = 0;
const LEAVE_EPOCH = -1;
/** Sent by a static member, which keeps its partitions until it rejoins or its session expires. */
const TEMPORARY_LEAVE_EPOCH = -2;

interface HeartbeatRequest {
  readonly case: "consumerHeartbeat";
  readonly value: pb.ConsumerHeartbeatCall;
}

/**
 * Builds the heartbeat requests of a group member. A full heartbeat has all fields; any other has only the fields that changed since the
 * last one.
 */
export class HeartbeatRequests {
  readonly #settings: GroupSettings;
  #held: readonly pb.TopicPartitions[] = [];
  /** See {@link acknowledge}. */
  #acknowledged: readonly pb.TopicPartitions[] = [];
  /** Whether `held` has changed since the last heartbeat. */
  #heldChanged = false;
  #tasksChanged = false;
  #matched: readonly string[] | null = null;
  #matchedChanged = false;
  /** Whether joining may replace a former process with the same instance id, even if the session of that process has not expired. */
  takesOver = false;
  /** The transactional id with which this process writes. When the process dies, the cluster aborts its open transaction. */
  transactionalId = "";

  constructor(settings: GroupSettings) {
    this.#settings = settings;
  }

  /** The partitions that the member holds. */
  set held(held: readonly pb.TopicPartitions[]) {
    this.#held = held;
    this.#heldChanged = true;
  }

  /**
   * Reports the partitions of an assignment as held even before the consumer has started them. Kafka would otherwise give them to another
   * member without revoking them. It also waits for a report after each revocation, even of a partition that was never started.
   */
  acknowledge(assignment: readonly pb.TopicPartitions[]): void {
    const before = this.#acknowledged;
    this.#acknowledged = assignment;
    this.#heldChanged ||= countOf(before) !== countOf(assignment) || countOf(union(before, assignment)) !== countOf(before);
  }

  onTasksChanged(): void {
    this.#tasksChanged = true;
  }

  /** The topics to subscribe to in place of a regular expression that the cluster cannot evaluate; null to send the expression. */
  set matched(names: readonly string[] | null) {
    this.#matched = names;
    this.#matchedChanged = names !== null;
  }

  get sendsPattern(): boolean {
    return this.#settings.pattern !== "" && this.#matched === null;
  }

  /** Whether there is a change that no heartbeat has reported. */
  get hasChanges(): boolean {
    return this.#heldChanged || this.#tasksChanged || this.#matchedChanged;
  }

  /** Called when the membership has ended. */
  clearHeld(): void {
    this.#held = [];
    this.#acknowledged = [];
    this.#heldChanged = false;
  }

  /** Builds the next heartbeat.
   * @param waitMs how long the broker may wait for a new assignment before it answers */
  next(memberId: string, memberEpoch: number, waitMs: number, isFull: boolean): HeartbeatRequest {
    const { names, pattern, rebalanceTimeoutMs, stream } = this.#settings;
    const assignor = stream === null ? serverAssignor(this.#settings) : "tasks";
    const held = { topics: memberEpoch === JOIN_EPOCH ? [] : union(this.#held, this.#acknowledged) };
    const subscription = { topics: [...(this.#matched ?? names)], pattern: this.sendsPattern ? pattern : "", assignor };
    const fields =
      isFull || this.#matchedChanged
        ? { rebalanceTimeoutMs, subscription, held, takesOver: this.takesOver, tasks: stream?.tasks() }
        : { ...(this.#heldChanged && { held }), ...(this.#tasksChanged && { tasks: stream?.tasks() }) };
    this.#heldChanged = false;
    this.#tasksChanged = false;
    this.#matchedChanged = false;
    return this.#request(memberId, { memberEpoch, waitMs, ...fields });
  }

  /** Builds the heartbeat that leaves the group. A static member leaves only temporarily, unless its option `returns` is false. */
  leaveRequest(memberId: string): HeartbeatRequest {
    const { instanceId, returns } = this.#settings;
    return this.#request(memberId, { memberEpoch: instanceId === undefined || !returns ? LEAVE_EPOCH : TEMPORARY_LEAVE_EPOCH });
  }

  #request(memberId: string, fields: Partial<pb.ConsumerHeartbeatCall>): HeartbeatRequest {
    const { group, instanceId, rack, disconnectTimeoutMs } = this.#settings;
    const defaults = {
      memberEpoch: JOIN_EPOCH,
      rebalanceTimeoutMs: 0,
      subscription: undefined,
      held: undefined,
      waitMs: 0,
      // This client never sets the `same…` flags, which would tell the controller to keep that part of the former subscription.
      sameTopics: false,
      samePattern: false,
      sameAssignor: false,
      takesOver: false,
      // How long after a broken connection the member's partitions go to others; 0: only when its session expires.
      disconnectTimeoutMs,
      transactionalId: this.transactionalId,
      tasks: undefined,
    };
    return { case: "consumerHeartbeat", value: { group, memberId, instanceId, rack, ...defaults, ...fields } };
  }
}

function union(...lists: (readonly pb.TopicPartitions[])[]): pb.TopicPartitions[] {
  const topics = new Map<Uuid, pb.TopicPartitions>();
  for (const { topicId, partitions } of lists.flat()) {
    const id = uuidFromBytes(topicId);
    topics.set(id, { topicId, partitions: [...new Set([...(topics.get(id)?.partitions ?? []), ...partitions])] });
  }
  return [...topics.values()];
}

function countOf(topics: readonly pb.TopicPartitions[]): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
}
