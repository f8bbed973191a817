import { FULL_STOP_ADVICE, type MetadataVersions } from "@ottla/metadata";
import { assert, pb, ProtocolError, UUID_BYTES, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import type { Environment, Context } from "../commands/context.ts";
import { onNewBroker } from "../balance/progress.ts";
import { removeFromIsr } from "../partitions/elections.ts";
import { partitionsText, writeLeaderEvents } from "../partitions/leader-events.ts";
import { writeEvent } from "../cluster/events.ts";
import { METADATA_VERSION } from "../cluster/metadata-version.ts";

/** How many partitions one decision of {@link beforeRegistration} handles; that takes a few milliseconds. */
const PARTITIONS_PER_DECISION = 100;

/**
 * The status of a broker's registered incarnation (process) when a new one tries to register with the same node id. "gone": it has no open
 * session. "connected": its session is open but silent, so it may have crashed. "sending": it still sends messages on that session, so it
 * is certainly alive.
 */
export type IncarnationStatus = "gone" | "connected" | "sending";

/**
 * Registers a new incarnation of a broker; its broker epoch is the index of this entry. An incarnation that registers again keeps its
 * epoch. The former incarnation loses its leaderships, and replicas that may lack acknowledged records can no longer be elected (P1 and P9
 * in docs/internals/invariants.md).
 * @param formerStatus whether the incarnation registered now still runs
 * @throws ProtocolError DUPLICATE_BROKER_REGISTRATION, UNSUPPORTED_VERSION, INVALID_REGISTRATION
 */
export function registerBroker(context: Context, command: pb.RegisterCommand, formerStatus: IncarnationStatus): pb.RegisterReply {
  const { entry, nodeId } = context;
  const refusal = validationError(entry.state, context, nodeId, command);
  if (refusal) throw refusal;
  const former = entry.state.brokers.get(nodeId);
  if (former && sameBytes(former.incarnation, command.incarnation)) return { brokerEpoch: former.brokerEpoch };
  if (former && formerStatus === "sending")
    throw new ProtocolError(
      "INVALID_REGISTRATION",
      `Cannot register broker ${nodeId}: another process with node.id=${nodeId} runs and sends messages to the controller; give this node another node.id, or stop the other process`,
    );
  if (former && formerStatus === "connected")
    throw new ProtocolError(
      "DUPLICATE_BROKER_REGISTRATION",
      `Cannot register broker ${nodeId}: another process with node.id=${nodeId} is connected to the controller; stop it or give this node another id. Right after a crash, try again once the former session has ended`,
    );
  assert(
    entry.index > (former?.brokerEpoch ?? 0),
    `broker ${nodeId} with epoch ${former?.brokerEpoch} is registered at index ${entry.index}`,
  );
  const { incarnation, directoryId, endpoints, rack, version, metadataVersionMin, metadataVersionMax } = command;
  const registered = {
    nodeId,
    brokerEpoch: entry.index,
    incarnation,
    directoryId,
    endpoints,
    rack,
    fenced: true,
    shuttingDown: false,
    version,
    metadataVersionMin,
    metadataVersionMax,
    // A draining broker is one whose replicas are being moved away. That continues after a restart.
    draining: former?.draining ?? false,
    drainingRate: former?.drainingRate ?? 0,
    // A restart is how an operator repairs a sick broker. If that has not helped, the broker is demoted again within seconds.
    demotion: undefined,
    recovery: undefined,
  };
  // The controller keeps its replies to a broker's commands, to answer retries. Those of the former incarnation are all removed.
  if (entry.state.replies.count(nodeId) > 0)
    entry.write({ case: "removeReply", value: { nodeId, belowSequence: Number.MAX_SAFE_INTEGER } });
  entry.write({ case: "broker", value: registered });
  const changes = former ? removeFromIsr(entry, context, nodeId, uncleanReplicas(command, former)) : [];
  const why = `Broker ${nodeId} registered with epoch ${entry.index}, version ${version}, ${describeStart(command, former)}`;
  writeEvent(entry, "registered", { nodeId }, why + partitionsText(changes, nodeId));
  writeLeaderEvents(entry, changes, `broker ${nodeId} was started again`);
  // An unknown broker that has been stopped in some epoch was removed. Its supervisor may have restarted it, which must not undo its drain.
  if (!former && command.cleanShutdownEpoch === 0) onNewBroker(entry, context.config, nodeId);
  return { brokerEpoch: entry.index };
}

/**
 * A registration makes the broker's unclean replicas (those that may lack acknowledged records) ineligible as leaders. With very many of
 * them, one long decision would delay the heartbeats of other brokers. So this function returns small decisions that do most of that work
 * first, each in its own log entry. It returns none unless the broker is fenced: a fenced broker is no leader and in no ISR, so it is safe
 * to change its partitions a few at a time. It also returns none if this incarnation is registered already, or if the registration would be
 * refused.
 * @param formerStatus returns the present status, which may change between the decisions
 */
export function beforeRegistration(
  state: State,
  environment: Environment,
  nodeId: number,
  command: pb.RegisterCommand,
  formerStatus: () => IncarnationStatus,
): ((entry: PendingEntry) => void)[] {
  const former = state.brokers.get(nodeId);
  if (!former?.fenced || sameBytes(former.incarnation, command.incarnation) || formerStatus() !== "gone") return [];
  if (validationError(state, environment, nodeId, command)) return [];
  const unclean = uncleanReplicas(command, former);
  const affected = [...state.partitions.onBroker(nodeId)].filter((partition) => unclean(partition) !== null);
  const decisions: ((entry: PendingEntry) => void)[] = [];
  // The last partitions are left to the registration itself.
  for (let at = PARTITIONS_PER_DECISION; at < affected.length; at += PARTITIONS_PER_DECISION) {
    const chunk = affected.slice(at - PARTITIONS_PER_DECISION, at);
    decisions.push((entry) => {
      // Skip the chunk if the broker's record has changed meanwhile, or its former incarnation has reconnected.
      if (entry.state.brokers.get(nodeId) !== former || formerStatus() !== "gone") return;
      // Look the partitions up again: they may have been changed, deleted or moved to other brokers meanwhile.
      const present = chunk.flatMap(
        ({ topicId, partition }) => entry.state.topics.get(uuidFromBytes(topicId))?.partitions[partition] ?? [],
      );
      removeFromIsr(
        entry,
        environment,
        nodeId,
        unclean,
        present.filter(({ replicas }) => replicas.includes(nodeId)),
      );
    });
  }
  return decisions;
}

/**
 * Returns a function that gives the last epoch and end offset of a replica that may lack acknowledged records, or null for a complete
 * replica. Only the broker's report decides whether a log may have lost unsynced records. The topic's flush policy cannot tell, because it
 * may have changed since the records were written. The broker does know: before it acknowledges records without syncing them, it stores
 * that it does so for that log.
 */
function uncleanReplicas(command: pb.RegisterCommand, former: pb.BrokerRecord): (partition: pb.PartitionRecord) => pb.ReplicaReport | null {
  const { nodeId } = former;
  const { damaged, directoryId } = command;
  const topicOf = cachingUuidConverter();
  // The replicas that the broker names in `damaged`, by topic and partition: their logs were cut, are damaged, or were not synced.
  const named = new Map<Uuid, Map<number, pb.DamagedReplica>>();
  for (const each of damaged) {
    const topicId = topicOf(each.topicId);
    const partitions = named.get(topicId);
    if (partitions) partitions.set(each.partition, each);
    else named.set(topicId, new Map([[each.partition, each]]));
  }
  // In another data directory, or in an old copy of it, every replica that is not named in `damaged` counts as empty.
  const replaced = !sameBytes(former.directoryId, directoryId) || isOldCopy(command, former);
  return (partition) => {
    const damage = named.size === 0 ? undefined : named.get(topicOf(partition.topicId))?.get(partition.partition);
    if (damage) return { nodeId, lastEpoch: damage.lastEpoch, endOffset: damage.endOffset, isReplaced: replaced };
    return replaced ? { nodeId, lastEpoch: -1, endOffset: 0, isReplaced: true } : null;
  };
}

/**
 * Returns a function that converts topic id bytes to a Uuid and caches the last result, because thousands of partitions arrive sorted by
 * topic.
 */
function cachingUuidConverter(): (bytes: Uint8Array) => Uuid {
  let last: { readonly bytes: Uint8Array; readonly uuid: Uuid } | null = null;
  return (bytes) => {
    if (last === null || !sameBytes(last.bytes, bytes)) last = { bytes, uuid: uuidFromBytes(bytes) };
    return last.uuid;
  };
}

/**
 * Whether the broker came back with an old copy of its data directory. A broker writes each incarnation to the directory before it
 * registers, so a directory that lacks the registered incarnation is older. If the directory lists no incarnations, it is older if it
 * records a clean shutdown in a broker epoch other than the registered one.
 */
function isOldCopy({ formerIncarnations, cleanShutdownEpoch }: pb.RegisterCommand, former: pb.BrokerRecord): boolean {
  if (formerIncarnations.length > 0) return !formerIncarnations.some((each) => sameBytes(each, former.incarnation));
  return cleanShutdownEpoch !== 0 && cleanShutdownEpoch !== former.brokerEpoch;
}

function describeStart(command: pb.RegisterCommand, former: pb.BrokerRecord | undefined): string {
  const { damaged, directoryId, cleanShutdownEpoch } = command;
  if (!former)
    return cleanShutdownEpoch === 0
      ? "for the first time"
      : 'after it was removed: stop and remove it again, or give it its share with "ottla cluster balance"';
  if (!sameBytes(former.directoryId, directoryId))
    return "with another data directory: the replicas in its previous directory count as lost, and it copies the records from the leaders";
  if (isOldCopy(command, former)) {
    const stop = cleanShutdownEpoch === 0 ? "" : ` (stopped in epoch ${cleanShutdownEpoch})`;
    return `with an old copy of its data directory, from before epoch ${former.brokerEpoch}${stop}: its replicas count as empty, and it copies the records from the leaders`;
  }
  const count = (kind: number): number => damaged.filter((each) => each.kind === kind).length;
  const { TORN, DAMAGED, UNCLEAN } = pb.DamagedReplica_Kind;
  const stop = cleanShutdownEpoch === former.brokerEpoch ? "after a clean stop" : "without a clean stop";
  return damaged.length === 0
    ? stop
    : `${stop}: ${count(TORN)} logs cut at the end, ${count(DAMAGED)} damaged, ${count(UNCLEAN)} not synced`;
}

/** Validates a registration, except for whether its node id is already in use. Returns the error, or null if the command is valid. */
function validationError(
  { features }: State,
  { metadataVersions }: Environment,
  nodeId: number,
  command: pb.RegisterCommand,
): ProtocolError | null {
  const refuse = (why: string): ProtocolError => new ProtocolError("INVALID_REGISTRATION", `Cannot register broker ${nodeId}: ${why}`);
  if (command.nodeId !== nodeId) return refuse(`the command names node ${command.nodeId}`);
  if (command.incarnation.length !== UUID_BYTES)
    return refuse(`its incarnation has ${command.incarnation.length} bytes instead of ${UUID_BYTES}`);
  if (command.directoryId.length !== UUID_BYTES)
    return refuse(`its directory id has ${command.directoryId.length} bytes instead of ${UUID_BYTES}`);
  const withBadTopicId = command.damaged.find(({ topicId }) => topicId.length !== UUID_BYTES);
  if (withBadTopicId) return refuse(`a damaged log has a topic id of ${withBadTopicId.topicId.length} bytes instead of ${UUID_BYTES}`);
  const tooOld = whyTooOld(command, metadataVersions);
  if (tooOld !== null) return new ProtocolError("UNSUPPORTED_VERSION", `Cannot register broker ${nodeId}: ${tooOld}`);
  // A lower level is about to be raised.
  const level = Math.max(features.get(METADATA_VERSION) ?? metadataVersions.max, metadataVersions.min);
  if (level < command.metadataVersionMin || level > command.metadataVersionMax)
    return new ProtocolError(
      "UNSUPPORTED_VERSION",
      `Cannot register broker ${nodeId}: the cluster runs ${METADATA_VERSION} ${level}, the broker (version ${command.version}) supports ${command.metadataVersionMin} to ${command.metadataVersionMax}; run a version that supports level ${level}`,
    );
  return null;
}

/** Says why a broker is too old to run beside this controller; null if it is not. */
export function whyTooOld({ metadataVersionMax }: Pick<pb.BrokerRecord, "metadataVersionMax">, { min }: MetadataVersions): string | null {
  if (metadataVersionMax >= min) return null;
  return `it supports ${METADATA_VERSION} only up to ${metadataVersionMax}, and the version of the active controller needs ${min}; ${FULL_STOP_ADVICE}`;
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}
