import { isActive } from "@ottla/metadata";
import { ProtocolError, type pb } from "@ottla/protocol";
import type { State } from "../state/state.ts";
import type { Context } from "../commands/context.ts";
import { writeLeaderEvents } from "./leader-events.ts";
import {
  describePartitions,
  formatNodeIds,
  partitionName,
  writeEvent,
  writePartitionEvents,
  type PartitionEvent,
} from "../cluster/events.ts";
import { failedOutcome, successOutcome } from "../commands/outcome.ts";
import { findPartition } from "../topics/find-topic.ts";
import { changePartition, type PartitionChange } from "./partition-change.ts";

/**
 * Handles a leader's request to change the in-sync replicas of its partitions, by compare-and-set. The sender, `context.nodeId`, must be
 * the recorded leader and send the current epochs. No broker of the new ISR may have restarted since the leader saw it (P10 and P8 in
 * docs/internals/invariants.md).
 */
export function alterPartitions(context: Context, command: pb.AlterPartitionsCommand): pb.AlterPartitionsReply {
  const { entry } = context;
  const changes: PartitionChange[] = [];
  const handovers = new Set<PartitionChange>();
  const events: PartitionEvent[] = [];
  const partitions = command.partitions.map((request): pb.AlteredPartition => {
    const { topicId, partition } = request;
    try {
      const before = findPartition(entry.state, topicId, partition);
      const isr = checkedIsr(context, before, request);
      // Replicas with damaged logs may lack acknowledged records. Passing them as `unclean` keeps them out of the eligible leader replicas
      // (KIP-966).
      const successor = request.handsOver ? isr[0] : undefined;
      const wanted = {
        isr,
        unclean: request.damaged,
        guarded: request.guarded,
        byLeader: true,
        ...(successor !== undefined && { leader: successor }),
      };
      const change = changePartition(entry, context, before, wanted);
      if (change) {
        changes.push(change);
        if (request.handsOver) handovers.add(change);
        events.push({
          nodeId: change.after.leader,
          partition: change.after,
          text: () => eventText(partitionName(entry, before), change, request.reason),
        });
      }
      return { topicId, partition, ...successOutcome, partitionEpoch: (change?.after ?? before).partitionEpoch };
    } catch (error) {
      return { topicId, partition, ...failedOutcome(error), partitionEpoch: 0 };
    }
  });
  const [reason] = command.partitions.map((each) => each.reason).filter((each) => each !== "");
  // The callback writes one summary in place of the events if there are too many.
  writePartitionEvents(entry, "isr", events, () => {
    const partitionList = describePartitions(
      entry,
      changes.map(({ after }) => after),
    );
    writeEvent(entry, "isr", {}, `The in-sync replicas of ${partitionList} changed${reason === undefined ? "" : `: ${reason}`}`);
  });
  const whyOf = (change: PartitionChange): string =>
    handovers.has(change) ? `broker ${change.before.leader} resigned because another replica has a newer log` : whyNewLeaderEpoch(change);
  for (const [why, changed] of Map.groupBy(changes, whyOf)) writeLeaderEvents(entry, changed, why);
  return { partitions };
}

/** A change of the ISR starts a leader epoch only if it completes a reassignment, or if the leader resigns. */
function whyNewLeaderEpoch({ before: { leader }, after }: PartitionChange): string {
  if (!after.replicas.includes(leader)) return `the replica of broker ${leader} was moved away`;
  return after.isr.includes(leader)
    ? "its replicas were reassigned"
    : `broker ${leader} resigned because its log is damaged or refuses writes`;
}

/** Checks the request for one partition.
 * @returns the new in-sync replicas */
