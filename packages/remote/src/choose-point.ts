import type { ObjectStore } from "@ottla/host";
import { listOwnership } from "./claims.ts";
import { BackupError } from "./errors.ts";
import type { PointName } from "./keys.ts";
import { type ListedPoint, listPoints } from "./points.ts";

/**
 * A point is stored soon after its barrier. If the time in its name and the store's time of the object differ by more than this, a clock
 * was wrong or the object was copied.
 */
const AGREEMENT_MS = 60_000;

/** Which restore point is wanted; by default the one with the highest number. */
export interface PointChoice {
  /** Chooses the newest point at or before this time. */
  readonly untilMs?: number | undefined;
  /** Chooses the point with this number. */
  readonly number?: number | undefined;
}

/** @throws BackupError that says which restore points there are; ObjectStoreError */
export async function choosePoint(store: ObjectStore, { untilMs, number }: PointChoice, signal: AbortSignal): Promise<PointName> {
  const [{ claims }, points] = await Promise.all([listOwnership(store, signal), listPoints(store, signal)]);
  const [oldest, newest] = [points[0], points.at(-1)];
  if (oldest === undefined || newest === undefined)
    throw new BackupError(
      "NO_RESTORE_POINT",
      claims[0] === undefined
        ? `There is no backup in ${store.url}; give the remote.storage.url of the cluster that was backed up`
        : `There is no restore point in ${store.url}: cluster ${claims[0].clusterId} has begun a backup there, but has not completed one`,
    );
  const chosen = number !== undefined ? points.findLast(({ barrier }) => barrier === number) : lastUntil(points, untilMs ?? Infinity);
  if (chosen !== undefined) return { barrier: chosen.barrier, timeMs: chosen.timeMs };
  if (untilMs === undefined)
    throw new BackupError(
      "NO_RESTORE_POINT",
      `There is no restore point ${number} in ${store.url}: the numbers are between ${oldest.barrier} and ${newest.barrier}; see ottla backup list`,
    );
  const existing =
    points.length === 1
      ? `the only one is from ${isoTime(oldest.timeMs)}`
      : `there are ${points.length}, from ${isoTime(oldest.timeMs)} to ${isoTime(newest.timeMs)}`;
  throw new BackupError(
    "NO_RESTORE_POINT",
    `There is no restore point at or before ${isoTime(untilMs)} in ${store.url}: ${existing}; choose a later time`,
  );
}

/**
 * The last point that is certainly not after `untilMs` (B17). Each point has two times, and either may be wrong: its own time, from the
 * controller's clock, and the time at which the store says that it was stored.
 */
function lastUntil(points: readonly ListedPoint[], untilMs: number): ListedPoint | undefined {
  let chosen: ListedPoint | undefined;
  let firstLater: ListedPoint | undefined;
  /** Of the points so far that are not after `untilMs`, the one with the latest time. */
  let latest: { readonly point: ListedPoint; readonly ms: number } | undefined;
  // Each point has two times: `timeMs` from the controller's clock, and `modifiedMs` from the store. Copying a store gives its objects new
  // times, so the store's times are ignored until we reach a point whose two times agree.
  let hasOriginalTimes = false;
  for (const point of points) {
    const { timeMs, modifiedMs = Infinity } = point;
    const agrees = Math.abs(modifiedMs - timeMs) <= AGREEMENT_MS;
    hasOriginalTimes ||= agrees;
    const storedMs = hasOriginalTimes && !agrees ? modifiedMs : timeMs;
    // The point's own time is before `untilMs` and fits the order of the points, but it was stored after `untilMs`. We cannot tell whether
    // it was copied later or the controller's clock was behind.
    if (firstLater === undefined && latest !== undefined && latest.ms < timeMs && timeMs <= untilMs && storedMs > untilMs)
      throw new BackupError(
        "AMBIGUOUS_TIME",
        `Cannot tell whether restore point ${point.barrier} is from before ${isoTime(untilMs)}: it has the time ${isoTime(timeMs)}, but was stored at ${isoTime(storedMs)}, because it was copied or a clock was wrong; see ottla backup list, and choose one with --point`,
      );
    // If a point was stored before its own time, the controller's clock was ahead. So the store's time is used to decide whether the point,
    // and with it all later points, came after `untilMs`.
    if (Math.min(storedMs, modifiedMs + AGREEMENT_MS) > untilMs) firstLater ??= point;
    if (Math.max(timeMs, storedMs) > untilMs) continue;
    if (firstLater !== undefined) throw ambiguous(untilMs, firstLater, point);
    chosen = point;
    if (latest === undefined || storedMs > latest.ms) latest = { point, ms: storedMs };
  }
  // The chosen point has an earlier time than a point before it, so the controller's clock was behind. The store's time does not help if
  // the store shares that clock, or if the object was copied later. Then we cannot tell when the point was made.
  if (chosen !== undefined && latest !== undefined && untilMs !== Infinity && chosen.timeMs < latest.ms - AGREEMENT_MS) {
    const { modifiedMs = Infinity } = chosen;
    if (modifiedMs < latest.ms - AGREEMENT_MS || modifiedMs > untilMs) throw ambiguous(untilMs, latest.point, chosen);
  }
  return chosen;
}

function ambiguous(untilMs: number, earlier: PointName, later: PointName): Error {
  return new BackupError(
    "AMBIGUOUS_TIME",
    `Cannot tell which restore point is the last at or before ${isoTime(untilMs)}, because a clock was wrong: point ${earlier.barrier} has the time ${isoTime(earlier.timeMs)}, and the later point ${later.barrier} has ${isoTime(later.timeMs)}; see ottla backup list, and choose one with --point`,
  );
}

function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}
