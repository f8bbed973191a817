import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { METADATA_VERSION } from "../cluster/metadata-version.ts";
import { Decisions } from "../commands/decisions.test.kit.ts";
import { fence } from "./fencing.ts";
import { SicknessWatch } from "./sickness-watch.ts";

const fast = { syncMs: 4 };
const slow = { syncMs: 500 };

function threeBrokers(level = 17) {
  const decisions = new Decisions();
  for (const nodeId of [1, 2, 3]) decisions.broker(nodeId, nodeId);
  decisions.entry((entry) => entry.write({ case: "feature", value: { name: METADATA_VERSION, level } }));
  const { state, environment } = decisions;
  const watch = new SicknessWatch({ state, environment, proposer: { decide: (run) => void decisions.entry(run) } });
  /** @param reports those of brokers 1, 2 and 3; null for one that is silent
   * @returns the brokers that are demoted afterwards */
  const reportFor = (ms: number, ...reports: (Partial<pb.HealthReport> | null)[]): number[] => {
    for (const untilMs = decisions.nowMs + ms; decisions.nowMs < untilMs; decisions.nowMs += 500) {
      for (const [at, report] of reports.entries()) if (report) watch.onReport(at + 1, pb.HealthReport.create(report), decisions.nowMs);
      watch.tick(decisions.nowMs);
    }
    return [...state.brokers.values()].flatMap(({ nodeId, demotion }) => (demotion ? nodeId : []));
  };
  return { decisions, watch, reportFor };
}

test("nobody is demoted while the cluster runs the metadata.version of the last release", () => {
  expect(threeBrokers(16).reportFor(10_000, slow, fast, fast)).toEqual([]);
  expect(threeBrokers(17).reportFor(10_000, slow, fast, fast)).toEqual([1]);
});

test("a pause of a broker starts its observation again", () => {
  const { reportFor } = threeBrokers();
  reportFor(3000, slow, fast, fast);
  reportFor(2000, null, fast, fast);
  expect(reportFor(4000, slow, fast, fast)).toEqual([]);
});

test("a broker that restarts between two ticks is not demoted for the reports of its former process", () => {
  const { decisions, reportFor } = threeBrokers();
  expect(reportFor(10_000, slow, fast, fast)).toEqual([1]);
  decisions.broker(1, 11);
  expect(reportFor(500, null, fast, fast)).toEqual([]);
  expect(reportFor(10_000, fast, fast, fast)).toEqual([]);
});

test("a second sick broker does not take the place of a demoted one that is still sick", () => {
  const { reportFor } = threeBrokers();
  const missing2 = { unreached: [2] };
  reportFor(10_000, slow, fast, fast);
  expect(reportFor(60_000, { ...slow, ...missing2 }, fast, { ...fast, ...missing2 })).toEqual([1]);
});

test("a demoted broker that has died does not keep another from being demoted", () => {
  const { decisions, reportFor } = threeBrokers();
  reportFor(10_000, slow, fast, fast);
  decisions.entry((entry) => void fence(entry, decisions.environment, 1, entry.state.brokers.get(1)?.brokerEpoch ?? 0, "it is gone"));
  expect(reportFor(10_000, null, slow, fast)).toEqual([2]);
});

test("a new active controller keeps a demotion, and ends it after a whole probation", () => {
  const { watch, reportFor } = threeBrokers();
  reportFor(10_000, slow, fast, fast);
  reportFor(25_000, fast, fast, fast);
  watch.clear();
  expect(reportFor(30_000, fast, fast, fast)).toEqual([1]);
  expect(reportFor(6000, fast, fast, fast)).toEqual([]);
});

test("a demotion more than an hour after the last one is no relapse", () => {
  const { decisions, reportFor } = threeBrokers();
  reportFor(10_000, slow, fast, fast);
  reportFor(40_000, fast, fast, fast);
  decisions.nowMs += 3_600_000;
  reportFor(10_000, slow, fast, fast);
  expect(decisions.state.brokers.get(1)?.demotion?.probationMs).toBe(30_000);
});
