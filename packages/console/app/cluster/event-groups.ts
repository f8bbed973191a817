import type { ClusterEvent } from "@ottla/client";
import { plural } from "../format.ts";

/** Something that happened, with what followed from it. */
export interface EventGroup {
  /** Null for changes of partitions that followed no event of a broker. */
  cause: ClusterEvent | null;
  /** Oldest first, with the cause among them. */
  readonly events: ClusterEvent[];
}

/** The events that change partitions. */
const CAUSES = new Set(["fenced", "shutdown", "registered", "unfenced", "draining", "space", "demoted", "recovered"]);
/** The changes of partitions, with their names. An unclean election may lose records, so it is never folded away. */
const EFFECTS = new Map([
  ["elected", "leader election"],
  ["isr", "change of in-sync replicas"],
  ["truncated", "log truncation"],
  ["reassigned", "reassignment"],
]);
/** A group ends when nothing is added for this long. */
const QUIET_MS = 60_000;
/** Leaders and controllers notice that a node is gone up to this long before it is fenced. */
const FOREWARNING_MS = 15_000;

/** Groups events by their cause, oldest first. Events do not name it, so an effect belongs to the latest cause that is recent enough. */
export function groupEvents(events: readonly ClusterEvent[]): EventGroup[] {
  const groups: EventGroup[] = [];
  for (const event of events) {
    const recent = groups.filter((group) => event.timeMs - (group.events.at(-1)?.timeMs ?? 0) <= QUIET_MS);
    const joined = groupOf(event, recent);
    if (joined !== undefined) {
      joined.events.push(event);
      if (event.kind === "unfenced") joined.cause = event;
      continue;
    }
    const earlier: ClusterEvent[] = [];
    while ((event.kind === "fenced" || event.kind === "shutdown") && foretells(groups.at(-1), event))
      earlier.unshift(...(groups.pop()?.events ?? []));
    groups.push({ cause: EFFECTS.has(event.kind) ? null : event, events: [...earlier, event] });
  }
  return groups;
}

function groupOf({ kind, nodeId }: ClusterEvent, recent: readonly EventGroup[]): EventGroup | undefined {
  // A broker registers and is then unfenced, or shuts down and is then fenced.
  const firstStep = kind === "unfenced" ? "registered" : kind === "fenced" ? "shutdown" : null;
  if (firstStep !== null) {
    const own = recent.findLast(({ cause }) => cause?.nodeId === nodeId && CAUSES.has(cause.kind));
    return own?.cause?.kind === firstStep ? own : undefined;
  }
  // Of all causes only a drain moves replicas; other moves are an operator's own.
  if (kind === "reassigned") return recent.findLast(({ cause }) => cause === null || cause.kind === "draining");
  return EFFECTS.has(kind) ? recent.findLast(({ cause }) => cause === null || CAUSES.has(cause.kind)) : undefined;
}

function foretells(group: EventGroup | undefined, loss: ClusterEvent): boolean {
  const isSign = ({ kind, timeMs }: ClusterEvent): boolean =>
    (kind === "isr" || kind === "controller") && loss.timeMs - timeMs <= FOREWARNING_MS;
  return group?.events.every(isSign) === true;
}

export function titleOf({ cause, events }: EventGroup): string {
  const only = cause ?? (events.length === 1 ? events[0] : undefined);
  if (only !== undefined) return only.text;
  const counts = [...EFFECTS].map(([kind, name]) => ({ name, times: events.filter((event) => event.kind === kind).length }));
  return counts.flatMap(({ name, times }) => (times === 0 ? [] : plural(times, name, name.replace(/( of .*)?$/, "s$1")))).join(", ");
}
