import type { AdminResult } from "../api.ts";
import { count, durationText, plural } from "../format.ts";
import { type Progress, ratesOf } from "./group-progress.ts";
import { isRebalancing, memberName, partitionName } from "./group-words.ts";
import { totalLag } from "./lags.ts";

/** Records that have waited for less than this are ordinary: consumers commit only every few seconds. */
const PATIENCE_MS = 30_000;

type Lags = AdminResult<"groupLag">;
type Described = Pick<AdminResult<"describeGroups">[number], "state" | "members">;

export interface Verdict {
  readonly tone: "good" | "bad" | "open";
  readonly title: string;
  readonly text: string;
  /** Whether the page of the transactions tells more. */
  readonly isAboutTransaction?: boolean;
}

export interface GroupFacts {
  readonly described: Described;
  readonly lags: Lags;
  /** The partitions in which the group has read everything before an open transaction. */
  readonly blocked: Lags;
  readonly progress: Progress;
  readonly isGrowing: boolean;
}

const good = (title: string, text: string): Verdict => ({ tone: "good", title, text });
const bad = (title: string, text: string): Verdict => ({ tone: "bad", title, text });

/** A verdict ends with at most this many hints. Each is about one topic. */
const HINTS_MAX = 2;

/** Says why a consumer group is behind, or that it is not. */
export function whyBehind(facts: GroupFacts): Verdict {
  const verdict = causeOf(facts);
  const hints = verdict.tone === "good" ? [] : [...new Set(facts.lags.flatMap(({ hint }) => hint ?? []))];
  return { ...verdict, text: [verdict.text, ...hints.slice(0, HINTS_MAX)].join(" ") };
}

/** The more specific causes come first. */
function causeOf(facts: GroupFacts): Verdict {
  const { described, lags, blocked, progress, isGrowing } = facts;
  const lag = totalLag(lags);
  const behind = lags.filter((each) => (each.lag ?? 0) > 0);
  const rates = ratesOf(progress);
  const hasMembers = described.members.length > 0;
  if (isRebalancing(described.state))
    return bad("Rebalancing", "Partitions are being reassigned among the members, and those are not read meanwhile.");
  const offline = lags.filter(({ end }) => end === null);
  if (offline.length > 0) return bad("No leader", `The leader of ${listed(offline)} does not respond, so the lag there is unknown.`);
  if (lag === null) return { tone: "open", title: "No offsets", text: "The group has committed no offset, so its lag is unknown." };
  if (lag === 0) return good("Caught up", `The group has read every record${hasMembers ? "" : ", and has no members now"}.`);
  // A consumer that assigns partitions to itself commits without being a member.
  if (!hasMembers && progress.totals[0]?.consumed === progress.totals.at(-1)?.consumed)
    return bad("No members", `No consumer of the group is running, so its records wait.${oldestText(behind)}`);
  if (blocked.length > 0 && !isYoung(blocked, progress) && isMostOf(blocked, lag))
    return {
      ...bad("Open transaction", `Consumers that read only committed records wait for an open transaction in ${listed(blocked)}.`),
      isAboutTransaction: true,
    };
  const unassigned = hasMembers ? behind.filter(({ owner }) => owner === null) : [];
  if (isMostOf(unassigned, lag))
    return bad("Not assigned", `No member reads ${listed(unassigned)}. The group may no longer subscribe to the topic.`);
  const cause = whyStuck(facts, behind) ?? whyUneven(lags, behind, lag);
  if (cause !== null) return cause;
  if (!isGrowing && behind.every(({ lagMs }) => lagMs !== null && lagMs < PATIENCE_MS))
    return good("Keeping up", `No record has waited for longer than ${durationText(PATIENCE_MS)}.`);
  const speeds =
    rates === null ? "" : `${rateText(rates.produced)} offsets a second are produced, and ${rateText(rates.consumed)} consumed`;
  if (rates !== null && rates.consumed > rates.produced * 1.1 && !isGrowing)
    return good("Catching up", `${speeds}: about ${durationText((lag / (rates.consumed - rates.produced)) * 1000)} to go.`);
  if (isGrowing || (rates !== null && rates.produced > rates.consumed * 1.1))
    return bad("Too slow", `Records are produced faster than they are consumed${speeds === "" ? "" : `: ${speeds}`}.`);
  if (rates === null || rates.consumed === 0)
    return { tone: "open", title: "Behind", text: `Measuring how fast the members read…${oldestText(behind)}` };
  return bad("Not catching up", `${speeds}, so the lag stays.`);
}

