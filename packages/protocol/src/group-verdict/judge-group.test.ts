import { expect, test } from "vitest";
import { gatherGroupFacts, type GroupFacts, type JobRow, type LagRow, type Member } from "./facts.ts";
import { judgeGroup } from "./judge-group.ts";

const NOW_MS = 1_800_000_000_000;
const ago = (seconds: number): number => NOW_MS - seconds * 1000;
const member = (name: string): Member => ({ memberId: name, instanceId: null, clientId: name, clientHost: "host" });
const [ann, bob] = [member("ann"), member("bob")];

/** The times are in seconds before now. */
interface Partition extends Partial<LagRow> {
  readonly oldest?: number | null;
  readonly lastCommit?: number;
  readonly leaderEpoch?: number;
  readonly isBlocked?: boolean;
}

interface Situation {
  readonly state?: string;
  readonly protocolType?: string;
  /** Samples 30 s apart, of which the last is 20 s old. */
  readonly history?: readonly number[];
  readonly changed?: number | null;
  readonly isKafka?: boolean;
  readonly hasDeadLetterTopic?: boolean;
}

function verdictOf(type: string, situation: Situation, facts: Partial<GroupFacts>): string {
  const { state = "Stable", protocolType = "consumer", history = [], changed = 3600, isKafka = false } = situation;
  const all: GroupFacts = {
    described: { group: "billing", type, state, protocolType, members: state === "Empty" ? [] : [ann, bob] },
    nowMs: NOW_MS,
    hasExtensions: !isKafka,
    hasDeadLetterTopic: situation.hasDeadLetterTopic ?? false,
    history: history.map((lag, at) => ({ lag, timeMs: ago(20 + 30 * (history.length - 1 - at)) })),
    changedMs: changed === null || isKafka ? null : ago(changed),
    lags: [],
    jobs: [],
    commits: [],
    blocked: [],
    missed: [],
    ...facts,
  };
  const { tone, title, text } = judgeGroup(all, (ms) => `${Math.round(ms / 1000)} s`);
  return `${tone}: ${title}. ${text}`;
}

/** By default Ann reads the first two partitions, and Bob the others. */
function consumers(partitions: readonly Partition[], situation: Situation = {}): string {
  const rows = partitions.map(({ lag = 100, oldest = 1, lastCommit = 2, leaderEpoch = 0, ...rest }, partition) => ({
    topic: "orders",
    partition,
    committed: 7,
    end: 7 + (lag ?? 0),
    lag,
    lagMs: oldest === null ? null : oldest * 1000,
    owner: situation.state === "Empty" ? null : partition < 2 ? ann : bob,
    commitTimeMs: ago(lastCommit),
    leaderEpoch,
    ...rest,
  }));
  const commits = situation.isKafka === true ? [] : rows.filter(({ committed }) => committed !== null);
  return verdictOf("consumer", situation, { lags: rows, commits, blocked: rows.filter(({ isBlocked }) => isBlocked === true) });
}

function workers(job: Partial<JobRow>, situation: Situation = {}): string {
  const idle = { left: 0, taken: 0, waiting: 0, failing: 0, repeated: 0, givenUp: 0, oldestMs: 0, sinceDeadMs: null };
  return verdictOf("share", situation, { jobs: [{ topic: "mails", partition: 0, ...idle, ...job }] });
}

const still = { oldest: 780, lastCommit: 780 };
const old = { oldest: 200 };
const standalone = { state: "Empty", protocolType: "", changed: null };

