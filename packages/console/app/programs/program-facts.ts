// Builds the data for the page of an `@ottla/streams` program from notes: JSON records that its processes write about themselves to
// internal topics.
import type { GroupMember } from "@ottla/client";
import type { Step } from "./program-graph.ts";
import type { StatusRecord } from "./program-notes.ts";

/** The description of the program, which each process writes when it starts (docs/internals/formats/streams.md). */
export interface ProcessDescription {
  readonly steps?: readonly Step[];
}

/** The statistics that a process writes periodically. The counts are totals since its start. */
export interface ProcessStats {
  /** In the order of {@link ProcessDescription.steps}. */
  readonly steps: readonly { readonly records: number; readonly dropped?: DroppedCounts }[];
  /** The size in bytes of each state store in this process, by store name. */
  readonly stores: Readonly<Record<string, number>>;
}

/** The number of dropped records, by reason. */
export type DroppedCounts = Readonly<Record<string, number>>;

/** A step with its statistics, summed over all processes. */
export interface StepStats extends Step {
  /** The records per second that the step passed on or wrote; null if unknown. */
  readonly perSecond: number | null;
  readonly dropped: DroppedCounts;
  /** Bytes; null for a step without state, or if that is unknown. */
  readonly stateBytes: number | null;
}

export interface ProgramStats {
  readonly steps: readonly StepStats[];
  /** The processes that run the program. */
  readonly members: readonly GroupMember[];
  /** How many of the processes run another version of the program, whose steps are not shown. */
  readonly otherVersionCount: number;
}

type Notes<T> = ReadonlyMap<string, StatusRecord<T>>;

/** Merges the notes of all processes of a program. During an upgrade, the version that was started last is shown.
 * @returns null if no process has written a note */
export function mergeProcessNotes(
  members: readonly GroupMember[],
  programs: Notes<ProcessDescription>,
  work: Notes<ProcessStats>,
): ProgramStats | null {
  // Notes are keyed by the name of their process, which is its instanceId in the group. If no process runs, the notes of stopped ones are
  // used.
  const running = [...programs].filter(([name]) => members.some(({ instanceId }) => instanceId === name));
  const candidates = running.length > 0 ? running : [...programs];
  const [latest] = candidates.toSorted(([, one], [, other]) => other.timestamp - one.timestamp);
  const steps = latest?.[1].value.steps;
  if (steps === undefined) return null;
  const latestStepsJson = JSON.stringify(steps);
  const sameVersion = candidates.filter(([, note]) => JSON.stringify(note.value.steps) === latestStepsJson);
  // Statistics are matched to steps by index, so a note with another number of steps, which another version has written, is ignored.
  const workNotes = sameVersion.flatMap(([name]) => {
    const note = work.get(name);
    return note?.value.steps.length === steps.length ? [note] : [];
  });
  return {
    steps: steps.map((step, at) => ({ ...step, ...statisticsOf(step, at, workNotes, running.length > 0) })),
    members,
    otherVersionCount: running.length > 0 ? running.length - sameVersion.length : 0,
  };
}

/** Sums the statistics of the step with the index `at` over all processes. */
function statisticsOf(
  { stores = [] }: Step,
  at: number,
  notes: readonly StatusRecord<ProcessStats>[],
  isRunning: boolean,
): Omit<StepStats, keyof Step> {
  const dropped: Record<string, number> = {};
  for (const { value } of notes)
    for (const [why, count] of Object.entries(value.steps[at]?.dropped ?? {})) dropped[why] = (dropped[why] ?? 0) + count;
  // If no process runs, no size is shown: several stopped processes may have held the same state, and it is unknown which one held it last.
  const sizes = (isRunning ? notes : []).flatMap(({ value }) => stores.flatMap((store) => value.stores[store] ?? []));
  const rates = notes.flatMap((note) => rateOf(note, at) ?? []);
  return {
    perSecond: isRunning && rates.length > 0 ? sum(rates) : null,
    dropped,
    stateBytes: sizes.length === 0 ? null : sum(sizes),
  };
}

/**
 * The records per second of a step, between the last two notes of its process. A process that has become idle repeats its last note, so its
 * rate is 0.
 * @returns null if no previous note is known, or if the count has fallen, which means that the process has restarted between the two notes
 */
function rateOf({ value, timestamp, before }: StatusRecord<ProcessStats>, at: number): number | null {
  const records = (value.steps[at]?.records ?? 0) - (before?.value.steps[at]?.records ?? 0);
  return before === null || records < 0 ? null : (1000 * records) / Math.max(1, timestamp - before.timestamp);
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
