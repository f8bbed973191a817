import { type AdminResult, callAdmin, noneIfRefused, serverNowMs } from "../api.ts";

export const HOUR_MS = 3_600_000;
/** The period that decides whether a lag is growing. */
export const TREND_MS = 300_000;
const GROUPS_MAX = 2000;
/** The most groups that one request for the history may name. */
const HISTORIES_AT_ONCE = 100;
/** A broker's sample is left out if the page has one this close, because their clocks differ. */
const CLOSE_MS = 15_000;

export type Points = AdminResult<"groupLagHistory">[number]["points"];

/** What this tab has seen, so that a group's chart continues from the list of groups. The group that was seen last comes last. */
const seen = new Map<string, Points>();

export function rememberLag(group: string, lag: number | null): void {
  if (lag === null) return;
  const timeMs = serverNowMs();
  const kept = (seen.get(group) ?? []).filter((point) => point.timeMs > timeMs - HOUR_MS && point.timeMs < timeMs - 1000);
  seen.delete(group);
  seen.set(group, [...kept, { timeMs, lag }]);
  const [oldest = ""] = seen.keys();
  if (seen.size > GROUPS_MAX) seen.delete(oldest);
}

/** Loads the brokers' samples. Kafka has none, and the page then shows only its own. */
export async function loadSamples(groups: readonly string[], lastMs: number): Promise<Map<string, Points>> {
  const samples = new Map<string, Points>();
  for (let from = 0; from < groups.length; from += HISTORIES_AT_ONCE) {
    const some = groups.slice(from, from + HISTORIES_AT_ONCE);
    for (const { group, points } of await callAdmin("groupLagHistory", some, { sinceMs: serverNowMs() - lastMs }).catch(noneIfRefused))
      samples.set(group, points);
  }
  return samples;
}

/** The page's own points, and the brokers' samples for the times without any. Oldest first. */
export function pointsOf(group: string, samples: Points = []): Points {
  const own = seen.get(group) ?? [];
  const nowMs = serverNowMs();
  const others = samples.filter(({ timeMs }) => timeMs < nowMs && !own.some((point) => Math.abs(point.timeMs - timeMs) < CLOSE_MS));
  return [...others, ...own].sort((one, other) => one.timeMs - other.timeMs);
}

/**
 * Whether the lag has been rising lately. The lag of a healthy group rises too, between commits, so the points have to lie close to a rising
 * line.
 */
export function isGrowing(points: Points): boolean {
  const last = points.at(-1);
  if (last === undefined) return false;
  const recent = points.filter(({ timeMs }, at) => timeMs >= last.timeMs - TREND_MS || at >= points.length - 5);
  const [first = last] = recent;
  const middle = recent[Math.floor(recent.length / 2)] ?? last;
  if (recent.length < 5 || last.lag - first.lag < 10 || last.lag <= middle.lag) return false;
  // A lag that is a tenth below its recent peak has begun to fall.
  if (recent.some(({ lag }) => lag * 0.9 > last.lag)) return false;
  const mean = (of: (point: Points[number]) => number): number => recent.reduce((sum, point) => sum + of(point), 0) / recent.length;
  const [meanMs, meanLag] = [mean(({ timeMs }) => timeMs), mean(({ lag }) => lag)];
  const covariance = mean(({ timeMs, lag }) => (timeMs - meanMs) * (lag - meanLag));
  return covariance > 0.9 * Math.sqrt(mean(({ timeMs }) => (timeMs - meanMs) ** 2) * mean(({ lag }) => (lag - meanLag) ** 2));
}
