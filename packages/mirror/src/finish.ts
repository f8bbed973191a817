// `ottla mirror finish`, "the finish": waits until everything is copied and nobody writes to the source, and then turns the mirrors into
// ordinary, writable topics.
import { delay } from "@ottla/runtime";
import {
  blockersOf,
  hasMovedBack,
  MOVE_AGAIN,
  needsOperator,
  statusesByOffsets,
  type TopicStatus,
  topicStatuses,
  withoutCopiedBack,
} from "./assess.ts";
import { MirrorError } from "./errors.ts";
import type { TopicCopy } from "./copy/topic-copy.ts";
import { assessGroups, type GroupStatus } from "./groups.ts";
import { type Mirror, subjectText } from "./mirror.ts";
import { NO_TOPICS, patternArgument, type Route } from "./route.ts";
import { offsetIn } from "./side.ts";
import { rememberFinished } from "./topics/finished.ts";
import { findPaces, type Pace, PAUSES_UNTIL_STOPPED, SHORT_PAUSE_MS } from "./topics/pace.ts";
import { findPairs, type Pair } from "./topics/pairs.ts";
import { canRecord, makeWritable } from "./topics/make-writable.ts";

const POLL_MS = 250;
export const QUIET_MIN_MS = 5_000;
/** Producers that already use the target cluster cannot write until the finish ends, and most of them give up after two minutes. */
const QUIET_MAX_MS = PAUSES_UNTIL_STOPPED * SHORT_PAUSE_MS;

export interface FinishOptions {
  /** How long the source must not have been written to. Null chooses the time for each topic by the pauses between its last records. */
  readonly quietMs: number | null;
  readonly waitMs: number;
  readonly onWaiting: (blockers: readonly string[]) => void;
}

export interface Finished {
  readonly topics: readonly string[];
  readonly warnings: readonly string[];
  readonly groups: readonly GroupStatus[];
}

/**
 * Copies the remaining records itself, so `ottla mirror start` need not be running, and makes the topics writable. It can be repeated after
 * any failure.
 * @throws MirrorError if a topic has stopped or pauses for too long, if `waitMs` has passed, or if the source was written to at the last moment
 */
export async function finish(mirror: Mirror, { quietMs, waitMs, onWaiting }: FinishOptions): Promise<Finished> {
  const { route, topics } = mirror;
  const { clock, limits } = route.source;
  const untilMs = clock.monotonicMs() + waitMs;
  const before = await findPairs(route);
  if (before.length === 0) throw new MirrorError("NO_TOPICS", NO_TOPICS);
  if (before.every(({ state }) => state === "new"))
    throw new MirrorError("NO_TOPICS", "The target has no mirror of this source: check --from and --to, or run `ottla mirror start` first");
  requireNoneStopped(await topicStatuses(route, before));
  if (before.every(({ state }) => state === "finished")) {
    // Groups may have stopped in the source since the earlier finish, so their offsets are copied once more.
    const { groups } = await runRound(mirror);
    return { ...(await complete(route, [])), groups };
  }
  const paces = quietMs === null ? await requireShortPauses(route, before) : null;
  /** For each topic, the end offsets of its copy, and the time at which they last changed. */
  const quiet = new Map<string, { readonly ends: string; readonly sinceMs: number }>();
  const whyNotQuiet = ({ pair: { name }, endOffsets }: TopicCopy, nowMs: number): string[] => {
    if (endOffsets === null) return [`Topic "${name}": its copy is being checked`];
    const ends = endOffsets.join();
    const last = quiet.get(name);
    if (last?.ends !== ends) quiet.set(name, { ends, sinceMs: clock.monotonicMs() });
    const pace = paces?.get(name);
    const neededMs = quietMs ?? Math.max(QUIET_MIN_MS, PAUSES_UNTIL_STOPPED * (pace?.pauseMs ?? 0));
    const watchedMs = last?.ends === ends ? nowMs - last.sinceMs : -1;
    // The silence before the finish began counts too.
    const wasQuiet = pace?.endOffsets.join() === ends && clock.wallMs() >= pace.stoppedMs;
    return watchedMs >= (wasQuiet ? QUIET_MIN_MS : neededMs) ? [] : [`Topic "${name}": the source has not been quiet for ${neededMs} ms`];
  };
  // Schemas and ACLs are copied once before the wait, so that a conflict is reported before the operator has moved the producers.
  await whyRestFails(mirror);
  for (let hasFollowedRest = false; ;) {
    const nowMs = clock.monotonicMs();
    const round = await mirror.attempt("topics and groups", () => runRound(mirror));
    requireNoneStopped(round?.statuses ?? []);
    const copies = [...topics.copies.values()];
    const blockers = [...(round?.blockers ?? [failed("topics and groups")]), ...copies.flatMap((copy) => whyNotQuiet(copy, nowMs))];
    if (round !== null && blockers.length === 0 && hasFollowedRest) return { ...(await complete(route, copies)), groups: round.groups };
    // Copying schemas and ACLs may take a while, so the loop checks the source once more afterwards.
    if (blockers.length === 0) blockers.push(...(await whyRestFails(mirror)));
    hasFollowedRest = blockers.length === 0;
    if (hasFollowedRest) continue;
    if (clock.monotonicMs() >= untilMs)
      throw new MirrorError("INCOMPLETE", `Cannot finish within ${waitMs} ms; no topic was made writable:\n  ${blockers.join("\n  ")}`);
    onWaiting(blockers);
    await delay(clock, POLL_MS, limits.signal);
  }
}

