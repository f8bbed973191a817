import { type GroupFacts, isRebalancing, type LagRow, memberName, partitionName } from "./facts.ts";
import { judgeTrend } from "./trend.ts";
import { bad, count, type DurationText, good, type GroupVerdict, listed, PATIENCE_MS, unknown } from "./verdict.ts";

type Lags = readonly LagRow[];

/** Says why a consumer group is behind, or that it is not. The more specific causes come first. */
export function judgeConsumerGroup(facts: GroupFacts, time: DurationText): GroupVerdict {
  const verdict = judgeLag(facts, time);
  return verdict.tone === "good" ? (whyOutOfRange(facts) ?? verdict) : verdict;
}

/** A committed offset outside the log counts as no lag, although the group has not read the records. */
function whyOutOfRange({ lags, missed }: GroupFacts): GroupVerdict | null {
  if (missed.length > 0)
    return bad("Records missed", `Records in ${listed(missed)} were deleted, by retention or a trim, before the group had committed them.`);
  const beyond = lags.find(({ committed, end }) => committed !== null && end !== null && committed > end);
  if (beyond === undefined) return null;
  const offsets = `The group has committed offset ${count(beyond.committed ?? 0)}, but ${partitionName(beyond)} ends at ${count(beyond.end ?? 0)}.`;
  return bad("Beyond the end", `${offsets} It may skip records there unless you reset its offsets.`);
}

function judgeLag(facts: GroupFacts, time: DurationText): GroupVerdict {
  const { described, lags, blocked } = facts;
  const hasMembers = described.members.length > 0;
  if (isRebalancing(described.state))
    return bad("Rebalancing", "Partitions are being reassigned among the members, and those are not read meanwhile.");
  const offline = lags.filter(({ end }) => end === null);
  if (offline.length > 0) return bad("No leader", `The leader of ${listed(offline)} does not respond, so the lag there is unknown.`);
  // The group may have offsets all the same, in topics that the user may not see.
  if (lags.every(({ lag }) => lag === null)) return unknown("No offsets", "No committed offset was found, so the group's lag is unknown.");
  const behind = lags.filter(({ lag }) => (lag ?? 0) > 0);
  const lag = sum(behind);
  // Kafka does not list the partitions in which a stopped group has no commit.
  const isComplete = facts.hasExtensions && lags.every((row) => row.lag !== null);
  const read = isComplete ? "has read every record" : "has no lag where it has committed";
  if (lag === 0) return good("Caught up", `The group ${read}${hasMembers ? "" : ", and has no members now"}.`);
  const oldest = oldestText(behind, time);
  if (!hasMembers && !hasUnlistedReader(facts))
    // Without the times of commits, a consumer that has never joined cannot be told from one that has stopped.
    return !facts.hasExtensions && described.protocolType === ""
      ? unknown("No members", `It is unknown whether a consumer reads without joining the group.${oldest}`)
      : bad("No members", `No consumer of the group is running, so its records wait.${oldest}`);
  if (sum(blocked) >= lag / 2 && !blocked.every(isYoung)) {
    // Kafka does not tell the age of a record in an open transaction.
    const judge = blocked.some(({ lagMs }) => (lagMs ?? 0) >= PATIENCE_MS) ? bad : unknown;
    const text = `Consumers that read only committed records wait for an open transaction in ${listed(blocked)}.`;
    return { ...judge("Open transaction", text), isAboutTransaction: true };
  }
  const unassigned = hasMembers ? behind.filter(({ owner }) => owner === null) : [];
  if (sum(unassigned) >= lag / 2)
    return bad("Not assigned", `No member reads ${listed(unassigned)}. The group may no longer subscribe to the topic.`);
  if (behind.every(isYoung)) return good("Keeping up", `No record has waited for longer than ${time(PATIENCE_MS)}.`);
  if (lags.every(({ committed }) => committed === null))
    return unknown("No offsets", `The group has committed nothing. Its members do not commit, or have not finished a record.${oldest}`);
  const stuck = whyStuck(facts, behind, time);
  if (stuck !== null) return stuck;
  const trend = judgeTrend(facts, lag, "Records", time);
  if (trend?.tone === "good") return trend;
  const why = facts.hasExtensions
    ? "Measuring whether the group is catching up."
    : "Whether the group is catching up is unknown, because the Kafka protocol has no history of the lag.";
  // Where the ages of the records are unknown, a lag that stays may be the ordinary one between two commits.
  const isOrdinary = trend?.title === "Not catching up" && !behind.some(({ lagMs }) => (lagMs ?? 0) >= PATIENCE_MS);
  return whyUneven(lags, behind, time) ?? (isOrdinary ? null : trend) ?? unknown("Behind", `${oldest} ${why}`.trim());
}

/**
 * Whether a consumer that assigns partitions to itself has committed lately. A member's last commit came before it left, and the offsets
 * that an administrator sets have no leader epoch.
 */
