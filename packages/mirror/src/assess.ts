// The state of each topic, read from both clusters. `ottla mirror status`, `verify` and `finish` all act on this one assessment, and so
// does a failover while the source still responds.
import type { PartitionRequest } from "@ottla/client/internal";
import { mirrorSettings, ProtocolError } from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import { type CopiedBack, findCopiedBack } from "./back/copied-back.ts";
import { truncatedText } from "./copy/locate.ts";
import { SourceStarts } from "./copy/source-start.ts";
import type { GroupStatus } from "./groups.ts";
import { requireSameEnd, requireSameTail } from "./records/compare-tail.ts";
import { DivergedError } from "./records/plan-import.ts";
import { hasCompactedRecords } from "./records/read.ts";
import type { Route } from "./route.ts";
import { keyOf, offsetIn, type Offsets, partitionsOf, type Topic } from "./side.ts";
import { DELETED, findDeleted } from "./topics/finished.ts";
import { canRecord } from "./topics/make-writable.ts";
import { COPY_AGAIN, finishOffsets, isMirrored, type MirroredPair, type Pair, syncedMs } from "./topics/pairs.ts";
import { differingSettings, isVital } from "./topics/settings.ts";
import { tombstoneRisk, trusted } from "./topics/synced.ts";

const CONCURRENT_TAILS = 8;
const TAIL_FETCH_BYTES = 64 * 1024;
/**
 * How much of the uncopied records is searched for signs of compaction. They may be too many to read in full, and compaction begins with
 * the oldest records.
 */
const BACKLOG_SCAN_BYTES = 16 << 20;

export interface TopicStatus {
  readonly topic: string;
  /** Only `ottla mirror status` reports `idle`, because it takes a few seconds of watching to see that no mirror is copying. */
  readonly state: Pair["state"] | "idle" | "copied back";
  /** The number of offsets that only the source has; null if that is unknown. */
  readonly lag: number | null;
  readonly problem: string | null;
}

type Finding = Omit<TopicStatus, "topic">;
type Bounds = Readonly<Record<"copyStarts" | "copied" | "starts" | "stable" | "ends", Offsets>>;

export const NO_MIRROR = "its mirror is not created yet; run `ottla mirror start`";
const AFTER_FINISH =
  "the other topics are finished, but this topic has no copy in the target; run a new `ottla mirror start` and then `ottla mirror finish` again, or leave the topic out with --exclude";
const SEND_AGAIN = `stop the source's producers, and produce the missing records to the target yourself. In the source, they begin at the offsets that the target's topic setting ${mirrorSettings.endOffsets} lists. Produce them only once: the mirror still reports them afterwards, unless --exclude names the topic`;
const SAVE_SOURCE =
  "the source may have records that the target lacks; save those that you need, and then leave the topic out with --exclude";
export const MOVE_AGAIN =
  "the topic was copied back, and the source may have newer records. To move the topic again, first run `ottla mirror back` until it shows a lag of 0 and no problem for the topic, and none of the topic's groups as active or waiting. Then delete the topic in this mirror's target";

/** Returns one status for each pair, in the same order. */
export async function topicStatuses(route: Route, pairs: readonly Pair[]): Promise<TopicStatus[]> {
  const bounds = await boundsOf(route, pairs);
  const statuses = await assessOffsets(route, pairs, bounds);
  const comparable = pairs.filter(({ state }, at) => statuses[at]?.state === state && statuses[at].lag !== null).filter(isMirrored);
  const findings = await assessTails(route, comparable, bounds);
  return statuses.map((each) => ({ ...each, ...findings.get(each.topic) }));
}

/** Like `topicStatuses`, but compares only offsets. Use it beside a running `Mirror`, which compares the records itself. */
export async function statusesByOffsets(route: Route, pairs: readonly Pair[]): Promise<TopicStatus[]> {
  return assessOffsets(route, pairs, await boundsOf(route, pairs));
}

async function assessOffsets(route: Route, pairs: readonly Pair[], bounds: Bounds): Promise<TopicStatus[]> {
  const deleted = await findDeleted(route.target, pairs);
  const copiedBack = await findCopiedBack(route, pairs);
  const starts = new SourceStarts(route);
  const states = new Set(pairs.map(({ state }) => state));
  const isOver = states.has("finished") && !states.has("copying");
  const assess = async (pair: Pair): Promise<Finding> => {
    const back = copiedBack.get(pair.name);
    if ("problem" in pair)
      return back === undefined
        ? { state: pair.state, lag: null, problem: pair.problem }
        : { state: "copied back", lag: null, problem: null };
    if (deleted.has(pair.name)) return { state: "new", lag: null, problem: DELETED };
    if (pair.state === "new") return { state: "new", lag: lagOf(pair.source, bounds), problem: isOver ? AFTER_FINISH : null };
    return pair.state === "finished" ? assessFinished(pair, bounds.ends, back) : assessCopy(pair, bounds, starts);
  };
  const statuses: TopicStatus[] = [];
  for (const pair of pairs)
    try {
      statuses.push({ topic: pair.name, ...(await assess(pair)) });
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      statuses.push({ topic: pair.name, state: pair.state, lag: null, problem: error.message });
    }
  return statuses;
}