function checkedIsr({ entry, nodeId }: Context, before: pb.PartitionRecord, request: pb.AlterPartition): number[] {
  const { state } = entry;
  const name = partitionName(entry, before);
  const brokerEpoch = state.brokers.get(nodeId)?.brokerEpoch;
  if (before.leader !== nodeId || before.leaderBrokerEpoch !== brokerEpoch)
    throw new ProtocolError("NOT_LEADER_OR_FOLLOWER", `Broker ${nodeId} does not lead ${name}: ${leaderText(before)}`);
  if (request.leaderEpoch !== before.leaderEpoch)
    throw new ProtocolError("FENCED_LEADER_EPOCH", `${name} is in leader epoch ${before.leaderEpoch}, not ${request.leaderEpoch}`);
  if (request.partitionEpoch !== before.partitionEpoch)
    throw new ProtocolError(
      "INVALID_UPDATE_VERSION",
      `${name} has changed meanwhile: its partition epoch is ${before.partitionEpoch}, not ${request.partitionEpoch}`,
    );
  const isr = request.isr.map((member) => member.nodeId);
  const nonReplica = isr.find((member) => !before.replicas.includes(member));
  if (nonReplica !== undefined)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `Broker ${nonReplica} cannot be in sync with ${name}: its replicas are ${formatNodeIds(before.replicas)}`,
    );
  if (new Set(isr).size !== isr.length)
    throw new ProtocolError("INVALID_REQUEST", `The in-sync replicas ${formatNodeIds(isr)} of ${name} contain a broker twice`);
  const damagedInIsr = request.damaged.find((member) => isr.includes(member));
  if (damagedInIsr !== undefined)
    throw new ProtocolError("INVALID_REQUEST", `Broker ${damagedInIsr} cannot be in sync with ${name} and damaged at once`);
  for (const member of request.isr) checkMember(state, name, member);
  // The leader has checked that its successor has every committed record (P25).
  if (request.handsOver && isr.length > 0) return isr;
  // Otherwise the leader may leave the in-sync replicas only to resign: it names itself as damaged, and a replica that was already in
  // sync remains.
  if (!isr.includes(nodeId) && !(request.damaged.includes(nodeId) && isr.some((member) => before.isr.includes(member))))
    throw new ProtocolError(
      "INELIGIBLE_REPLICA",
      `Broker ${nodeId} leads ${name} and cannot leave the in-sync replicas: no other replica can lead`,
    );
  // A leader that resigns may not add replicas at the same time, so new members are left out.
  return isr.includes(nodeId) ? isr : isr.filter((member) => before.isr.includes(member));
}

function checkMember(state: State, name: string, { nodeId, brokerEpoch }: pb.InSyncReplica): void {
  const broker = state.brokers.get(nodeId);
  const refuse = (why: string): never => {
    throw new ProtocolError("INELIGIBLE_REPLICA", `Broker ${nodeId} cannot be in sync with ${name}: ${why}`);
  };
  if (!broker) return refuse("it is not registered");
  if (broker.brokerEpoch !== brokerEpoch) refuse(`its epoch is ${broker.brokerEpoch}, but the leader sent epoch ${brokerEpoch}`);
  if (!isActive(broker)) refuse(broker.shuttingDown ? "it is shutting down" : "it is fenced");
}

function eventText(name: string, { before, after }: PartitionChange, reason: string): string {
  const joined = after.isr.filter((nodeId) => !before.isr.includes(nodeId));
  const left = before.isr.filter((nodeId) => !after.isr.includes(nodeId));
  const moves = [joined.length > 0 ? `${joined.join(", ")} joined` : "", left.length > 0 ? `${left.join(", ")} left` : ""];
  const movesText = moves.filter((each) => each !== "").join(" and ");
  const firstListLength = joined.length || left.length;
  const inSync =
    movesText === ""
      ? `The in-sync replicas of ${name} are still ${formatNodeIds(after.isr)}`
      : `${firstListLength === 1 ? "Broker" : "Brokers"} ${movesText} the in-sync replicas of ${name}, now ${formatNodeIds(after.isr)}`;
  // `elr`: the eligible leader replicas (KIP-966), which are out of sync but have all committed records.
  const eligible =
    after.elr.length > 0 ? `; the eligible leader replicas ${formatNodeIds(after.elr)} may lead if all in-sync replicas are lost` : "";
  const moved =
    before.replicas.length === after.replicas.length ? "" : `; the partition has moved to brokers ${formatNodeIds(after.replicas)}`;
  return `${inSync}${eligible}${moved}${reason === "" ? "" : `: ${reason}`}`;
}

function leaderText({ leader, leaderEpoch }: pb.PartitionRecord): string {
  return leader === -1 ? "it has no leader" : `broker ${leader} leads it since epoch ${leaderEpoch}`;
}
