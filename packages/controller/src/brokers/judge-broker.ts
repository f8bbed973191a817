// Decides from the brokers' reports whether one of them is sick. ADR 0034 gives the reasons for the rules and their numbers.
import { pb } from "@ottla/protocol";

/** A disk must be slow in every report for this long. */
export const DISK_WINDOW_MS = 5000;
/** A disk that recovers between its stalls must be slow for `STALLED_MS` in total within this time. Older reports are not used. */
export const STALL_WINDOW_MS = 30_000;
const STALLED_MS = 10_000;
/** With a long heartbeat interval, a few slow syncs must not count as a long time. */
const MIN_STALLED_REPORTS = 5;
/** Connections must fail in every report for this long. It is shorter than for a disk, because each failure follows a timeout already. */
const LINK_WINDOW_MS = 2000;
/** A disk that syncs faster than this is well, however fast the others are. */
const SLOW_SYNC_MS = 250;
/** A sick disk is this many times slower than every other. It is well again below half of this factor, so that it does not flap. */
const SLOWER_BY = 4;
/** A broker that writes this many times more than every other, and at least `BUSY_BYTES` in the window, may just be busy. */
const BUSIER_BY = 2;
const BUSY_BYTES = 16 << 20;
/** Bursts of writes make a healthy disk stall too. So a broker that writes this many times more than its peers is not blamed for stalls. */
const BUSIER_IN_BURSTS_BY = 1.25;
/** One broken connection does not show which of its ends is at fault. */
const MIN_WITNESSES = 2;

export interface DatedReport extends pb.HealthReport {
  readonly atMs: number;
}

/** A live broker with its recent reports. */
export interface ReportingBroker {
  readonly nodeId: number;
  /** Oldest first, and without a gap up to now. A broker that has just started, or was paused, has few or none. */
  readonly reports: readonly DatedReport[];
}

interface Timing {
  readonly nowMs: number;
  /** The time between two reports of a broker that is not held up. */
  readonly heartbeatMs: number;
}

export interface Sickness extends Pick<pb.Demotion, "cause" | "evidence"> {}

/** "unclear" neither demotes a broker nor lets a demoted one return. */
export type Verdict = Sickness | "unclear" | "well";

/** Judges a broker against all other live brokers. */
export function judgeBroker(suspect: ReportingBroker, peers: readonly ReportingBroker[], { nowMs, heartbeatMs }: Timing): Verdict {
  const verdicts = [
    judgeDisk(suspect, peers, nowMs),
    judgeStalls(suspect, peers, { nowMs, heartbeatMs }),
    judgeLinks(suspect, peers, nowMs),
  ];
  return verdicts.find((verdict) => typeof verdict === "object") ?? (verdicts.includes("unclear") ? "unclear" : "well");
}

/** Whether a report gives a reason to ask all brokers for probes. */
export function hasSymptom(report: pb.HealthReport, isLive: (nodeId: number) => boolean): boolean {
  return isSlow(report) || report.unreached.some(isLive);
}

function judgeDisk(suspect: ReportingBroker, peers: readonly ReportingBroker[], nowMs: number): Verdict {
  const reports = reportsSince(suspect, nowMs - DISK_WINDOW_MS);
  if (reports === null) return "unclear";
  const ownMs = medianSyncMs(reports) ?? 0;
  if (ownMs < SLOW_SYNC_MS || peers.length === 0) return "well";
  const peerReports = peers.map((peer) => reportsSince(peer, nowMs - DISK_WINDOW_MS) ?? []);
  const peerTimesMs = peerReports.map(medianSyncMs);
  if (!peerTimesMs.every((ms) => ms !== undefined)) return "unclear";
  const othersMs = Math.max(1, ...peerTimesMs);
  if (ownMs < (SLOWER_BY / 2) * othersMs) return "well";

  const isDiskBusy = writtenBytes(reports) >= Math.max(BUSY_BYTES, BUSIER_BY * Math.max(...peerReports.map(writtenBytes)));
  const isProcessBusy = ownMs < SLOWER_BY * (median(reports.map(({ turnMs }) => turnMs)) ?? 0);
  if (!reports.every(isSlow) || ownMs < SLOWER_BY * othersMs || isDiskBusy || isProcessBusy) return "unclear";
  const latestMs = reports.at(-1)?.syncMs ?? 0;
  const evidence =
    latestMs >= DISK_WINDOW_MS
      ? `its disk hangs: no sync has finished for ${(latestMs / 1000).toFixed(1)} s, and one takes at most ${othersMs} ms on the other brokers`
      : `its disk is slow: a sync takes ${ownMs} ms, and at most ${othersMs} ms on the other brokers`;
  return { cause: pb.Demotion_Cause.DISK, evidence };
}

/**
 * Judges a disk that is slow only part of the time. The verdict is "well" between two stalls, so that earlier stalls do not prolong the
 * probation of a disk that has been fixed. Each further stall starts that probation again.
 */
