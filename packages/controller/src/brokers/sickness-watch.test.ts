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

type Reported = Partial<pb.HealthReport>;

/** A broker that sends `stalled` for `stallMs` of every `periodMs`, and is fast in between. */
const stalling =
  (stallMs: number, periodMs: number, { stalled = { syncMs: 1000 }, shiftMs = 0 }: { stalled?: Reported; shiftMs?: number } = {}) =>
  (atMs: number): Reported =>
    (atMs + shiftMs) % periodMs < stallMs ? stalled : fast;
const well = (): Reported => fast;
const writing = (megabytes: number, syncMs: number): Reported => ({ syncMs, writtenBytes: megabytes << 20 });

/** @returns the brokers that are demoted after each half second */
function demotedOver(ms: number, brokers: ((atMs: number) => Reported | null)[], { reportFor } = threeBrokers()): string[] {
  return Array.from({ length: ms / 500 }, (_, at) => reportFor(500, ...brokers.map((report) => report(at * 500))).join());
}

test.each([
  [3500, 5000, 15_000],
  [500, 1000, 21_000],
  [2000, 5000, 25_000],
  [4000, 10_000, 25_000],
])("a broker whose disk stalls for %i of every %i ms is demoted within %i ms, until the stalls end", (stallMs, periodMs, withinMs) => {
  const cluster = threeBrokers();
  const demoted = demotedOver(180_000, [stalling(stallMs, periodMs), well, well], cluster);
  expect(new Set(demoted.slice(withinMs / 500))).toEqual(new Set(["1"]));
  expect(cluster.decisions.state.brokers.get(1)?.demotion).toMatchObject({
    evidence: expect.stringMatching(/^its disk stalls: for 10 of the last 30 s a sync took 1000 ms/),
    probationMs: 30_000,
  });
  expect(cluster.reportFor(35_000, fast, fast, fast)).toEqual([]);
});

test.each<[string, ((atMs: number) => Reported | null)[]]>([
  ["one disk stalls for a second now and then", [stalling(1000, 10_000), well, well]],
  ["all disks stall together", [stalling(3500, 5000), stalling(3500, 5000), stalling(3500, 5000)]],
  ["all disks stall in turn", [0, 4000, 8000].map((shiftMs) => stalling(4000, 12_000, { shiftMs }))],
  [
    "all disks are about as slow as the limit",
    [stalling(3500, 5000, { stalled: { syncMs: 270 } }), () => ({ syncMs: 230 }), () => ({ syncMs: 230 })],
  ],
  ["one disk gets bulk loads", [stalling(3500, 5000, { stalled: writing(50, 1000) }), well, well]],
  [
    "one disk gets the largest share of bulk loads",
    [stalling(3500, 5000, { stalled: writing(30, 1000) }), stalling(3500, 5000, { stalled: writing(20, 40) }), well],
  ],
  ["one event loop is overloaded now and then", [stalling(3500, 5000, { stalled: { syncMs: 1000, turnMs: 400 } }), well, well]],
  [
    "one process stands still for half of the time",
    [(atMs) => (atMs % 1000 === 0 ? null : { syncMs: atMs % 3000 === 500 ? 4 : 600 }), well, well],
  ],
])("nobody is demoted if %s", (_, brokers) => {
  expect(new Set(demotedOver(120_000, brokers))).toEqual(new Set([""]));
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
