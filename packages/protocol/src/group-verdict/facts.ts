// What a group is judged by. The types name only the fields that matter here; the results of the client's `Admin` fit them.

interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface Member {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
}

export interface LagRow extends TopicPartition {
  readonly committed: number | null;
  readonly end: number | null;
  readonly lag: number | null;
  readonly lagMs: number | null;
  readonly owner: Member | null;
}

export type JobRow = TopicPartition &
  Readonly<Record<"left" | "taken" | "waiting" | "failing" | "repeated" | "givenUp" | "oldestMs" | "sinceDeadMs", number | null>> & {
    readonly blockedReason?: string;
  };

export interface LagPoint {
  readonly timeMs: number;
  readonly lag: number;
}

interface Commit extends TopicPartition {
  readonly leaderEpoch: number;
  /** Negative if it is unknown. */
  readonly commitTimeMs: number;
}

/** A group as it is now. */
export interface GroupSnapshot {
  readonly described: Readonly<Record<"group" | "type" | "state" | "protocolType", string>> & { readonly members: readonly Member[] };
  /** Empty for a share group. */
  readonly lags: readonly LagRow[];
  /** Empty for a consumer group, and over the Kafka protocol. */
  readonly jobs: readonly JobRow[];
  /** Whether the share group's default dead-letter topic exists. */
  readonly hasDeadLetterTopic: boolean;
  /** False over the Kafka protocol, which has neither the history of a group nor the jobs of a share group. */
  readonly hasExtensions: boolean;
}

/** A group with what the cluster remembers of it. All times are on the cluster's clock. */
export interface GroupFacts extends GroupSnapshot {
  readonly nowMs: number;
  readonly commits: readonly Commit[];
  /** The brokers' samples of the total lag, oldest first. */
  readonly history: readonly LagPoint[];
  /** When the members or their partitions last changed, or the offsets were reset; null if that is unknown. */
  readonly changedMs: number | null;
  /** The partitions in which the group has read everything before an open transaction. */
  readonly blocked: readonly LagRow[];
  /** The partitions that have no lag only because the records after the group's offset were deleted. */
  readonly missed: readonly LagRow[];
}

/** The calls of `Admin` that the facts come from. A call that the cluster refuses should return nothing, which leaves its fact unknown. */
export interface GroupFactSource {
  nowMs(): number;
  fetchGroupOffsets(group: string): Promise<readonly Commit[]>;
  groupHistory(group: string): Promise<readonly { readonly timeMs: number }[]>;
  groupLagHistory(group: string, sinceMs: number): Promise<readonly { readonly points: readonly LagPoint[] }[]>;
  /** `listOffsets` with the isolation `read_committed`. */
  listStableOffsets(
    queries: (TopicPartition & { at: "earliest" | "latest" })[],
  ): Promise<readonly (TopicPartition & { readonly offset: number })[]>;
}

const HISTORY_MS = 300_000;
/** Only this many partitions are checked for an open transaction, and for deleted records. */
const LOOKUPS_MAX = 200;

/** Asks the cluster why a group is behind. A group that has committed the end of every partition costs no request. */
export async function gatherGroupFacts(snapshot: GroupSnapshot, source: GroupFactSource): Promise<GroupFacts> {
  const { described, lags, jobs, hasExtensions } = snapshot;
  const { group, members } = described;
  const behind = lags.filter(({ lag }) => (lag ?? 0) > 0);
  const hasPast = hasExtensions && behind.length > 0;
  const hasHistory = hasPast || jobs.some(({ left }) => (left ?? 0) > 0);
  const [commits, events, histories, blocked, missed] = await Promise.all([
    hasPast ? source.fetchGroupOffsets(group) : [],
    hasPast ? source.groupHistory(group) : [],
    hasHistory ? source.groupLagHistory(group, source.nowMs() - HISTORY_MS) : [],
    members.length > 0 && behind.length > 0 ? findBlocked(behind, source) : [],
    findMissed(snapshot, source),
  ]);
  const history = histories[0]?.points ?? [];
  return { ...snapshot, nowMs: source.nowMs(), commits, history, changedMs: events.at(-1)?.timeMs ?? null, blocked, missed };
}

/** The partitions in which the group has reached the last stable offset, which an open transaction holds back. */
async function findBlocked(behind: readonly LagRow[], source: GroupFactSource): Promise<LagRow[]> {
  const worst = behind.toSorted((one, other) => (other.lag ?? 0) - (one.lag ?? 0)).slice(0, LOOKUPS_MAX);
  const listed = await source.listStableOffsets(worst.map(({ topic, partition }) => ({ topic, partition, at: "latest" })));
  const stable = new Map(listed.map((each) => [partitionName(each), each.offset]));
  // Consumers commit the offset after their last record, which may be that of an earlier transaction's marker.
  return worst.filter((row) => {
    const offset = stable.get(partitionName(row));
    return offset !== undefined && offset < (row.end ?? 0) && Math.abs(offset - (row.committed ?? 0)) <= 1;
  });
}

async function findMissed({ described, lags }: GroupSnapshot, source: GroupFactSource): Promise<LagRow[]> {
  // The one offset after a commit may be a transaction's marker.
  const skips = ({ committed }: LagRow, offset: number | null | undefined): boolean => committed !== null && (offset ?? 0) > committed + 1;
  const isRead = ({ owner }: LagRow): boolean => owner !== null || described.members.length === 0;
  const suspects = lags.filter((row) => row.lag === 0 && isRead(row) && skips(row, row.end)).slice(0, LOOKUPS_MAX);
  if (suspects.length === 0) return [];
  const listed = await source.listStableOffsets(suspects.map(({ topic, partition }) => ({ topic, partition, at: "earliest" })));
  const starts = new Map(listed.map((each) => [partitionName(each), each.offset]));
  return suspects.filter((row) => skips(row, starts.get(partitionName(row))));
}

export function partitionName({ topic, partition }: TopicPartition): string {
  return `${topic}/${partition}`;
}

export function memberName({ instanceId, clientId, clientHost }: Omit<Member, "memberId">): string {
  return `${instanceId ?? clientId} at ${clientHost}`;
}

export function isRebalancing(state: string): boolean {
  return state === "PreparingRebalance" || state === "CompletingRebalance" || state === "Reconciling";
}

/** A share group's jobs by state. A leader knows which are delayed only once a worker has fetched; until then they count as ready. */
export function jobCounts(jobs: readonly JobRow[]): Record<"unfinished" | "ready" | "taken" | "delayed" | "failing" | "givenUp", number> {
  const total = (of: "left" | "taken" | "waiting" | "failing" | "givenUp"): number => jobs.reduce((sum, each) => sum + (each[of] ?? 0), 0);
  const [unfinished, taken, delayed] = [total("left"), total("taken"), total("waiting")];
  const ready = Math.max(0, unfinished - taken - delayed);
  return { unfinished, ready, taken, delayed, failing: total("failing"), givenUp: total("givenUp") };
}
