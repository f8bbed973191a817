import { delay } from "@ottla/host";
import { membersOf } from "../topics/members.ts";
import { ownedTasks } from "../topics/placement.ts";
import type { NoteLog } from "./note-log.ts";
import type { HeldTopicWriters } from "./writers.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/**
 * Each process announces itself in the note topic, where processes publish the progress of their tasks. If the announcement of a group
 * member is missing, this process may not have read that topic to its end yet. It checks again up to `MAX_CHECKS` times, `RECHECK_MS`
 * apart.
 */
const MAX_CHECKS = 50;
const RECHECK_MS = 20;

/** Facts about the program's other processes, derived from the group description and the topic list. */
export interface OtherProcesses {
  /**
   * Whether any process runs an earlier version, which publishes no notes and whose stream time is simply the latest timestamp. All
   * processes then use that rule, because the earlier version could not continue from a state with deferred records.
   */
  readonly hasOlderVersion: boolean;
  /** The tasks that cannot run, because a topic that they read was deleted. */
  readonly stopped: ReadonlySet<string>;
}

interface LookupOptions extends Pick<ProcessParts, "ottla" | "clock" | "id" | "layout"> {
  /** Knows the topics that each stage (sub-topology) reads, and the names of its tasks. */
  readonly writers: HeldTopicWriters;
  /** Reads the note topic, and knows which group members have announced themselves. */
  readonly log: NoteLog;
  readonly signal: AbortSignal;
}

/** Looks up the other processes of the program. If the brokers cannot list them, they are assumed to run an earlier version.
 * @throws ProtocolError */
export async function findOtherProcesses({ ottla, clock, id, layout, writers, log, signal }: LookupOptions): Promise<OtherProcesses> {
  // Where no earlier version can run, an announcement that is read late must not turn the waiting off.
  const listingMembers = layout.traits.mayHaveStreamsWithoutWatermarks ? membersOf(ottla, id, signal) : [];
  const [members, topics] = await Promise.all([listingMembers, ottla.admin().listTopics({ signal })]);
  if (members === null) return { hasOlderVersion: true, stopped: new Set() };
  const haveAllAnnounced = (): boolean => members.every((member) => log.hasAnnounced(member));
  // Each process announces itself before it joins the group, so reading up to the current end is enough.
  let isUpToDate = false;
  for (let left = MAX_CHECKS; left > 0 && !isUpToDate && !haveAllAnnounced(); left--) {
    isUpToDate = await log.isUpToDate(signal);
    if (!isUpToDate) await delay(clock, RECHECK_MS, signal);
  }
  // In doubt stream time waits, and a process that waits looks again. Time that has run ahead cannot be taken back.
  const hasOlderVersion = isUpToDate && !haveAllAnnounced();
  const existing = new Set(topics);
  const stopped = ownedTasks(members, layout.inputs).filter(({ stage }) => writers.topicsOf(stage).some((topic) => !existing.has(topic)));
  return { hasOlderVersion, stopped: new Set(stopped.map((task) => writers.nameOf(task))) };
}
