// What the controllers record about the offsets whose objects are missing or damaged. Each partition has three sets of offsets:
// - "suspect": the leader has yet to read these offsets from the store, and to upload again what it cannot read.
// - "lost": the leader can neither read these offsets nor replace them.
// - "given up": an operator allows the leader to drop these offsets.
// A leader reports offsets as "examined" once it has dealt with them. They are then intact, unless the same report lists them as lost.

import { formatRange, type pb, shellQuote, uuidFromBytes } from "@ottla/protocol";
import { coarsened, covers, type Ranges, unionOf, without } from "@ottla/remote";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { problem } from "./problems.ts";

/**
 * The most ranges in each of the three sets. Beyond that, neighboring ranges are joined, and then include intact offsets. That is safe,
 * because a leader drops only what it cannot read.
 */
const MAX_RANGES = 32;

export const NO_DAMAGE: pb.RemoteDamage = { suspect: [], lost: [], givenUp: [] };

/** The damage that remains after a leader's report. Offsets below the log's start no longer count as lost or given up. */
export function damageAfter(
  before: pb.RemoteDamage,
  report: pb.DamageReport | undefined,
  startOffset: number,
): pb.RemoteDamage | undefined {
  const { examined = [], lost: found = [], suspect = [] } = report ?? {};
  const lost = unionOf(without(before.lost, examined), found);
  const deleted = [{ from: 0, until: startOffset }];
  // Two kinds of lost ranges become suspect again, so that the leader makes another attempt. If retention has deleted the beginning of a
  // range, the leader's log may have all of the rest. If an operator gave a range up while the leader was reading it, the leader may now
  // drop it.
  const again = [
    ...lost.filter(({ from, until }) => from < startOffset && startOffset < until),
    ...found.filter((range) => covers(before.givenUp, range)),
  ];
  return bounded({
    suspect: unionOf(without(before.suspect, examined), suspect, again),
    lost: without(lost, deleted),
    givenUp: without(without(before.givenUp, without(examined, found)), deleted),
  });
}

/**
 * Marks offsets as suspect, which makes the partition's leader read them from the store.
 * @param isGivenUp whether the leader may drop the offsets that it cannot replace
 */
export function writeSuspect(entry: PendingEntry, { topicId, partition }: pb.RemoteLogRecord, ranges: Ranges, isGivenUp: boolean): void {
  const log = entry.state.remoteLogs.get(uuidFromBytes(topicId), partition);
  if (log === undefined || ranges.length === 0) return;
  const { suspect, lost, givenUp } = log.damage ?? NO_DAMAGE;
  const damage = bounded({ suspect: unionOf(suspect, ranges), lost, givenUp: isGivenUp ? unionOf(givenUp, ranges) : givenUp });
  entry.write({ case: "remoteLog", value: { ...log, damage } });
}

function bounded({ suspect, lost, givenUp }: pb.RemoteDamage): pb.RemoteDamage | undefined {
  if (suspect.length + lost.length + givenUp.length === 0) return undefined;
  return { suspect: coarsened(suspect, MAX_RANGES), lost: coarsened(lost, MAX_RANGES), givenUp: coarsened(givenUp, MAX_RANGES) };
}

/** One problem for each range.
 * @param advice what happens next, given the topic's name */
export function missingProblems(
  state: State,
  log: pb.RemoteLogRecord,
  ranges: Ranges,
  advice: (topic: string) => string,
): pb.BackupProblem[] {
  const topic = state.topics.get(uuidFromBytes(log.topicId))?.name;
  if (topic === undefined) return [];
  const some = ranges.length === MAX_RANGES ? "some of the " : "";
  return ranges.map((offsets) =>
    problem(`Cannot read ${some}${formatRange(offsets)} from the object store: ${advice(topic)}`, {
      topic,
      partition: log.partition,
      offsets,
    }),
  );
}

export function giveUpCommand(topic: string): string {
  return `ottla backup repair --accept-loss --topic ${shellQuote(topic)}`;
}

/** One problem for each lost range that an operator has yet to bring back or give up. */
export function lostProblems(state: State): pb.BackupProblem[] {
  const advice = (topic: string): string =>
    `the leader lacks the records too. Make the objects available again and run ottla backup repair, or give the records up with ${giveUpCommand(topic)}`;
  return [...state.remoteLogs.all()].flatMap((log) => (log.damage ? missingProblems(state, log, waiting(log.damage), advice) : []));
}

/** The problems of all recorded damage, the lost offsets first. */
export function damageProblems(state: State): pb.BackupProblem[] {
  const advice = (): string => "the partition's leader is uploading the records again, as far as it still has them";
  const repairing = [...state.remoteLogs.all()].flatMap((log) =>
    log.damage ? missingProblems(state, log, without(unionOf(log.damage.suspect, log.damage.lost), waiting(log.damage)), advice) : [],
  );
  return [...lostProblems(state), ...repairing];
}

function waiting({ lost, givenUp }: pb.RemoteDamage): Ranges {
  // The leader drops only whole extents, so a range of which only a part was given up still waits for the operator.
  return lost.filter((range) => !covers(givenUp, range));
}
