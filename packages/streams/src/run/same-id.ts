import { OptionError, ProtocolError } from "@ottla/client";
import { delay } from "@ottla/host";
import { type ListedStep, listSteps } from "../program/step-list.ts";
import { areSameProgram, programNamesOf, type ProgramNames } from "../program/versions.ts";
import { membersOf } from "../topics/members.ts";
import { warnUser } from "./warnings.ts";
import { createProgramTopic, programTopic } from "../topics/program-topic.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/**
 * Key prefix of the notes in the {@link programTopic}. A note is the record that a process writes at startup to say which program it runs.
 */
const PROCESS_PREFIX = "@process/";
/**
 * How long to wait for a different program with the same id to end. It may be the previous version, which is shutting down, or has died and
 * is still a member of the group.
 */
const MAX_WAIT_MS = 60_000;
/** With a long session timeout, the wait lasts this much longer than that. */
const AFTER_SESSION_MS = 15_000;
const CHECK_MS = 500;
/** The wait is logged only after this long. A killed process drops out of the group sooner, so a restart after a kill logs nothing. */
const LOG_WAIT_AFTER_MS = 3_000;
/** A process joins its group within this time after it has written its note. */
const JOINS_WITHIN_MS = 5_000;
/** The notes of processes that have ended are removed after this time. */
const NOTE_RETENTION_MS = 86_400_000;

/**
 * The programs started in this Node.js process: maps the name that each has in its consumer group to whether it is still running. A program
 * that runs here is not a previous version that is shutting down, so a conflict with it fails at once, without waiting.
 */
const startedHere = new Map<string, boolean>();

export interface SameIdOptions extends Pick<ProcessParts, "ottla" | "clock" | "logger" | "plan" | "id" | "name"> {
  readonly sessionTimeoutMs: number | null;
  readonly signal: AbortSignal | undefined;
}

/** The record value of a note. The console shows `steps`; earlier versions do not write that field. */
export interface WrittenNote extends ProgramNames {
  readonly steps?: readonly ListedStep[];
}

/** The record that a process writes at startup to say which program it runs. */
export interface Note {
  readonly name: string;
  readonly program: WrittenNote;
  readonly writtenMs: number;
}

/**
 * Makes sure that no different program runs under the same id, because each would get only a part of the records. Each process writes a
 * {@link Note} at startup and reads the notes of the other processes.
 * @returns all earlier notes, including those that it has just deleted or replaced
 * @throws OptionError
 */
export async function checkSameId(options: SameIdOptions): Promise<readonly Note[]> {
  const { id, name, logger, plan, clock } = options;
  const own = programNamesOf(plan);
  const earlier = await exchangeNotes(options, own);
  const notes = earlier.filter((note) => note.name !== name);
  // "no" means a different program: it reads a topic that this one reads, but shares no output topic and no store. It must end before this
  // one starts.
  const conflicting = notes.filter(({ program }) => areSameProgram(own, program) === "no");
  if (conflicting.length > 0) await waitForEnd(options, own, conflicting);
  // "perhaps" means that it shares a store name but no output topic. It may be a version with a renamed output topic, so it only causes a
  // warning.
  const possibleVersions = notes.filter(({ program }) => areSameProgram(own, program) === "perhaps");
  const [other] = possibleVersions.length > 0 ? await findRunning(options, possibleVersions, new Set()) : [];
  if (other !== undefined)
    warnUser(
      logger,
      id,
      { process: other.name },
      `a running program with the same id ${actionOf(other.program)}, but this one ${actionOf(own)}. If these are not two versions of one program, give each an id of its own`,
    );
  startedHere.set(name, true);
  await removeOldNotes(
    options,
    notes.filter(({ writtenMs }) => writtenMs < clock.wallMs() - NOTE_RETENTION_MS),
  );
  return earlier;
}

/** Waits until other programs have ended.
 * @throws OptionError if one does not */
