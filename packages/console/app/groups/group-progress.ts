import type { AdminResult } from "../api.ts";
import { partitionName } from "./group-words.ts";

/** Rates are averaged over at most this long. They need several commits, which most consumers make every 5 seconds. */
const RATES_MS = 120_000;
const RATES_MIN_MS = 14_000;

type Lags = AdminResult<"groupLag">;

/** What successive polls of a consumer group's lag tell. */
export interface Progress {
  readonly atMs: number;
  /** By partition: its offsets, and since when it has had unread records without a new commit. */
  readonly partitions: ReadonlyMap<string, { committed: number | null; end: number | null; waitingSinceMs: number }>;
  /** The offsets that were produced and consumed since the first poll, at each of the latest polls. */
  readonly totals: readonly { readonly atMs: number; readonly produced: number; readonly consumed: number }[];
}

export function withPoll(before: Progress | undefined, lags: Lags, atMs: number): Progress {
  let { produced = 0, consumed = 0 } = before?.totals.at(-1) ?? {};
  const partitions = new Map(
    lags.map((row) => {
      const { committed, end, lag } = row;
      const previous = before?.partitions.get(partitionName(row));
      produced += rise(previous?.end, end);
      consumed += rise(previous?.committed, committed);
      const isWaiting = previous !== undefined && previous.committed === committed && lag !== 0;
      // Without lag, the wait begins at the next poll at the earliest.
      const waitingSinceMs = lag === 0 ? Number.POSITIVE_INFINITY : isWaiting ? Math.min(previous.waitingSinceMs, atMs) : atMs;
      return [partitionName(row), { committed, end, waitingSinceMs }];
    }),
  );
  const earlier = (before?.totals ?? []).filter((each, at, all) => each.atMs >= atMs - RATES_MS || at === all.length - 1);
  return { atMs, partitions, totals: [...earlier, { atMs, produced, consumed }] };
}

function rise(from: number | null | undefined, to: number | null): number {
  return from === undefined || from === null || to === null ? 0 : Math.max(0, to - from);
}

/** Offsets per second; null until the group has been watched for long enough. */
export function ratesOf({ totals }: Progress): { produced: number; consumed: number } | null {
  const [first, last] = [totals[0], totals.at(-1)];
  if (first === undefined || last === undefined || last.atMs - first.atMs < RATES_MIN_MS) return null;
  const seconds = (last.atMs - first.atMs) / 1000;
  return { produced: (last.produced - first.produced) / seconds, consumed: (last.consumed - first.consumed) / seconds };
}
