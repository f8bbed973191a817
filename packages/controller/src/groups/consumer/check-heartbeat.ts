import { type pb, ProtocolError } from "@ottla/protocol";
import { checkGroupId } from "../group-id.ts";
import { assignors } from "./assignors.ts";
import { compilePattern } from "./subscriptions.ts";

/** The member epoch that a static member sends when it leaves temporarily. A consumer that leaves permanently sends -1. */
export const TEMPORARY_LEAVE_EPOCH = -2;

const MAX_TOPICS = 10_000;
/** The most partitions for which a member of a stream program may report that it has a ready copy of the state. */
const MAX_PREPARED = 10_000;
/** The same limit as for topic names. Kafka's clients enforce it too. */
const MAX_INSTANCE_ID_LENGTH = 249;

/** Validates the fields of a consumer group heartbeat (KIP-848).
 * @throws ProtocolError INVALID_GROUP_ID, INVALID_REQUEST, UNSUPPORTED_ASSIGNOR, INVALID_REGULAR_EXPRESSION */
export function checkHeartbeat(call: pb.ConsumerHeartbeatCall): void {
  checkGroupId(call.group);
  const refuse = (why: string): never => {
    throw new ProtocolError("INVALID_REQUEST", `Invalid heartbeat for group "${call.group}": ${why}`);
  };
  if (call.memberId === "") refuse("the consumer must choose its member id");
  if (call.instanceId === "") refuse("the instance id is empty; leave it out for a dynamic member");
  if ((call.instanceId?.length ?? 0) > MAX_INSTANCE_ID_LENGTH)
    refuse(`its instance id has ${call.instanceId?.length} characters, the limit is ${MAX_INSTANCE_ID_LENGTH}`);
  if (call.memberEpoch < TEMPORARY_LEAVE_EPOCH) refuse(`the epoch ${call.memberEpoch} is invalid: use 0 to join, -1 or -2 to leave`);
  if (call.memberEpoch === TEMPORARY_LEAVE_EPOCH && call.instanceId === undefined) refuse("only a static member can leave temporarily");
  // A consumer joins with epoch 0.
  if (call.memberEpoch === 0) {
    if (call.subscription === undefined) refuse("a consumer that joins must send its subscription");
    if (call.rebalanceTimeoutMs === 0) refuse("a consumer that joins must give a rebalance timeout");
    if (call.held === undefined || call.held.topics.length > 0) refuse("a consumer that joins must send an empty list of owned partitions");
  }
  const { topics = [], pattern = "", assignor = "" } = call.subscription ?? {};
  if (topics.length > MAX_TOPICS) refuse(`it subscribes to ${topics.length} topics, the limit is ${MAX_TOPICS}; use a pattern`);
  // Throws if the pattern is invalid.
  if (pattern !== "") compilePattern(pattern);
  // Only members of stream programs send `tasks`. A stage is a sub-topology; `prepared` lists the partitions whose state the member already
  // has.
  if (call.tasks) {
    const { stages } = call.tasks;
    const topicCount = stages.reduce((sum, stage) => sum + stage.topics.length, 0);
    if (topicCount > MAX_TOPICS) refuse(`its tasks have ${topicCount} topics, the limit is ${MAX_TOPICS}`);
    const prepared = stages.reduce((sum, stage) => sum + stage.prepared.length, 0);
    if (prepared > MAX_PREPARED) refuse(`it reports ready state for ${prepared} partitions, the limit is ${MAX_PREPARED}`);
  }
  if (assignor !== "" && !assignors.has(assignor))
    throw new ProtocolError("UNSUPPORTED_ASSIGNOR", `There is no assignor "${assignor}": choose ${[...assignors.keys()].join(" or ")}`);
}