async function waitForEnd(options: SameIdOptions, own: ProgramNames, others: readonly Note[]): Promise<void> {
  const { id, logger, clock, signal } = options;
  const maxWaitMs = Math.max(MAX_WAIT_MS, (options.sessionTimeoutMs ?? 0) + AFTER_SESSION_MS);
  const sinceMs = clock.monotonicMs();
  const seen = new Set<string>();
  let isLogged = false;
  while (signal?.aborted !== true) {
    const [other] = await findRunning(options, others, seen);
    if (other === undefined) return;
    const what = `another running program has this id and ${actionOf(other.program)}`;
    const waitedMs = clock.monotonicMs() - sinceMs;
    if (waitedMs >= maxWaitMs || startedHere.get(other.name) === true)
      throw new OptionError(
        "id",
        `Cannot run the program that ${actionOf(own)} as "${id}": ${what}. Each would get only a part of the records. Give this one an id of its own; if it replaces the other, stop the other first`,
      );
    if (waitedMs >= LOG_WAIT_AFTER_MS && !isLogged) {
      isLogged = true;
      warnUser(logger, id, { process: other.name }, `${what}; waiting up to ${maxWaitMs / 1_000} s for it to stop`);
    }
    await delay(clock, CHECK_MS, signal).catch(() => {}); // the signal ends the loop
  }
}

/** Call this when a program that was started in this Node.js process has ended.
 * @param name its name in the group */
export function markProgramEnded(name: string): void {
  startedHere.set(name, false);
}

/** Describes a program for a message, such as `writes to "totals"`. */
function actionOf({ writes, remembers }: ProgramNames): string {
  const named = (names: readonly string[]): string => names.map((each) => `"${each}"`).join(", ");
  return writes.length > 0 ? `writes to ${named(writes)}` : `has the state ${named(remembers)}`;
}

/**
 * Finds the notes whose processes are members of the group, or are about to join it.
 * @param seen collects, over repeated calls, the names that were seen in the group. Such a process has ended once it is no longer a member
 */
async function findRunning(options: SameIdOptions, notes: readonly Note[], seen: Set<string>): Promise<readonly Note[]> {
  const members = (await namesInGroup(options)) ?? new Set();
  const nowMs = options.clock.wallMs();
  return notes.filter(({ name, writtenMs }) => {
    if (members.has(name)) seen.add(name);
    const wasMemberOrEnded = seen.has(name) || startedHere.get(name) === false;
    // A process outside the group may be about to join if its note is recent. The note's time comes from another clock, so it may lie in
    // the future.
    return members.has(name) || (!wasMemberOrEnded && Math.abs(nowMs - writtenMs) < JOINS_WITHIN_MS);
  });
}

/** The names of the processes in the program's group.
 * @returns null if the names are not known: the program is not authorized to describe the group, or the request fails */
async function namesInGroup({ ottla, id }: SameIdOptions): Promise<ReadonlySet<string | null> | null> {
  try {
    const members = await membersOf(ottla, id);
    return new Set(members.map(({ instanceId }) => instanceId));
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}

/** Writes the note of this process.
 * @returns the notes that were written earlier, also under this process's name */
async function exchangeNotes({ ottla, id, name, plan }: SameIdOptions, program: ProgramNames): Promise<readonly Note[]> {
  const notes = programTopic<WrittenNote>(id);
  try {
    await createProgramTopic(ottla, id);
    await using producer = ottla.producer();
    const { offset } = await producer.send(notes, { key: PROCESS_PREFIX + name, value: { ...program, steps: listSteps(plan, id) } });
    const found = new Map<string, Note>();
    await using consumer = ottla.consumer({ assign: [notes], offsetReset: "earliest", until: "end", expectsOpenTransactions: true });
    for await (const record of consumer) {
      const { key, value, timestamp: writtenMs } = record;
      // Only notes before this process's own count, so of two programs that start at the same time only the later one waits.
      if (key?.startsWith(PROCESS_PREFIX) !== true || record.offset >= offset) continue;
      if (value === null) found.delete(key);
      else found.set(key, { name: key.slice(PROCESS_PREFIX.length), program: value, writtenMs });
    }
    return [...found.values()];
  } catch (error) {
    // The check is best effort: the program starts even if it is not authorized to write notes, or the write fails.
    if (error instanceof ProtocolError) return [];
    throw error;
  }
}

/** Deletes those of the notes whose processes are not in the group. If that fails, the next process to start tries again. */
async function removeOldNotes(options: SameIdOptions, notes: readonly Note[]): Promise<void> {
  if (notes.length === 0) return;
  const { ottla, id } = options;
  const members = await namesInGroup(options);
  if (members === null) return;
  const ended = notes.filter(({ name }) => !members.has(name));
  try {
    await using producer = ottla.producer();
    await producer.sendAll(
      programTopic<WrittenNote>(id),
      ended.map(({ name }) => ({ key: PROCESS_PREFIX + name, value: null })),
    );
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
  }
}