test.each<[string, Partition[], Situation, RegExp]>([
  ["has read everything", [{ lag: 0 }], {}, /^good: Caught up. The group has read every record.$/],
  ["has no lag on Kafka", [{ lag: 0 }], { isKafka: true }, /^good: Caught up. The group has no lag where it has committed.$/],
  ["has an offset beyond the end", [{ lag: 0, committed: 500 }], {}, /^bad: Beyond the end.* 500.* orders\/0.* 7\./],
  ["is between two commits", [{}, {}], {}, /^good: Keeping up/],
  ["has got a record after a quiet hour", [{ lastCommit: 3600 }], {}, /^good: Keeping up/],
  ["has committed nothing", [{ lag: null, committed: null }], {}, /^unknown: No offsets/],
  ["is rebalancing", [{}], { state: "PreparingRebalance" }, /^bad: Rebalancing/],
  ["has a partition without a leader", [{ lag: 0 }, { lag: null, end: null }], {}, /^bad: No leader.* orders\/1/],
  ["has stopped a second ago", [{}], { state: "Empty", changed: 1 }, /^bad: No members/],
  [
    "has stopped, and its lag grows",
    [{ oldest: 60, lastCommit: 61 }],
    { state: "Empty", history: [0, 30, 60] },
    /^bad: No members.* 60 s old/,
  ],
  ["has stopped at an unknown time", [{}], { state: "Empty", changed: null }, /^bad: No members/],
  ["has stopped on Kafka", [{}], { state: "Empty", isKafka: true }, /^bad: No members/],
  ["was only reset by an administrator", [{ leaderEpoch: -1 }], standalone, /^bad: No members/],
  ["reads without joining", [{}], standalone, /^good: Keeping up/],
  ["reads too slowly without joining", [old], { ...standalone, history: [20, 50, 80] }, /^bad: Too slow/],
  ["has stopped reading without joining", [still], standalone, /^bad: No members/],
  ["may read without joining on Kafka", [{}], { ...standalone, isKafka: true }, /^unknown: No members/],
  ["has not committed for 13 minutes", [still, still, still], { history: [100, 200, 250] }, /^bad: Stuck. .* for 780 s/],
  ["hangs in one partition", [{}, {}, still, {}], {}, /^bad: Stuck partition. bob at host has been at offset 7 of orders\/2 for 780 s/],
  ["has a member that hangs", [still, still, {}, {}], {}, /^bad: Stuck member. ann at host .* orders\/0, orders\/1/],
  ["never commits", [{ ...still, committed: null }], { history: [100, 200, 250] }, /^unknown: No offsets.* 780 s old/],
  [
    "hangs at its first record of a partition",
    [{ ...old, committed: null }, { lag: 0 }],
    { changed: 90 },
    /^bad: Stuck partition.* the start of orders\/0 for 90 s/,
  ],
  ["hangs, with records of unknown age", [{ ...still, oldest: null }], { history: [50, 70, 90] }, /^bad: Stuck partition/],
  ["has just started again", [still], { changed: 3 }, /^unknown: Starting.* 780 s/],
  ["has just got records with old timestamps", [still], { history: [0, 0, 0] }, /^unknown: Behind/],
  ["has not committed for 13 minutes on Kafka", [still], { isKafka: true }, /^unknown: Behind.* 780 s old.* unknown/],
  ["waits for a transaction", [{ ...still, isBlocked: true }, { lag: 5 }], {}, /^bad: Open transaction.* orders\/0/],
  ["waits for a transaction that has just begun", [{ isBlocked: true }], {}, /^good: Keeping up/],
  ["waits for a transaction on Kafka", [{ oldest: null, isBlocked: true }], { isKafka: true }, /^unknown: Open transaction/],
  ["no longer reads a topic", [{ lag: 0 }, { ...still, owner: null }], {}, /^bad: Not assigned.* orders\/1/],
  ["has one busy partition", [{ lag: 5 }, { ...old, lag: 900 }, { lag: 5 }], {}, /^bad: One partition.* orders\/1/],
  ["has one slow member", [old, old, { lag: 5 }], {}, /^bad: One member.* ann/],
  ["works on one backlog at a time", [still, old, still, old], { history: [100, 200, 300] }, /^bad: Too slow.* from 100 to 400 in 80 s/],
  ["stays behind", [old], { history: [104, 96, 102] }, /^bad: Not catching up/],
  ["has a steady lag of unknown age", [{ oldest: null }], { history: [104, 96, 102] }, /^unknown: Behind/],
  ["catches up slowly", [old], { history: [108, 105, 102] }, /^good: Catching up.* from 108 to 100 in 80 s: about 1000 s to go/],
  ["has turned the corner", [old], { history: [0, 60, 120, 200] }, /^good: Catching up.* from 200 to 100/],
  ["may have turned the corner", [old], { history: [0, 40, 80, 110] }, /^unknown: Behind/],
  ["has got more members since its lag grew", [old], { history: [20, 50, 80], changed: 15 }, /^unknown: Behind.*Measuring/],
  ["is behind on a node that has just started", [old], {}, /^unknown: Behind.*Measuring/],
])("a consumer group that %s", (_, partitions, situation, expected) => {
  expect(consumers(partitions, situation)).toMatch(expected);
});

const backlog = { left: 100, taken: 1, oldestMs: 200_000 };
const unloaded = { taken: null, waiting: null, failing: null, repeated: null, givenUp: null };