function hasUnlistedReader({ described, commits, changedMs, nowMs }: GroupFacts): boolean {
  if (changedMs === null && described.protocolType !== "") return false;
  const sinceMs = Math.max(changedMs ?? 0, nowMs - PATIENCE_MS);
  return commits.some(({ leaderEpoch, commitTimeMs }) => leaderEpoch >= 0 && commitTimeMs > sinceMs);
}

/** Finds partitions in which a record has been waiting, and nothing was committed meanwhile. */
function whyStuck(facts: GroupFacts, behind: Lags, time: DurationText): GroupVerdict | null {
  const silentMs = silenceOf(facts);
  const isStill = (row: LagRow): boolean => silentMs(row) >= PATIENCE_MS;
  // A slow member works through one partition's backlog at a time, and its other partitions stand still meanwhile.
  const busy = new Set(behind.filter((row) => !isStill(row) && !isYoung(row)).map(({ owner }) => owner?.memberId));
  const stuck = behind.filter((row) => row.owner !== null && isStill(row) && !busy.has(row.owner.memberId));
  const [first] = stuck;
  if (first === undefined || first.owner === null) return null;
  const duration = time(stuck.reduce((least, row) => Math.min(least, silentMs(row)), Number.POSITIVE_INFINITY));
  if (facts.nowMs - (facts.changedMs ?? 0) < PATIENCE_MS)
    return unknown("Starting", `The members have just got their partitions. Nothing was committed in ${listed(stuck)} for ${duration}.`);
  const member = memberName(first.owner);
  const position = first.committed === null ? "the start" : `offset ${count(first.committed)}`;
  if (stuck.length === 1) return bad("Stuck partition", `${member} has been at ${position} of ${partitionName(first)} for ${duration}.`);
  if (facts.described.members.length > 1 && stuck.every(({ owner }) => owner?.memberId === first.owner?.memberId))
    return bad("Stuck member", `${member} has committed nothing in ${listed(stuck)} for ${duration}.`);
  return bad("Stuck", `The members have committed nothing in ${listed(stuck)} for ${duration}.`);
}

/** Returns a function that tells for how long a partition has had an unread record but no commit; 0 if that is unknown. */
function silenceOf({ commits, history, changedMs, nowMs }: GroupFacts): (row: LagRow) => number {
  const commitsMs = new Map(commits.flatMap((each) => (each.commitTimeMs < 0 ? [] : [[partitionName(each), each.commitTimeMs] as const])));
  const lastCommitMs = commits.reduce((last, { commitTimeMs }) => Math.max(last, commitTimeMs), 0);
  // A producer may give its records old timestamps. None has been waiting for longer than the group has had a lag.
  const caughtUpAt = history.findLastIndex(({ lag }) => lag === 0);
  const behindSinceMs = caughtUpAt < 0 ? 0 : (history[caughtUpAt + 1]?.timeMs ?? nowMs);
  return (row) => {
    const committedMs = row.committed === null ? changedMs : commitsMs.get(partitionName(row));
    // Without the record's age, only the silence of the whole group counts.
    const waitingSinceMs = row.lagMs === null ? Math.max(lastCommitMs, history[0]?.timeMs ?? nowMs) : nowMs - row.lagMs;
    return nowMs - Math.max(committedMs ?? nowMs, waitingSinceMs, behindSinceMs);
  };
}

/** Finds one partition or member that has nearly all of the lag. */
function whyUneven(lags: Lags, behind: Lags, time: DurationText): GroupVerdict | null {
  const [worst] = behind.toSorted((one, other) => (other.lag ?? 0) - (one.lag ?? 0));
  if (worst === undefined || worst.owner === null || lags.length === 1 || (worst.lagMs ?? 0) < PATIENCE_MS) return null;
  const member = memberName(worst.owner);
  const most = sum(behind) * 0.9;
  if (sum([worst]) >= most)
    return bad("One partition", `Nearly all of the lag is in ${partitionName(worst)}, which ${member} reads.${oldestText([worst], time)}`);
  const own = lags.filter(({ owner }) => owner?.memberId === worst.owner?.memberId);
  if (own.length < lags.length && sum(own) >= most)
    return bad("One member", `Nearly all of the lag is in the partitions of ${member}.${oldestText(own, time)}`);
  return null;
}

function isYoung({ lagMs }: LagRow): boolean {
  return lagMs !== null && lagMs < PATIENCE_MS;
}

function sum(rows: Lags): number {
  return rows.reduce((total, { lag }) => total + (lag ?? 0), 0);
}

function oldestText(rows: Lags, time: DurationText): string {
  const [oldest] = rows.toSorted((one, other) => (other.lagMs ?? 0) - (one.lagMs ?? 0));
  return oldest?.lagMs ? ` The oldest unread record, in ${partitionName(oldest)}, is ${time(oldest.lagMs)} old.` : "";
}
