// `ottla mirror status`. It reads the state from both clusters, so no mirror needs to run.
import { ProtocolError } from "@ottla/protocol";
import { delay, forEachConcurrently } from "@ottla/runtime";
import { followAccess } from "./access.ts";
import { blockersOf, type TopicStatus, topicStatuses, withoutCopiedBack } from "./assess.ts";
import { requireImportable } from "./copy/import.ts";
import { assessGroups, type GroupStatus, warnOfHiddenGroups } from "./groups.ts";
import { batchesOf, fetchAt } from "./records/read.ts";
import { NO_TOPICS, type Route } from "./route.ts";
import { offsetIn, type Offsets, partitionsOf } from "./side.ts";
import { findPairs, isMirrored, type MirroredPair, syncedMs } from "./topics/pairs.ts";
import { differingSettings, leftOutDefaults, leftOutText } from "./topics/settings.ts";
import { isOverdue } from "./topics/synced.ts";

const CONCURRENT_FETCHES = 4;
/**
 * How long the status waits for a copy to grow before it reports that no mirror is running. This is longer than the copier's backoff
 * (`RETRY` in copy/copier.ts), and than the usual pause between two rounds for topics (`Mirror.run`).
 */
const IDLE_MS = 4_000;
const POLL_MS = 250;
const START = "run `ottla mirror start`, or see its output if it runs";
const IDLE = `nothing was copied for ${IDLE_MS / 1_000} seconds; ${START}`;

export interface Status {
  readonly topics: readonly TopicStatus[];
  readonly groups: readonly GroupStatus[];
  /** What `finish` would wait for, besides a quiet source. */
  readonly blockers: readonly string[];
  /** Sentences about topics, settings, ACLs and other things that are not copied. They do not block the finish. */
  readonly notes: readonly string[];
}

export async function status(route: Route, { copiesAccess } = { copiesAccess: true }): Promise<Status> {
  const pairs = await findPairs(route);
  const copying = pairs.filter(isMirrored).filter(({ state }) => state === "copying");
  const copies = copying.flatMap(({ target }) => partitionsOf(target));
  const copiedEnds = (): Promise<Offsets> => route.target.offsets(copies, "end");
  const before = await copiedEnds();
  const assessed = await withFetchErrors(route, await topicStatuses(route, pairs));
  const overdue = new Map(copying.filter((pair) => isOverdue(pair, route.source.clock.wallMs())).map((pair) => [pair.name, pair]));
  const ifUnattended = assessed.map((each) => withoutMirror(each, overdue.get(each.topic)));
  const isUnattended =
    ifUnattended.some(({ state }) => state === "idle") &&
    !(await advances(route, before, copiedEnds)) &&
    !(await isAnyRefreshed(route, [...overdue.values()]));
  const topics = isUnattended ? ifUnattended : assessed;
  // The finish runs a mirror of its own, so a topic without lag does not block it just because no mirror is running.
  const blocking = assessed.map((each, at) => (each.lag === 0 ? each : (topics[at] ?? each)));
  const groups = await assessGroups(route, withoutCopiedBack(pairs, topics));
  const defaults = new Set(copying.flatMap(({ source, target }) => leftOutDefaults(source, target)));
  const leftOut = route.source.topicNames.filter((name) => !route.includes(name)).sort();
  const access = copiesAccess ? await followAccess(route, "compare", pairs) : { notes: [], failures: [] };
  const notes = [
    ...(leftOut.length === 0
      ? []
      : [`Topics that are left out: ${leftOut.slice(0, 20).join(", ")}${leftOut.length > 20 ? `, and ${leftOut.length - 20} more` : ""}`]),
    ...copying.flatMap(({ name, source, target }) => differingSettings(source, target).map((setting) => leftOutText(name, setting))),
    ...(defaults.size === 0 ? [] : [`The target keeps its own defaults in place of ${[...defaults].sort().join(", ")}`]),
    ...(groups.some(({ state }) => state === "waiting") ? ["Groups are copied only while `ottla mirror start` or the finish runs"] : []),
    ...access.notes,
    ...(await warnOfHiddenGroups(route.source)),
  ];
  return { topics, groups, blockers: pairs.length === 0 ? [NO_TOPICS] : [...blockersOf(blocking, groups), ...access.failures], notes };
}

function couldAdvance({ state, lag, problem }: TopicStatus): boolean {
  return state === "copying" && lag !== 0 && problem === null;
}

/** The status to report for the topic if it turns out that no mirror is running. */
function withoutMirror(each: TopicStatus, overdue: MirroredPair | undefined): TopicStatus {
  if (couldAdvance(each)) return { ...each, state: "idle", problem: IDLE };
  if (each.state !== "copying" || overdue === undefined) return each;
  const since = new Date(Math.max(0, syncedMs(overdue.target))).toISOString();
  return {
    ...each,
    state: "idle",
    problem: each.problem ?? `a mirror process last reported progress at ${since}, according to that process's clock; ${START}`,
  };
}

/**
 * Whether a mirror has meanwhile saved a new synced time for an overdue topic (see `isOverdue`), which proves that the mirror runs. A
 * mirror that has just started or caught up saves that time only in its next round.
 */
async function isAnyRefreshed({ target, includes }: Route, overdue: readonly MirroredPair[]): Promise<boolean> {
  if (overdue.length === 0) return false;
  const topics = await target.topics(includes);
  return overdue.some((pair) => {
    const topic = topics.get(pair.name);
    return topic !== undefined && !(topic instanceof ProtocolError) && syncedMs(topic) !== syncedMs(pair.target);
  });
}

/**
 * Whether any copy grows within `IDLE_MS`. Growth in one topic counts for all topics, because a running mirror may leave a single topic
 * waiting for a long time.
 */
async function advances({ target: { clock, limits } }: Route, before: Offsets, copiedEnds: () => Promise<Offsets>): Promise<boolean> {
  for (const untilMs = clock.monotonicMs() + IDLE_MS; ; await delay(clock, POLL_MS, limits.signal)) {
    for (const [key, end] of await copiedEnds()) if (typeof end === "number" && end !== before.get(key)) return true;
    if (clock.monotonicMs() >= untilMs) return false;
  }
}

/**
 * Reads the next uncopied batch of each lagging topic, and reports the error that a mirror would get for it, such as a batch that is too
 * large for the target.
 */
async function withFetchErrors({ source, target }: Route, statuses: readonly TopicStatus[]): Promise<TopicStatus[]> {
  const errors = new Map<string, string>();
  await forEachConcurrently(statuses.filter(couldAdvance), CONCURRENT_FETCHES, async ({ topic: name }) => {
    const topic = target.cluster.metadata.topic(name);
    if (topic === undefined) return;
    try {
      const partitions = partitionsOf(topic);
      const [copied, stable] = [await target.offsets(partitions, "end"), await source.offsets(partitions, "stable")];
      const next = partitions.find((each) => offsetIn(copied, each) < offsetIn(stable, each));
      if (next === undefined) return;
      const offset = Math.max(offsetIn(copied, next), await source.offset(next, "start"));
      for (const { bytes } of batchesOf(await fetchAt(source, next, offset, 1), offset)) requireImportable(target, bytes);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      errors.set(name, error.message);
    }
  });
  return statuses.map((each) => ({ ...each, problem: errors.get(each.topic) ?? each.problem }));
}