/** Whether records may stay behind in the source unless somebody acts. */
export function needsOperator({ state, problem }: TopicStatus): boolean {
  return state === "stopped" || ((state === "finished" || state === "new") && problem !== null);
}

/** Whether `ottla mirror back` has copied the topic back, and the source may have received other records since. */
export function hasMovedBack({ state, lag }: TopicStatus): boolean {
  return state === "copied back" && lag !== 0;
}

/** Leaves out the topics that were copied back. Their records got new offsets, so group offsets in them can no longer be compared. */
export function withoutCopiedBack(pairs: readonly Pair[], statuses: readonly TopicStatus[]): Pair[] {
  return pairs.filter((_, at) => statuses[at]?.state !== "copied back");
}

/** The reasons why `ottla mirror finish` would fail now. The finish also waits until the source is quiet, which is not checked here. */
export function blockersOf(topics: readonly TopicStatus[], groups: readonly GroupStatus[]): string[] {
  return [
    ...topics.flatMap((each) => {
      const why = whyBlocking(each);
      return why === null ? [] : `Topic "${each.topic}": ${why}`;
    }),
    ...groups.flatMap(({ group, state, detail }) => (state === "waiting" ? `Group ${JSON.stringify(group)}: ${detail}` : [])),
  ];
}

function whyBlocking(status: TopicStatus): string | null {
  const { state, lag, problem } = status;
  if (hasMovedBack(status)) return MOVE_AGAIN;
  if (state === "finished") return null;
  if (state === "new") return problem ?? NO_MIRROR;
  return problem ?? (lag === 0 ? null : `${lag} offsets are not copied yet`);
}

async function boundsOf({ source, target }: Route, pairs: readonly Pair[]): Promise<Bounds> {
  const partitions = pairs.flatMap((pair) => ("source" in pair ? partitionsOf(pair.source) : []));
  const copies = pairs.flatMap((pair) => (isMirrored(pair) ? partitionsOf(pair.target) : []));
  // The starts are read first and the source's ends last. In another order, a running mirror could make the copy seem to be outside the
  // source's log.
  const [starts, copyStarts] = await Promise.all([source.offsets(partitions, "start"), target.offsets(copies, "start")]);
  const copied = await target.offsets(copies, "end");
  const ends = await source.offsets(partitions, "end");
  return { starts, copyStarts, copied, ends, stable: await source.offsets(partitions, "stable") };
}

async function assessCopy(pair: MirroredPair, bounds: Bounds, starts: SourceStarts): Promise<Finding> {
  const vital = differingSettings(pair.source, pair.target).find(isVital);
  let problem = vital === undefined ? null : `the target lacks ${vital.name}=${vital.value}`;
  for (const each of partitionsOf(pair.source)) {
    const { start, end, copied, next } = positionOf(each, bounds);
    if (copied > end) return stopped(each, truncatedText(end, copied));
    if (copied > 0 && copied < start) {
      const copy = { start: offsetIn(bounds.copyStarts, each), end: copied };
      if ((await starts.whyMayContinue(pair, each.partition, copy)) === null)
        return stopped(each, `the source has deleted offsets ${copied} to ${start - 1} before they were copied`);
    }
    if (next < end && next >= offsetIn(bounds.stable, each))
      problem ??= `partition ${each.partition} waits for an open transaction at offset ${next}; if that lasts, find it in the source with \`ottla transaction list --open\``;
  }
  return { state: "copying", lag: lagOf(pair.source, bounds), problem };
}

/**
 * Compares the last records of both sides, because offsets alone do not show that the source was truncated and has grown again, or that it
 * has compacted uncopied records.
 * @returns the findings by topic, only for topics that have a problem
 */
