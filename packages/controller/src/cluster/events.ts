import type { Logger } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { MAX_EVENTS } from "../state/facts.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import type { Context } from "../commands/context.ts";

type EventKind =
  | "backup" // an object store was claimed, or cannot be used
  | "balance" // a balance has started or ended
  | "controller" // another node leads the controllers
  | "demoted" // a broker is sick
  | "draining" // replicas are moved off a broker
  | "elected" // the leader of a partition has changed
  | "feature" // metadata.version was raised
  | "fenced"
  | "forgotten" // unclean elections have left the history, and nothing else records them
  | "founded" // the cluster was created
  | "isr"
  | "reassigned"
  | "recovered" // a demotion has ended
  | "registered"
  | "removed"
  | "shutdown"
  | "space" // a broker's disk is low on space, or has space again
  | "truncated" // a broker cut its log where it differed from the leader's
  | "unclean" // an unclean leader election
  | "unfenced"
  | "voters";

/** The node or partition that an event is about; empty for events of the whole cluster. */
interface About {
  readonly nodeId?: number;
  readonly partition?: Pick<pb.PartitionRecord, "topicId" | "partition">;
}

/**
 * If a change affects more partitions than this, one summary event replaces the events of the single partitions. The event history has a
 * limited size, and the loss of one broker would otherwise push all earlier events out of it.
 */
const MAX_PER_PARTITION_EVENTS = 10;
/** How many partitions a summary event lists by name. */
const MAX_NAMED = 5;
const FORGOTTEN_TEXT =
  "The event of an unclean election has been dropped from this event history, which has a limited size. That election took place below metadata.version 16, when nothing else recorded it, so the next leader change can leave a transaction in doubt";

/** Appends an event to the cluster's event history, which `ottla cluster events` shows. */
export function writeEvent(entry: PendingEntry, kind: EventKind, about: About, text: string): void {
  const { state } = entry;
  const number = state.events.lastNumber + 1;
  const replaced = state.events.get(number - MAX_EVENTS);
  entry.write({
    case: "event",
    value: {
      number,
      timeMs: entry.decidedAtMs,
      kind,
      nodeId: about.nodeId ?? -1,
      topicId: about.partition?.topicId ?? new Uint8Array(0),
      partition: about.partition?.partition ?? -1,
      text,
    },
  });
  if (replaced && isOnlyRecordOfLoss(state, replaced) && !hasForgottenElection(state)) writeEvent(entry, "forgotten", {}, FORGOTTEN_TEXT);
}

/** Whether the event may tell of an unclean election that its partition's record lacks, as all do below metadata.version 16. */
function isOnlyRecordOfLoss({ topics }: State, { kind, topicId, partition }: pb.EventRecord): boolean {
  const mayLackIt = (record?: pb.PartitionRecord): boolean =>
    record !== undefined && record.leaderEpoch > 0 && record.completeSinceEpoch === undefined;
  if (kind === "unclean") return mayLackIt(topics.get(uuidFromBytes(topicId))?.partitions[partition]);
  return kind === "forgotten" && [...topics.all()].some(({ partitions }) => partitions.some(mayLackIt));
}

/** For the time before metadata.version 16, when nothing else recorded an unclean election. */
export function hasUncleanEvent({ events }: State, { topicId, partition }: pb.PartitionRecord): boolean {
  return events.some(
    (event) => event.kind === "unclean" && event.partition === partition && uuidFromBytes(event.topicId) === uuidFromBytes(topicId),
  );
}

/** Whether any partition may have had an unclean election that neither its record nor its events show. */
export function hasForgottenElection({ events }: State): boolean {
  return events.some(({ kind }) => kind === "forgotten");
}

export interface PartitionEvent {
  readonly nodeId?: number;
  readonly partition: pb.PartitionRecord;
  /** Called only if the event is written. */
  readonly text: () => string;
}

/** Writes one event for each partition, or calls `writeSummary` when there are too many.
 * @param writeSummary writes one event about all partitions together */
export function writePartitionEvents(
  entry: PendingEntry,
  kind: EventKind,
  events: readonly PartitionEvent[],
  writeSummary: () => void,
): void {
  if (events.length > MAX_PER_PARTITION_EVENTS) return writeSummary();
  for (const { nodeId, partition, text } of events)
    writeEvent(entry, kind, nodeId === undefined ? { partition } : { nodeId, partition }, text());
}

/** Describes partitions by their number and the first names: "7 partitions (a-0, a-1, a-2, b-0, b-1, …)". */
export function describePartitions(entry: PendingEntry, partitions: readonly pb.PartitionRecord[]): string {
  const names = partitions.slice(0, MAX_NAMED).map((partition) => partitionName(entry, partition));
  const more = partitions.length > MAX_NAMED ? ", …" : "";
  return `${partitions.length} ${partitions.length === 1 ? "partition" : "partitions"} (${names.join(", ")}${more})`;
}

export function partitionName(entry: PendingEntry, partition: pb.PartitionRecord): string {
  return `${entry.state.topics.of(partition).name}-${partition.partition}`;
}

/** Formats node ids for events and errors: "[1, 2, 3]". */
export function formatNodeIds(nodes: readonly number[]): string {
  return `[${nodes.join(", ")}]`;
}

/** Returns the most recent events, oldest first. */
export function describeEvents({ entry }: Context, { afterNumber, limit }: pb.DescribeEventsCall): pb.DescribeEventsAnswer {
  const events = [...entry.state.events.after(afterNumber)];
  // A limit of 0 means no limit.
  return { events: limit === 0 ? events : events.slice(-limit) };
}

/** Kinds of events that {@link logEvents} leaves out, because the code that causes them logs them. */
const LOGGED_ELSEWHERE: ReadonlySet<string> = new Set(["backup", "controller", "voters"]);
const LOGGED_AS_WARNING: ReadonlySet<string> = new Set(["demoted", "fenced", "forgotten", "unclean"]);

/**
 * Passes the events among the records to the logger, with the text that `ottla cluster events` shows. An operator can then also read in the
 * output of the leading controller which broker was fenced, why, and which broker leads instead.
 */
export function logEvents(logger: Logger, records: readonly pb.MetadataRecord[]): void {
  for (const { record } of records) {
    if (record.case !== "event" || LOGGED_ELSEWHERE.has(record.value.kind)) continue;
    const { kind, text } = record.value;
    logger[LOGGED_AS_WARNING.has(kind) ? "warn" : "info"]({ event: kind }, text);
  }
}