function whyStuck({ progress, described }: GroupFacts, behind: Lags): Verdict | null {
  const isStill = (row: Lags[number]): boolean => waitedMs(row, progress) >= PATIENCE_MS;
  // A slow member works through one partition's backlog at a time, and its other partitions stand still meanwhile.
  const backlogs = behind.filter((each) => !isStill(each) && (each.lagMs ?? PATIENCE_MS) >= PATIENCE_MS);
  const busy = new Set(backlogs.map(({ owner }) => owner?.memberId));
  const stuck = behind.filter((each) => each.owner !== null && isStill(each) && !busy.has(each.owner.memberId));
  const [first] = stuck;
  if (first === undefined || first.owner === null) return null;
  const time = `at least ${durationText(stuck.reduce((least, each) => Math.min(least, waitedMs(each, progress)), Number.POSITIVE_INFINITY))}`;
  const member = memberName(first.owner);
  if (stuck.length === 1)
    return bad(
      "Stuck partition",
      `${member} has been at ${first.committed === null ? "the start" : `offset ${count(first.committed)}`} of ${partitionName(first)} for ${time}.`,
    );
  if (described.members.length > 1 && stuck.every(({ owner }) => owner?.memberId === first.owner?.memberId))
    return bad("Stuck member", `${member} has made no progress in ${listed(stuck)} for ${time}.`);
  return bad("Stuck", `The members have made no progress in ${listed(stuck)} for ${time}.`);
}

/** Finds one partition or member that has nearly all of the lag. */
function whyUneven(lags: Lags, behind: Lags, lag: number): Verdict | null {
  const [worst] = behind.toSorted((one, other) => (other.lag ?? 0) - (one.lag ?? 0));
  if (worst === undefined || worst.owner === null || lags.length === 1 || (worst.lagMs ?? 0) < PATIENCE_MS) return null;
  const member = memberName(worst.owner);
  if ((worst.lag ?? 0) >= lag * 0.9)
    return bad("One partition", `Nearly all of the lag is in ${partitionName(worst)}, which ${member} reads.${oldestText([worst])}`);
  const own = lags.filter(({ owner }) => owner?.memberId === worst.owner?.memberId);
  if (own.length < lags.length && (totalLag(own) ?? 0) >= lag * 0.9)
    return bad("One member", `Nearly all of the lag is in the partitions of ${member}.${oldestText(own)}`);
  return null;
}

/** Says in a sentence why a share group has unfinished jobs. */
export function whyUnfinished(
  { members }: Described,
  jobs: { ready: number; taken: number; delayed: number },
  isGrowing: boolean,
): Verdict {
  if (jobs.ready > 0 && members.length === 0) return bad("No members", "No worker of the group is running, so its jobs wait.");
  if (jobs.ready > 0 && isGrowing) return bad("Too slow", "Jobs are produced faster than the workers finish them.");
  if (jobs.ready + jobs.taken > 0)
    return good("Working", `${members.length === 1 ? "One worker is" : `${count(members.length)} workers are`} processing the jobs.`);
  return good("Caught up", jobs.delayed > 0 ? "Only delayed jobs are left." : "Every job is finished.");
}

function waitedMs(row: Lags[number], { partitions, atMs }: Progress): number {
  return atMs - (partitions.get(partitionName(row))?.waitingSinceMs ?? atMs);
}

/** Kafka does not tell the age of a record in an open transaction, so the page's own wait counts too. */
function isYoung(rows: Lags, progress: Progress): boolean {
  return rows.every((row) => Math.max(row.lagMs ?? 0, waitedMs(row, progress) * 3) < PATIENCE_MS);
}

function isMostOf(rows: Lags, lag: number): boolean {
  return (totalLag(rows) ?? 0) >= lag / 2;
}

function listed(rows: Lags): string {
  const names = rows.slice(0, 3).map(partitionName).join(", ");
  return rows.length > 3 ? `${names} and ${plural(rows.length - 3, "more partition")}` : names;
}

function oldestText(rows: Lags): string {
  const [oldest] = rows.toSorted((one, other) => (other.lagMs ?? 0) - (one.lagMs ?? 0));
  return oldest?.lagMs ? ` The oldest unread record, in ${partitionName(oldest)}, is ${durationText(oldest.lagMs)} old.` : "";
}

function rateText(perSecond: number): string {
  return count(perSecond < 10 ? Math.round(perSecond * 10) / 10 : Math.round(perSecond));
}
