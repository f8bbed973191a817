import { metadataLimits } from "@ottla/settings";
import { DiskSpace, type Topic } from "@ottla/metadata";
import { assert, pb, ProtocolError } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { MAX_PARTITIONS_PER_COMMAND } from "./create-topics.ts";
import { findTopic } from "./find-topic.ts";
import { failedOutcome, successOutcome } from "../commands/outcome.ts";
import { checkAssignment, newPartition, placeReplicas } from "./placement.ts";
import { targetReplicas } from "../partitions/reassign-partitions.ts";

/** Adds partitions to existing topics. Each topic succeeds or fails on its own. */
export function createPartitions(context: Context, call: pb.CreatePartitionsCall): pb.CreatePartitionsAnswer {
  const budget = { partitions: MAX_PARTITIONS_PER_COMMAND };
  const topics = call.topics.map((wanted): pb.TopicOutcome => {
    try {
      const topic = findTopic(context.entry.state, wanted.name);
      addPartitions(context, topic, wanted, call.validateOnly, budget);
      return { name: topic.name, topicId: topic.idBytes, ...successOutcome };
    } catch (error) {
      return { name: wanted.name, topicId: new Uint8Array(0), ...failedOutcome(error) };
    }
  });
  return { topics };
}

/**
 * Checks the request for one topic, and writes the new partitions to the pending entry.
 * @param budget how many partitions this request may still create; it is reduced here
 */
function addPartitions(
  { entry, config, disks }: Context,
  topic: Topic,
  wanted: pb.NewPartitions,
  validateOnly: boolean,
  budget: { partitions: number },
): void {
  const { state } = entry;
  const currentCount = topic.partitions.length;
  const added = wanted.total - currentCount;
  if (added <= 0)
    throw new ProtocolError(
      "INVALID_PARTITIONS",
      `Cannot increase topic "${topic.name}" to ${wanted.total} partitions: it already has ${currentCount}, and partitions cannot be removed; ask for more than ${currentCount}`,
    );
  if (wanted.assignments.length > 0 && wanted.assignments.length !== added)
    throw new ProtocolError(
      "INVALID_REPLICA_ASSIGNMENT",
      `Cannot add ${added} partitions to topic "${topic.name}": ${wanted.assignments.length} assignments are given; give one for each added partition or none`,
    );
  if (added > budget.partitions)
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Cannot add ${added} partitions to topic "${topic.name}": one request may create at most ${MAX_PARTITIONS_PER_COMMAND} partitions; split the request`,
    );
  const limit = metadataLimits(config).partitions;
  if (state.topics.partitionCount + added > limit)
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Cannot add ${added} partitions to topic "${topic.name}": the cluster has ${state.topics.partitionCount}, and the limit is ${limit}; delete unused topics with "ottla topic delete", or give the controllers more memory`,
    );
  const [first] = topic.partitions;
  assert(first !== undefined, `topic ${topic.name} has no partitions`);
  // New partitions get the replication factor that partition 0 will have after any reassignment in progress.
  const factor = targetReplicas(first).length;
  wanted.assignments.forEach(({ nodes }, at) => checkAssignment(state, currentCount + at, nodes, factor));
  const isAssigned = wanted.assignments.length > 0;
  const replicas = isAssigned
    ? wanted.assignments.map(({ nodes }) => nodes)
    : placeReplicas(state, new DiskSpace(disks.byBroker), added, factor, topic.partitions);
  const placedBy = isAssigned ? pb.PlacedBy.OPERATOR : pb.PlacedBy.CONTROLLER;
  budget.partitions -= added;
  if (validateOnly) return;
  // The topic keeps its id, so only the epoch tells these partitions from ones with the same numbers that a restore has removed. A restore
  // makes the epochs of the other partitions skip ahead. Skipping without that reason would stall librdkafka once the topic is recreated
  // with epoch 0.
  const leaderEpoch = topic.partitions.reduce((highest, each) => Math.max(highest, each.leaderEpoch), 0);
  for (const [at, nodes] of replicas.entries())
    entry.write({ case: "partition", value: { ...newPartition(state, topic.idBytes, currentCount + at, nodes), leaderEpoch, placedBy } });
}
