// Decides from the brokers' reports whether one of them is sick. ADR 0034 gives the reasons for the rules and their numbers.
import { pb } from "@ottla/protocol";

/** A disk must be slow in every report for this long. Older reports are not used. */
export const DISK_WINDOW_MS = 5000;
/** Connections must fail in every report for this long. It is shorter than for a disk, because each failure follows a timeout already. */
const LINK_WINDOW_MS = 2000;
/** A disk that syncs faster than this is well, however fast the others are. */
const SLOW_SYNC_MS = 250;
/** A sick disk is this many times slower than every other. It is well again below half of this factor, so that it does not flap. */
const SLOWER_BY = 4;
/** A broker that writes this many times more than every other, and at least `BUSY_BYTES` in the window, may just be busy. */
const BUSIER_BY = 2;
const BUSY_BYTES = 16 << 20;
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

export interface Sickness extends Pick<pb.Demotion, "cause" | "evidence"> {}

/** "unclear" neither demotes a broker nor lets a demoted one return. */
export type Verdict = Sickness | "unclear" | "well";

/** Judges a broker against all other live brokers. */
export function judgeBroker(suspect: ReportingBroker, peers: readonly ReportingBroker[], nowMs: number): Verdict {
  const verdicts = [judgeDisk(suspect, peers, nowMs), judgeLinks(suspect, peers, nowMs)];
  return verdicts.find((verdict) => typeof verdict === "object") ?? (verdicts.includes("unclear") ? "unclear" : "well");
}

/** Whether a report gives a reason to ask all brokers for probes. */
export function hasSymptom({ syncMs = 0, unreached }: pb.HealthReport, isLive: (nodeId: number) => boolean): boolean {
  return syncMs >= SLOW_SYNC_MS || unreached.some(isLive);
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

  const isAlwaysSlow = reports.every(({ syncMs = 0 }) => syncMs >= SLOW_SYNC_MS);
  const isDiskBusy = writtenBytes(reports) >= Math.max(BUSY_BYTES, BUSIER_BY * Math.max(...peerReports.map(writtenBytes)));
  const isProcessBusy = ownMs < SLOWER_BY * (median(reports.map(({ turnMs }) => turnMs)) ?? 0);
  if (!isAlwaysSlow || ownMs < SLOWER_BY * othersMs || isDiskBusy || isProcessBusy) return "unclear";
  const latestMs = reports.at(-1)?.syncMs ?? 0;
  const evidence =
    latestMs >= DISK_WINDOW_MS
      ? `its disk hangs: no sync has finished for ${(latestMs / 1000).toFixed(1)} s, and one takes at most ${othersMs} ms on the other brokers`
      : `its disk is slow: a sync takes ${ownMs} ms, and at most ${othersMs} ms on the other brokers`;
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

function medianSyncMs(reports: readonly DatedReport[]): number | undefined {
  return median(reports.flatMap(({ syncMs }) => syncMs ?? []));
}

function writtenBytes(reports: readonly DatedReport[]): number {
  return reports.reduce((sum, report) => sum + report.writtenBytes, 0);
}

function median(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[values.length >> 1];
}
