import type { ObjectStore } from "@ottla/host";
import { listClaims } from "./claims.ts";
import type { PointName } from "./keys.ts";
import { listPoints } from "./points.ts";

/** The newest restore point at or before a time.
 * @param untilMs undefined for the newest of all
 * @throws Error that says which restore points there are; ObjectStoreError */
export async function choosePoint(store: ObjectStore, untilMs: number | undefined, signal: AbortSignal): Promise<PointName> {
  const [claims, points] = await Promise.all([listClaims(store, signal), listPoints(store, signal)]);
  const [oldest, newest] = [points[0], points.at(-1)];
  if (oldest === undefined || newest === undefined)
    throw new Error(
      claims[0] === undefined
        ? `There is no backup in ${store.url}; give the remote.storage.url of the cluster that was backed up`
        : `There is no restore point in ${store.url}: cluster ${claims[0].clusterId} has begun a backup there, but has not completed one`,
    );
  if (untilMs === undefined) return newest;
  const chosen = points.findLast(({ timeMs }) => timeMs <= untilMs);
  if (chosen !== undefined) return chosen;
  const existing =
    points.length === 1
      ? `the only one is from ${isoTime(oldest.timeMs)}`
      : `there are ${points.length}, from ${isoTime(oldest.timeMs)} to ${isoTime(newest.timeMs)}`;
  throw new Error(`There is no restore point at or before ${isoTime(untilMs)} in ${store.url}: ${existing}; choose a later time`);
}

function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}
