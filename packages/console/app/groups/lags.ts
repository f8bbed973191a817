import { type AdminResult, callAdmin, RequestError } from "../api.ts";
import type { Target } from "../target.ts";

/** How many groups one request names. */
const GROUPS_AT_ONCE = 50;
/** For how long a group whose lag could not be read is left out, so that it does not fail the request for the others again. */
const SKIP_MS = 60_000;
const skippedUntilMs = new Map<string, number>();

type Listed = Pick<AdminResult<"listGroups">[number], "group" | "type">;

/** The unread offsets of a consumer group in a partition, or the unfinished jobs of a share group. */
export interface LagRow {
  readonly group: string;
  readonly topic: string;
  readonly partition: number;
  readonly lag: number | null;
}

/**
 * Loads the lag of groups in each partition. Groups that were deleted meanwhile or that the user may not describe have no rows, nor have
 * share groups on Kafka. Each group costs the cluster a request: poll at {@link lagEveryMs}.
 */
export async function loadLags(groups: readonly Listed[], kind: Target["kind"]): Promise<LagRow[]> {
  for (const [group, untilMs] of skippedUntilMs) if (untilMs < Date.now()) skippedUntilMs.delete(group);
  const names = (isShare: boolean): string[] =>
    groups.filter(({ group, type }) => (type === "share") === isShare && !skippedUntilMs.has(group)).map(({ group }) => group);
  const unread = await inBatches(names(false), (some) => callAdmin("groupLag", some, { ages: false }));
  const jobs = kind === "kafka" ? [] : await inBatches(names(true), (some) => callAdmin("shareProgress", some));
  return [...unread, ...jobs.map((each) => ({ ...each, lag: each.left }))];
}

async function inBatches<Row>(groups: readonly string[], load: (groups: string[]) => Promise<Row[]>): Promise<Row[]> {
  const rows: Row[][] = [];
  for (let from = 0; from < groups.length; from += GROUPS_AT_ONCE) {
    const batch = groups.slice(from, from + GROUPS_AT_ONCE);
    try {
      rows.push(await load(batch));
    } catch (error) {
      if (error instanceof RequestError && error.kind !== "refused") throw error;
      // One group fails the whole request.
      const results = await Promise.allSettled(batch.map((group) => load([group])));
      if (results.every(({ status }) => status === "rejected")) throw error;
      for (const [at, group] of batch.entries()) {
        const result = results[at];
        if (result?.status === "fulfilled") rows.push(result.value);
        else skippedUntilMs.set(group, Date.now() + SKIP_MS);
      }
    }
  }
  return rows.flat();
}

/** How often to reload the lag of so many groups and partitions. */
export function lagEveryMs(groups: number, partitions = 0): number {
  const size = Math.max(groups, partitions / 20);
  return size <= 10 ? 5000 : size <= 50 ? 15_000 : size <= 200 ? 60_000 : 300_000;
}

/** The sum of the known lags; null if none is known. */
export function totalLag(rows: readonly Pick<LagRow, "lag">[]): number | null {
  return rows.reduce<number | null>((sum, { lag }) => (lag === null ? sum : (sum ?? 0) + lag), null);
}