function judgeStalls(suspect: ReportingBroker, peers: readonly ReportingBroker[], { nowMs, heartbeatMs }: Timing): Verdict {
  const stalls = suspect.reports.flatMap((report, at) => {
    if (report.atMs <= nowMs - STALL_WINDOW_MS || !isSlow(report)) return [];
    // A process that stands still notices late that a sync has finished, and its report is late too.
    const lateMs = report.atMs - (suspect.reports[at - 1]?.atMs ?? report.atMs) - heartbeatMs;
    return { ...report, heldUpMs: Math.max(report.turnMs, lateMs) };
  });
  const [first] = stalls;
  const stalledMs = stalls.length * heartbeatMs;
  if (first === undefined || !isSlowNow(suspect) || stalledMs < STALLED_MS / 2 || peers.length === 0) return "well";
  const reports = reportsSince(suspect, first.atMs) ?? [];
  const peerReports = peers.map((peer) => reportsSince(peer, first.atMs) ?? []);
  const peerMeansMs = peerReports.map(meanSyncMs);
  if (!peerMeansMs.every((ms) => ms !== undefined)) return "unclear";
  const othersMs = Math.max(1, ...peerMeansMs);
  const otherStalls = Math.max(...peerReports.map((each) => each.filter(isSlow).length));
  const slowerBy = Math.min((meanSyncMs(reports) ?? 0) / othersMs, stalls.length / otherStalls);
  if (slowerBy < SLOWER_BY / 2) return "well";

  const stallMs = medianSyncMs(stalls) ?? 0;
  const isOften = stalledMs >= STALLED_MS && stalls.length >= MIN_STALLED_REPORTS;
  const busyBytes = (BUSY_BYTES * stalledMs) / DISK_WINDOW_MS;
  const isDiskBusy = writtenBytes(reports) >= Math.max(busyBytes, BUSIER_IN_BURSTS_BY * Math.max(...peerReports.map(writtenBytes)));
  const isProcessBusy = stallMs < SLOWER_BY * (median(stalls.map(({ heldUpMs }) => heldUpMs)) ?? 0);
  if (!isOften || slowerBy < SLOWER_BY || isDiskBusy || isProcessBusy || peers.some(isSlowNow)) return "unclear";
  const evidence = `its disk stalls: for ${Math.round(stalledMs / 1000)} of the last ${STALL_WINDOW_MS / 1000} s a sync took ${stallMs} ms, and on the other brokers the mean is at most ${Math.round(othersMs)} ms`;
  return { cause: pb.Demotion_Cause.DISK, evidence };
}

function judgeLinks(suspect: ReportingBroker, peers: readonly ReportingBroker[], nowMs: number): Verdict {
  const sinceMs = nowMs - LINK_WINDOW_MS;
  // Nobody can connect to a process that is paused. That is for its session timeout to judge.
  if (reportsSince(suspect, sinceMs) === null) return "unclear";
  const cannotReach = (from: ReportingBroker, to: ReportingBroker): boolean =>
    reportsSince(from, sinceMs)?.every(({ unreached }) => unreached.includes(to.nodeId)) === true;
  const idsOf = (brokers: readonly ReportingBroker[]): string => brokers.map(({ nodeId }) => nodeId).join(", ");
  const needed = Math.max(MIN_WITNESSES, peers.length / 2);
  const inbound = peers.filter((peer) => cannotReach(peer, suspect));
  if (inbound.length >= needed)
    return { cause: pb.Demotion_Cause.UNREACHABLE, evidence: `brokers ${idsOf(inbound)} cannot connect to its node listener` };
  const outbound = peers.filter((peer) => cannotReach(suspect, peer) && reportsSince(peer, sinceMs) !== null);
  if (outbound.length >= needed)
    return { cause: pb.Demotion_Cause.CUT_OFF, evidence: `it cannot connect to the node listeners of brokers ${idsOf(outbound)}` };
  return inbound.length + outbound.length === 0 ? "well" : "unclear";
}

/** The reports that cover the time from `sinceMs` on, which begin with the last one before it; null if there is no such report. */
function reportsSince({ reports }: ReportingBroker, sinceMs: number): readonly DatedReport[] | null {
  const first = reports.findLastIndex(({ atMs }) => atMs <= sinceMs);
  return first === -1 ? null : reports.slice(first);
}

function isSlow({ syncMs = 0 }: pb.HealthReport): boolean {
  return syncMs >= SLOW_SYNC_MS;
}

function isSlowNow({ reports }: ReportingBroker): boolean {
  return reports.slice(-1).some(isSlow);
}

function meanSyncMs(reports: readonly DatedReport[]): number | undefined {
  const timesMs = reports.flatMap(({ syncMs }) => syncMs ?? []);
  return timesMs.length === 0 ? undefined : timesMs.reduce((sum, ms) => sum + ms) / timesMs.length;
}

function medianSyncMs(reports: readonly DatedReport[]): number | undefined {
  return median(reports.flatMap(({ syncMs }) => syncMs ?? []));
}

function writtenBytes(reports: readonly DatedReport[]): number {
  return reports.reduce((sum, report) => sum + report.writtenBytes, 0);
}

function median(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[values.length >> 1];
}
