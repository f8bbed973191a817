import type { GroupFacts, LagPoint } from "./facts.ts";
import { bad, count, type DurationText, good, type GroupVerdict } from "./verdict.ts";

/** A younger sample says nothing about a trend, because the lag of every group rises and falls between its commits. */
const SAMPLE_AGE_MIN_MS = 10_000;
/** A slow trend is judged over the longer of these periods, and not before the history covers the shorter one. */
const PERIOD_MIN_MS = 45_000;
const PERIOD_MAX_MS = 150_000;

/**
 * Judges a backlog by the brokers' samples since the members last changed.
 * @param noun what the group works through
 * @returns null if the samples show no trend yet
 */
export function judgeTrend({ history, changedMs, nowMs }: GroupFacts, lag: number, noun: string, time: DurationText): GroupVerdict | null {
  const sinceMs = Math.max(changedMs ?? 0, nowMs - PERIOD_MAX_MS);
  const samples = history.filter(({ timeMs }) => timeMs >= sinceMs && timeMs <= nowMs - SAMPLE_AGE_MIN_MS);
  const [first, last] = [samples[0], samples.at(-1)];
  if (first === undefined || last === undefined) return null;
  const change = (from: LagPoint): string => `from ${count(from.lag)} to ${count(lag)} in ${time(nowMs - from.timeMs)}`;
  const catchingUp = (from: LagPoint): GroupVerdict =>
    good("Catching up", `The lag has fallen ${change(from)}: about ${time(((nowMs - from.timeMs) * lag) / (from.lag - lag))} to go.`);
  // A sharp fall counts at once, whatever came before it.
  if (lag < last.lag * 0.8) return catchingUp(last);
  // A lag that has appeared since the last sample may be a single burst.
  if (nowMs - first.timeMs < PERIOD_MIN_MS || last.lag === 0) return null;
  if (samples.every((sample, at) => (samples[at + 1]?.lag ?? lag) < sample.lag)) return catchingUp(first);
  if (lag > first.lag * 1.1)
    return lag > last.lag
      ? bad("Too slow", `${noun} arrive faster than the group finishes them: the lag has grown ${change(first)}.`)
      : null;
  return lag < first.lag * 0.9 ? null : bad("Not catching up", `The lag has gone ${change(first)}.`);
}