test.each<[string, Partial<JobRow>, Situation, RegExp]>([
  ["has done every job", { repeated: 4 }, {}, /^good: Caught up. No job is left.$/],
  ["has only jobs for tomorrow", { left: 5, waiting: 5, oldestMs: 360_000 }, {}, /^good: Caught up. Only delayed/],
  ["is at work", { left: 5, taken: 2, oldestMs: 900 }, {}, /^good: Working. 2 workers/],
  ["runs a job that is long, or hangs", { left: 1, taken: 1, oldestMs: 360_000 }, {}, /^unknown: Long jobs.* 360 s old/],
  [
    "is at work, with many jobs for tomorrow",
    { left: 902, taken: 1, waiting: 900, oldestMs: 360_000 },
    { history: [1, 9] },
    /^good: Working/,
  ],
  ["fails every job for good", { givenUp: 95, sinceDeadMs: 2000 }, {}, /^bad: Dead jobs. At least 95 jobs .* 2 s ago/],
  ["lost a job an hour ago", { givenUp: 1, sinceDeadMs: 3_600_000 }, {}, /^good: Caught up.* 1 job has failed for good/],
  ["has been failing for six minutes", { left: 5, waiting: 5, failing: 5, oldestMs: 360_000 }, {}, /^bad: Failing. 5 jobs.* 360 s old/],
  ["retries a job for the first time", { left: 1, waiting: 1, failing: 1, oldestMs: 900 }, {}, /^unknown: Retrying/],
  ["has dead letters, and no counts any more", unloaded, { state: "Empty", hasDeadLetterTopic: true }, /^unknown: No jobs left/],
  ["has neither dead letters nor counts", unloaded, { state: "Empty" }, /^good: Caught up/],
  ["retries on a broker that does not count failures", { left: 5, waiting: 5, failing: null, repeated: 40 }, {}, /^unknown/],
  ["has a new leader", { ...unloaded, left: 5 }, {}, /^unknown: Measuring/],
  ["has no leader", { ...unloaded, left: null }, {}, /^bad: No leader/],
  ["has no workers", { left: 1 }, { state: "Empty" }, /^bad: No members/],
  ["has no workers for its delayed jobs", { left: 1, waiting: 1 }, { state: "Empty" }, /^unknown: No members/],
  ["is blocked", { left: 9, waiting: 9, blockedReason: "Too many" }, {}, /^bad: Blocked/],
  ["is too slow", backlog, { history: [20, 50, 80] }, /^bad: Too slow. Jobs/],
  ["has workers that hang", backlog, { history: [100, 100, 100] }, /^bad: Not catching up/],
  ["is catching up", backlog, { history: [400, 300, 200] }, /^good: Catching up/],
  ["has a backlog and no history", backlog, {}, /^unknown: Behind/],
  ["is on Kafka", {}, { isKafka: true }, /^unknown: Unknown/],
])("a share group that %s", (_, job, situation, expected) => {
  expect(workers(job, situation)).toMatch(expected);
});

test.each([
  ["retention has deleted what it had not read", { committed: 2, start: 20, owner: ann }, /^Records missed.* orders\/0/],
  ["only aborted records follow its offset", { committed: 2, start: 0, owner: ann }, /^Caught up/],
  ["retention has deleted only a transaction's marker", { committed: 19, start: 20, owner: ann }, /^Caught up/],
  ["its members no longer read the topic", { committed: 2, start: 20, owner: null }, /^Caught up/],
])("a group without lag, when %s", async (_, { start, ...row }, expected) => {
  const none = async (): Promise<[]> => [];
  const facts = await gatherGroupFacts(
    {
      described: { group: "billing", type: "consumer", state: "Stable", protocolType: "consumer", members: [ann] },
      lags: [{ topic: "orders", partition: 0, end: 20, lag: 0, lagMs: 0, ...row }],
      jobs: [],
      hasDeadLetterTopic: false,
      hasExtensions: true,
    },
    {
      nowMs: () => NOW_MS,
      fetchGroupOffsets: none,
      groupHistory: none,
      groupLagHistory: none,
      listStableOffsets: async (queries) => queries.map((query) => ({ ...query, offset: query.at === "earliest" ? start : 20 })),
    },
  );
  const { title, text } = judgeGroup(facts, String);
  expect(`${title}. ${text}`).toMatch(expected);
});