async function assessTails(route: Route, pairs: readonly MirroredPair[], bounds: Bounds): Promise<Map<string, Partial<Finding>>> {
  const findings = new Map<string, Partial<Finding>>();
  const partitions = pairs.flatMap((pair) => {
    const finished = pair.state === "finished" ? finishOffsets(pair.target) : null;
    return partitionsOf(pair.source).map((each) => ({ each, pair, finishedAt: finished && (finished[each.partition] ?? 0) }));
  });
  await forEachConcurrently(partitions, CONCURRENT_TAILS, async ({ each, pair, finishedAt }) => {
    const { name, source } = pair;
    try {
      if (findings.has(name)) return;
      if (finishedAt === null) await requireTombstones(route, pair, each, bounds);
      const { start, end, copied } = positionOf(each, bounds);
      const until = finishedAt ?? copied;
      if (until <= start) return;
      if (end < until) throw new DivergedError(truncatedText(end, until));
      const range = { ...each, from: Math.max(start, offsetIn(bounds.copyStarts, each)), until, maxBytes: TAIL_FETCH_BYTES };
      await (finishedAt === null ? requireSameTail(route, source, range) : requireSameEnd(route, range));
    } catch (error) {
      if (error instanceof DivergedError) findings.set(name, (finishedAt === null ? stopped : parted)(each, error.message));
      else if (!(error instanceof ProtocolError)) throw error;
      // OFFSET_OUT_OF_RANGE is not reported, because retention may delete records while we compare them.
      else if (error.error !== "OFFSET_OUT_OF_RANGE" && !findings.has(name)) findings.set(name, { problem: error.message });
    }
  });
  return findings;
}

/**
 * Throws if compaction in the source may have removed a tombstone before it was copied (see `tombstoneRisk`). A running mirror makes the
 * same check when it reaches those records.
 * @throws DivergedError
 */
async function requireTombstones({ source, target }: Route, pair: MirroredPair, each: PartitionRequest, bounds: Bounds): Promise<void> {
  const nowMs = source.clock.wallMs();
  const risk = tombstoneRisk(pair.source, nowMs - trusted(syncedMs(pair.target), nowMs));
  if (risk === null) return;
  const { start, copied } = positionOf(each, bounds);
  // The copy is empty, or must drop its records before it can continue. So it has no key that a missed tombstone would leave behind.
  if (copied === 0 || copied < start) return;
  const backlog = { ...each, from: copied, until: offsetIn(bounds.stable, each) };
  // If the copy has advanced meanwhile, a mirror is running, and we leave the check to that mirror. It knows a newer synced time than the
  // one that is saved in the topic's settings.
  if ((await hasCompactedRecords(source, backlog, BACKLOG_SCAN_BYTES)) && (await target.offset(each, "end")) === copied) throw risk;
}

function stopped({ partition }: PartitionRequest, why: string): Finding {
  return { state: "stopped", lag: null, problem: `partition ${partition}: ${why}; ${COPY_AGAIN}` };
}

/**
 * The finding for a finished topic that differs from its source. Producers may have written to the target since the finish, so we do not
 * advise deleting the topic and copying it again.
 */
function parted({ partition }: PartitionRequest, why: string): Partial<Finding> {
  return { problem: `partition ${partition}: ${why}, so ${SAVE_SOURCE}` };
}

function assessFinished({ source, target }: MirroredPair, ends: Offsets, back: CopiedBack | undefined): Finding {
  const state = back === undefined ? "finished" : "copied back";
  const finished = finishOffsets(target);
  if (finished === null) {
    // The offsets at which the copy ended are missing in two cases. A failover could not determine them, which we report as a problem. Or
    // the topic has too many partitions to record them, and the finish has already warned about that.
    const isGivenUp = state === "finished" && canRecord({ offsets: partitionsOf(source).map((each) => offsetIn(ends, each)) });
    return {
      state,
      lag: null,
      problem: isGivenUp ? `the topic was made writable without a record of where its copy ended, so ${SAVE_SOURCE}` : null,
    };
  }
  const explained = (partition: number): number => back?.get(partition) ?? finished[partition] ?? 0;
  const lag = partitionsOf(source).reduce((sum, each) => sum + Math.max(0, offsetIn(ends, each) - explained(each.partition)), 0);
  const late = `the source has ${lag} offsets beyond the point where the mirror was finished, which are not copied; ${SEND_AGAIN}`;
  return { state, lag, problem: state === "finished" && lag > 0 ? late : null };
}

function lagOf(source: Topic, bounds: Bounds): number {
  return partitionsOf(source)
    .map((each) => positionOf(each, bounds))
    .reduce((sum, { end, next }) => sum + end - next, 0);
}

function positionOf(each: PartitionRequest, bounds: Bounds): Record<"start" | "end" | "copied" | "next", number> {
  const start = offsetIn(bounds.starts, each);
  const copied = bounds.copied.has(keyOf(each)) ? offsetIn(bounds.copied, each) : 0;
  return { start, end: offsetIn(bounds.ends, each), copied, next: Math.max(start, copied) };
}
