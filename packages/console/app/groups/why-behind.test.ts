import { expect, test } from "vitest";
import { type Progress, withPoll } from "./group-progress.ts";
import { isGrowing } from "./lag-points.ts";
import { type GroupFacts, whyBehind } from "./why-behind.ts";

const members = ["ann", "bob"].map((name) => ({
  memberId: name,
  instanceId: null,
  clientId: name,
  clientHost: "host",
  rack: "",
  generation: 1,
  topics: ["orders"],
  pattern: "",
  assigned: [],
  target: [],
}));

/** Watches four partitions for a minute, which get 10 records a second each and begin with `lag`. Ann reads the first two. */
function verdict(consumedPerSecond: readonly number[], { lag = 0, state = "Stable", isBlocked = false } = {}): string {
  let progress: Progress | undefined;
  let lags: GroupFacts["lags"] = [];
  for (let second = 0; second <= 60; second += 5) {
    lags = consumedPerSecond.map((rate, partition) => {
      const [committed, end] = [rate * second, lag + 10 * second];
      const owner = state === "Empty" ? null : (members[partition >> 1] ?? null);
      return { group: "g", topic: "orders", partition, committed, end, lag: end - committed, lagMs: (end - committed) * 100, owner };
    });
    progress = withPoll(progress, lags, second * 1000);
  }
  const described = { state: state as GroupFacts["described"]["state"], members: state === "Empty" ? [] : members };
  const blocked = isBlocked ? lags.slice(0, 1) : [];
  const { title, text } = whyBehind({ described, lags, blocked, progress: progress ?? withPoll(undefined, [], 0), isGrowing: false });
  return `${title}. ${text}`;
}

test("a group's page names the cause of its lag", () => {
  expect(verdict([10, 10, 10, 10])).toBe("Caught up. The group has read every record.");
  expect(verdict([10, 10, 10, 10], { lag: 20 })).toMatch(/^Keeping up/);
  expect(verdict([0, 0, 0, 0], { state: "Empty" })).toMatch(/^No members.* is 60 s old/);
  expect(verdict([0, 0, 0, 0], { state: "PreparingRebalance" })).toMatch(/^Rebalancing/);
  expect(verdict([10, 10, 0, 10])).toMatch(/^Stuck partition. bob at host has been at offset 0 of orders\/2 for at least 55 s/);
  expect(verdict([0, 0, 10, 10])).toMatch(/^Stuck member. ann at host .* orders\/0, orders\/1/);
  expect(verdict([0, 10, 10, 10], { isBlocked: true })).toMatch(/^Open transaction.* orders\/0/);
  expect(verdict([10, 2, 10, 10])).toMatch(/^One partition.* orders\/1/);
  expect(verdict([0, 4, 0, 4])).toMatch(/^Too slow/);
  expect(verdict([2, 2, 2, 2])).toMatch(/^Too slow.* 40 offsets a second are produced, and 8 consumed/);
  expect(verdict([20, 20, 20, 20], { lag: 3600 })).toMatch(/^Catching up.* about 5 min to go/);
});

test("a consumer that commits without being a member is not called absent", () => {
  expect(verdict([2, 2, 2, 2], { state: "Empty" })).toMatch(/^Too slow/);
});

test("a lag grows if it rises steadily, not between commits or after one burst", () => {
  const grows = (lags: number[]): boolean => isGrowing(lags.map((lag, at) => ({ timeMs: at * 5000, lag })));
  expect(grows([100, 130, 150, 190, 200, 240])).toBe(true);
  expect(grows([10, 400, 30, 380, 20, 420])).toBe(false);
  expect(grows([0, 0, 900, 900, 900, 900])).toBe(false);
  expect(grows([500, 400, 300, 200, 100])).toBe(false);
});
