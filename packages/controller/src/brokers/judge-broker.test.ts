import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { judgeBroker, type ReportingBroker } from "./judge-broker.ts";

const NOW_MS = 100_000;
const MB = 1 << 20;

/** What a broker has reported so many milliseconds ago, or the same in each report. */
type Reported = Partial<pb.HealthReport> | ((agoMs: number) => Partial<pb.HealthReport> | null);

function broker(reported: Reported, index: number): ReportingBroker {
  const reports = [5500, 5000, 4500, 4000, 3500, 3000, 2500, 2000, 1500, 1000, 500, 0].flatMap((agoMs) => {
    const report = typeof reported === "function" ? reported(agoMs) : reported;
    return report === null ? [] : { ...pb.HealthReport.create(report), atMs: NOW_MS - agoMs };
  });
  return { nodeId: index + 1, reports };
}

const idle = {};
const fast = { syncMs: 4 };
const slow = { syncMs: 500 };
const hung: Reported = (agoMs) => ({ syncMs: 5800 - agoMs });
const justStarted =
  (report: Partial<pb.HealthReport>): Reported =>
  (agoMs) =>
    agoMs < 1500 ? report : null;
const missing = (...unreached: number[]): Partial<pb.HealthReport> => ({ ...fast, unreached });

const SLOW = "its disk is slow: a sync takes 500 ms, and at most 4 ms on the other brokers";
const HUNG = "its disk hangs: no sync has finished for 5.8 s, and one takes at most 4 ms on the other brokers";

test.each<[situation: string, verdictOnBroker1: string, brokers: Reported[]]>([
  ["all disks are fast", "well", [fast, fast, fast]],
  ["the cluster is idle", "well", [idle, idle, idle]],
  ["its disk is slow", SLOW, [slow, fast, fast]],
  ["its disk hangs", HUNG, [hung, fast, fast]],
  ["its disk is slow, among two", SLOW, [slow, fast]],
  ["its disk is slow, among five", SLOW, [slow, fast, fast, fast, fast]],
  ["its disk is slow, and it is alone", "well", [slow]],
  ["its disk is fifty times slower, but fast enough", "well", [{ syncMs: 200 }, fast, fast]],
  ["its disk is three times slower", "unclear", [{ syncMs: 600 }, { syncMs: 200 }, fast]],
  ["all disks are slow", "well", [{ syncMs: 1400 }, { syncMs: 900 }, { syncMs: 1200 }]],
  ["all disks hang", "well", [hung, hung, hung]],
  ["two disks of five are slow", "well", [slow, slow, fast, fast, fast]],
  ["its peers have not synced yet", "unclear", [slow, idle, idle]],
  ["one of its peers has just started", "unclear", [slow, fast, justStarted(fast)]],
  ["it has just started", "unclear", [justStarted(slow), fast, fast]],
  ["its disk has been slow for four seconds", "unclear", [(agoMs) => (agoMs <= 4000 ? slow : fast), fast, fast]],
  ["one of its syncs has waited for a garbage collection", "well", [(agoMs) => (agoMs === 1000 ? { syncMs: 1200 } : fast), fast, fast]],
  ["one sync of a peer was slow too", SLOW, [slow, (agoMs) => (agoMs === 1000 ? slow : fast), fast]],
  ["it writes much more than its peers", "unclear", [{ ...slow, writtenBytes: 50 * MB }, { ...fast, writtenBytes: MB }, fast]],
  ["it writes as much as a fast peer", SLOW, [{ ...slow, writtenBytes: 50 * MB }, { ...fast, writtenBytes: 50 * MB }, fast]],
  ["it writes little, and its peers nothing", SLOW, [{ ...slow, writtenBytes: 10_000 }, fast, fast]],
  ["its event loop is overloaded", "unclear", [{ ...slow, turnMs: 300 }, fast, fast]],
  ["no peer reaches it", "brokers 2, 3 cannot connect to its node listener", [fast, missing(1), missing(1)]],
  ["half of its peers cannot reach it", "brokers 2, 5 cannot connect to its node listener", [fast, missing(1), fast, fast, missing(1)]],
  ["two of its six peers cannot reach it", "unclear", [fast, missing(1), missing(1), fast, fast, fast, fast]],
  ["it reaches no peer", "it cannot connect to the node listeners of brokers 2, 3", [missing(2, 3), fast, fast]],
  ["a peer reaches nobody", "unclear", [fast, missing(1, 3), fast]],
  ["nobody reaches a peer", "unclear", [missing(2), fast, missing(2)]],
  ["its only peer cannot reach it", "unclear", [fast, missing(1)]],
  ["it cannot reach two peers that are paused", "well", [missing(2, 3), () => null, () => null]],
  ["it is paused, so that no peer reaches it", "unclear", [() => null, missing(1), missing(1)]],
  ["one peer has failed to reach it for only a second", "unclear", [fast, missing(1), (agoMs) => (agoMs <= 1000 ? missing(1) : fast)]],
  ["it cannot reach a broker that is fenced", "well", [missing(4), fast, fast]],
])("if %s, the verdict on a broker is: %s", (_, expected, reported) => {
  const [suspect = broker(idle, 0), ...peers] = reported.map(broker);
  const verdict = judgeBroker(suspect, peers, { nowMs: NOW_MS, heartbeatMs: 500 });
  expect(typeof verdict === "string" ? verdict : verdict.evidence).toBe(expected);
});
