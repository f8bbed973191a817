import { needsLevel16Forms, type pb } from "@ottla/protocol";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { Environment } from "../commands/context.ts";
import type { Proposer } from "../commands/proposer.ts";
import { canMoveLeaders, moveLeadersAway } from "../partitions/elections.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import { demote, endDemotion } from "./demotion.ts";
import { type DatedReport, DISK_WINDOW_MS, hasSymptom, judgeBroker, type Sickness, STALL_WINDOW_MS } from "./judge-broker.ts";

/** After a longer silence a broker's earlier reports are dropped, because it was paused or cut off, or this controller was. */
const MAX_GAP_IN_HEARTBEATS = 3;
/** How often to look for partitions that the demoted broker leads and another replica could lead by now. */
const MOVE_LEADERS_EVERY_MS = 1000;

/** Demotes a sick broker, and ends the demotion when the broker has been well for its probation (ADR 0034). */
export class SicknessWatch {
  readonly #state: State;
  readonly #proposer: Pick<Proposer, "decide">;
  readonly #environment: Environment;
  /** The recent reports of each live broker. A new active controller begins without any. */
  readonly #reports = new Map<number, { readonly brokerEpoch: number | undefined; readonly reports: DatedReport[] }>();
  /** Since when each verdict on a broker has been "well". */
  readonly #wellSinceMs = new Map<number, number>();
  #wantsProbes = false;
  #nextMoveMs = 0;

  constructor(o: { state: State; proposer: Pick<Proposer, "decide">; environment: Environment }) {
    this.#state = o.state;
    this.#proposer = o.proposer;
    this.#environment = o.environment;
  }

  /** Whether all brokers should test their disks and connections, because one of them is demoted or may be sick. */
  get wantsProbes(): boolean {
    return this.#wantsProbes;
  }

  onReport(nodeId: number, report: pb.HealthReport, nowMs: number): void {
    const reports = [...this.#unbrokenReports(nodeId, nowMs), { ...report, atMs: nowMs }];
    while ((reports[1]?.atMs ?? Infinity) <= nowMs - STALL_WINDOW_MS) reports.shift();
    this.#reports.set(nodeId, { brokerEpoch: this.#state.brokers.get(nodeId)?.brokerEpoch, reports });
  }

  tick(nowMs: number): void {
    const { brokers } = this.#state;
    // Controllers of the last release would drop the demotion from the broker's record.
    if (needsLevel16Forms(metadataVersionOf(this.#state))) return;
    for (const nodeId of this.#reports.keys()) if (!brokers.isActive(nodeId)) this.#reports.delete(nodeId);
    const live = brokers
      .active()
      .map((record) => ({ record, nodeId: record.nodeId, reports: this.#unbrokenReports(record.nodeId, nowMs) }));
    const demoted = live.find(({ record }) => record.demotion !== undefined)?.record;
    const hasSymptoms = live.some(({ reports }) =>
      reports.some((report) => report.atMs >= nowMs - DISK_WINDOW_MS && hasSymptom(report, (nodeId) => brokers.isActive(nodeId))),
    );
    this.#wantsProbes = demoted !== undefined || (hasSymptoms && live.length > 1);
    if (!this.#wantsProbes) return;

    const timing = { nowMs, heartbeatMs: this.#environment.config.brokerHeartbeatIntervalMs };
    const verdicts = new Map(live.map((each, at) => [each.record, judgeBroker(each, live.toSpliced(at, 1), timing)]));
    const [sick, ...alsoSick] = [...verdicts].flatMap(([broker, verdict]) => (typeof verdict === "object" ? { broker, verdict } : []));
    // Several sick brokers point to a fault that a demotion does not cure.
    if (sick !== undefined && alsoSick.length === 0 && sick.broker !== demoted) return this.#demote(sick.broker, sick.verdict);
    if (demoted === undefined) return;
    if (verdicts.get(demoted) !== "well") this.#wellSinceMs.delete(demoted.nodeId);
    else if (!this.#wellSinceMs.has(demoted.nodeId)) this.#wellSinceMs.set(demoted.nodeId, nowMs);
    this.#review(demoted, nowMs);
  }

  clear(): void {
    this.#reports.clear();
    this.#wellSinceMs.clear();
    this.#wantsProbes = false;
  }

  #unbrokenReports(nodeId: number, nowMs: number): readonly DatedReport[] {
    const { brokerEpoch, reports = [] } = this.#reports.get(nodeId) ?? {};
    // A broker can restart between two ticks, and the reports of its former process say nothing about the new one.
    if (brokerEpoch !== this.#state.brokers.get(nodeId)?.brokerEpoch) return [];
    const gapMs = nowMs - (reports.at(-1)?.atMs ?? -Infinity);
    return gapMs > MAX_GAP_IN_HEARTBEATS * this.#environment.config.brokerHeartbeatIntervalMs ? [] : reports;
  }

  #demote(broker: pb.BrokerRecord, sickness: Sickness): void {
    this.#wellSinceMs.clear();
    this.#decideAbout(broker, (entry) => {
      // Only one broker can be demoted. The previous one is dead, or is well and only waits for its probation to end, so its demotion ends.
      for (const other of [...entry.state.brokers.values()])
        if (other.demotion) endDemotion(entry, other, other.demotion, `broker ${broker.nodeId} is sick now, and only one can be demoted`);
      demote(entry, broker, sickness);
      this.#moveLeadersAway(entry, broker);
    });
  }

  #review(broker: pb.BrokerRecord, nowMs: number): void {
    const { nodeId, demotion } = broker;
    if (demotion && nowMs - (this.#wellSinceMs.get(nodeId) ?? nowMs) >= demotion.probationMs) {
      const why = `it has been well for ${demotion.probationMs / 1000} s`;
      return this.#decideAbout(broker, (entry) => endDemotion(entry, broker, demotion, why));
    }
    if (nowMs < this.#nextMoveMs) return;
    this.#nextMoveMs = nowMs + MOVE_LEADERS_EVERY_MS;
    if (canMoveLeaders(this.#state, this.#environment, nodeId)) this.#decideAbout(broker, (entry) => this.#moveLeadersAway(entry, broker));
  }

  #moveLeadersAway(entry: PendingEntry, { nodeId }: pb.BrokerRecord): void {
    moveLeadersAway(entry, this.#environment, nodeId, `broker ${nodeId} is demoted`);
  }

  /** Drops the decision if the broker's record changes while it is queued. A later tick repeats it if it is still right. */
  #decideAbout(broker: pb.BrokerRecord, run: (entry: PendingEntry) => void): void {
    this.#proposer.decide((entry) => {
      if (entry.state.brokers.get(broker.nodeId) === broker) run(entry);
    });
  }
}