/** @throws MirrorError before the operator has moved any producer, if the wait would be too long for the producers that have moved */
async function requireShortPauses({ source }: Route, pairs: readonly Pair[]): Promise<Map<string, Pace>> {
  const topics = pairs.flatMap((pair) => (pair.state === "copying" || pair.state === "new" ? pair.source : []));
  const paces = await findPaces(source, topics);
  const slow = [...paces].filter(([, { stoppedMs }]) => stoppedMs - source.clock.wallMs() > QUIET_MAX_MS);
  if (slow.length === 0) return paces;
  const lines = slow.map(([name, { pauseMs }]) => `\n  "${name}": pauses of ${Math.round(pauseMs / 1000)} s between its records`);
  throw new MirrorError(
    "SLOW_TOPICS",
    `Cannot tell within ${QUIET_MAX_MS / 1000} s whether the producers of these topics have stopped, so no topic was made writable:${lines.join("")}\nStop those producers, and finish their topics with --topics ${patternArgument(slow.map(([name]) => name))} --quiet-for 5s. Then start them with the target's address, and run this command again.`,
  );
}

function failed(subject: string): string {
  return `The last attempt to copy the ${subjectText(subject)} has failed`;
}

async function whyRestFails(mirror: Mirror): Promise<string[]> {
  await Promise.all([mirror.attempt("schemas", () => mirror.followSchemas()), mirror.attempt("access", () => mirror.followAccess())]);
  return Array.from(mirror.failing, failed);
}

async function complete(route: Route, copies: readonly TopicCopy[]): Promise<Omit<Finished, "groups">> {
  const syncedMs = route.source.clock.wallMs();
  const ends = copies.map(({ pair, endOffsets }) => ({ topic: pair.name, offsets: endOffsets, syncedMs }));
  for (const copy of copies) copy.isDropped = true;
  await makeWritable(route.target, ends);
  const unremembered = await rememberFinished(route.target, route.includes);
  await requireNoLateRecords(route);
  const warnings = ends.flatMap((end) =>
    canRecord(end)
      ? []
      : `Topic "${end.topic}" has too many partitions to record where they ended. The mirror will not notice records or group offsets that reach the source from now on, and \`ottla mirror back\` must copy the whole topic`,
  );
  return { topics: ends.map(({ topic }) => topic), warnings: [...warnings, ...unremembered] };
}

async function runRound(mirror: Mirror): Promise<{ statuses: TopicStatus[]; blockers: string[]; groups: GroupStatus[] }> {
  const { route, topics } = mirror;
  await mirror.followTopics();
  await mirror.followGroups();
  const problems = new Map(topics.pairs.map((pair) => [pair.name, topics.problemOf(pair)]));
  const statuses = (await statusesByOffsets(route, topics.pairs)).map((each) => ({
    ...each,
    problem: problems.get(each.topic) ?? each.problem,
  }));
  const groups = await assessGroups(route, withoutCopiedBack(topics.pairs, statuses));
  // The finish records the end offsets that this process has reached. Another mirror may have copied further, so a lag of 0 is not enough:
  // this process must have reached the source's ends itself.
  const partitions = [...topics.copies.values()].flatMap((copy) => copy.partitions);
  const ends = await route.source.offsets(partitions, "end");
  const blockers = blockersOf(statuses, groups);
  const lagging =
    blockers.length > 0
      ? undefined
      : partitions.find((each) => each.state.kind === "unlocated" || offsetIn(ends, each) !== each.state.endOffset);
  return {
    statuses,
    groups,
    blockers: lagging === undefined ? blockers : [`Topic "${lagging.topic.name}": its last records are being copied`],
  };
}

function requireNoneStopped(statuses: readonly TopicStatus[]): void {
  const stopped = statuses
    .filter((each) => (needsOperator(each) && each.state !== "finished") || hasMovedBack(each))
    .map(({ topic, problem }) => `\n  "${topic}": ${problem ?? MOVE_AGAIN}`);
  if (stopped.length > 0)
    throw new MirrorError(
      "TOPIC_STOPPED",
      `Cannot finish, because these topics are not being copied:${stopped.join("")}\nLeave them out with --exclude NAME. To make a stopped topic writable with only the records that were copied so far, use --accept-loss --topics NAME.`,
    );
}

/** The mirror never writes to the source, so it cannot keep a forgotten producer from writing there. It can only check afterwards. */
async function requireNoLateRecords(route: Route): Promise<void> {
  const late = (await topicStatuses(route, await findPairs(route))).filter((each) => needsOperator(each) || (each.lag ?? 0) > 0);
  if (late.length > 0)
    throw new MirrorError(
      "LATE_RECORDS",
      `The topics are writable, but the source may have been written to after the finish:${late.map(({ topic, lag, problem }) => `\n  "${topic}": ${problem ?? `${lag} offsets are not copied`}`).join("")}`,
    );
}
