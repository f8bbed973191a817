import { errors, ProtocolError, type pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { writeLeaderEvents } from "./leader-events.ts";
import { formatNodeIds, partitionName, writeEvent } from "../cluster/events.ts";
import { outcomeOf } from "../commands/outcome.ts";
import { findPartition } from "../topics/find-topic.ts";
import { changePartition, hasLeader, type PartitionChange } from "./partition-change.ts";
import { electUnclean } from "./unclean-election.ts";

const notNeeded = errors.ELECTION_NOT_NEEDED.code;
/** The most errors in the answer to a request for all partitions. While a broker is down, there may be many thousands. */
const MAX_FAILURES = 1000;

/**
 * Elects the preferred leader of each partition. With `unclean` it elects any live replica, for partitions that would otherwise stay
 * without a leader. An empty list stands for all partitions that need an election.
 */
export function electLeaders(context: Context, { partitions, unclean, leader }: pb.ElectLeadersCall): pb.ElectLeadersAnswer {
  const { entry } = context;
  const { state } = entry;
  if (leader !== undefined && (!unclean || partitions.length === 0))
    throw new ProtocolError("INVALID_REQUEST", "A leader can be chosen only in an unclean election of partitions that the call names");
  const changes: PartitionChange[] = [];
  const elect = (before: pb.PartitionRecord): void => {
    if (leader !== undefined) return electChosen(context, before, leader);
    if (unclean) return electAny(context, before);
    changes.push(electPreferred(context, before));
  };
  // `imbalanced`: the partitions that are not led by their preferred leader.
  const candidates = unclean ? state.partitions.leaderless : state.partitions.imbalanced;
  // `outcomeOf` turns a thrown ProtocolError into the error code of that partition alone.
  const outcomes =
    partitions.length > 0
      ? partitions.map(({ topicId, partition }) => ({
          topicId,
          partition,
          ...outcomeOf(() => elect(findPartition(state, topicId, partition))),
        }))
      : limitOutcomes(
          [...candidates].map((each) => ({ topicId: each.topicId, partition: each.partition, ...outcomeOf(() => elect(each)) })),
        );
  // Reports the preferred elections in `ottla cluster events`.
  writeLeaderEvents(entry, changes, "an operator asked for the preferred leader");
  return { partitions: outcomes };
}

/** Leaves out partitions that needed no election, and all errors after the first `MAX_FAILURES`. */
function limitOutcomes(outcomes: readonly pb.PartitionOutcome[]): pb.PartitionOutcome[] {
  let failures = 0;
  return outcomes.filter(({ errorCode }) => errorCode === 0 || (errorCode !== notNeeded && ++failures <= MAX_FAILURES));
}

function electPreferred(context: Context, before: pb.PartitionRecord): PartitionChange {
  const { entry } = context;
  const [preferred = -1] = before.replicas;
  const name = partitionName(entry, before);
  if (before.leader === preferred) throw new ProtocolError("ELECTION_NOT_NEEDED", `Broker ${preferred} leads ${name} already`);
  const demotion = entry.state.brokers.get(preferred)?.demotion;
  if (demotion)
    throw new ProtocolError(
      "PREFERRED_LEADER_NOT_AVAILABLE",
      `Broker ${preferred}, the preferred leader of ${name}, is demoted: ${demotion.evidence}; it becomes leader again automatically once it has recovered`,
    );
  if (!before.isr.includes(preferred))
    throw new ProtocolError(
      "PREFERRED_LEADER_NOT_AVAILABLE",
      `Broker ${preferred}, the preferred leader of ${name}, is not in sync: the in-sync replicas are [${before.isr.join(", ")}]; wait until it has caught up`,
    );
  // `lastResortLeaders`: brokers that are elected only if no other replica can lead.
  if (context.lastResortLeaders.has(preferred))
    throw new ProtocolError(
      "PREFERRED_LEADER_NOT_AVAILABLE",
      `Broker ${preferred}, the preferred leader of ${name}, has outdated metadata or too little free space (log.min.free.bytes); it becomes leader again automatically once it has recovered`,
    );
  const change = changePartition(entry, context, before, { leader: preferred });
  if (!change)
    throw new ProtocolError("PREFERRED_LEADER_NOT_AVAILABLE", `Broker ${preferred}, the preferred leader of ${name}, cannot lead now`);
  return change;
}

function electAny(context: Context, before: pb.PartitionRecord): void {
  const { entry } = context;
  const name = partitionName(entry, before);
  if (hasLeader(entry.state, before))
    throw new ProtocolError("ELECTION_NOT_NEEDED", `${name} is led by broker ${before.leader}, so no unclean election is needed`);
  if (!electUnclean(entry, context, before, "an operator asked for an unclean election", { acceptsLoss: true }))
    throw new ProtocolError(
      "ELIGIBLE_LEADERS_NOT_AVAILABLE",
      `None of the replicas [${before.replicas.join(", ")}] of ${name} is live; start one of these brokers`,
    );
}

/** Settles which log stays when two replicas each have committed records that the other lacks (P25 in docs/internals/invariants.md). */
function electChosen(context: Context, before: pb.PartitionRecord, nodeId: number): void {
  const { entry } = context;
  const { replicas, isr } = before;
  const name = partitionName(entry, before);
  if (!replicas.includes(nodeId) || !entry.state.brokers.isActive(nodeId))
    throw new ProtocolError(
      "ELIGIBLE_LEADERS_NOT_AVAILABLE",
      `Broker ${nodeId} cannot lead ${name}: choose a live broker among its replicas ${formatNodeIds(replicas)}`,
    );
  if (isr.length === replicas.length)
    throw new ProtocolError("INVALID_REQUEST", `All replicas of ${name} are in sync, so it needs no unclean election`);
  const change = changePartition(entry, context, before, { forced: nodeId, acceptsLoss: true });
  if (change)
    writeEvent(
      entry,
      "unclean",
      { nodeId, partition: change.after },
      `Broker ${nodeId} leads ${name} in leader epoch ${change.after.leaderEpoch}: an operator chose it in an unclean election. Acknowledged records that it lacks may be lost`,
    );
}
