import type { pb } from "@ottla/protocol";
import { writeEvent } from "../cluster/events.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { Sickness } from "./judge-broker.ts";

const FIRST_PROBATION_MS = 30_000;
/** Also how long a broker must have been back for a demotion not to count as a relapse. */
const MAX_PROBATION_MS = 3_600_000;

/** Marks a broker as demoted. The caller moves its leaders, and the partitions' leaders then remove it from their in-sync replicas. */
export function demote(entry: PendingEntry, broker: pb.BrokerRecord, sickness: Sickness): void {
  const { nodeId, recovery } = broker;
  const isRelapse = recovery !== undefined && entry.decidedAtMs - recovery.atMs < MAX_PROBATION_MS;
  const probationMs = isRelapse ? Math.min(2 * recovery.probationMs, MAX_PROBATION_MS) : FIRST_PROBATION_MS;
  entry.write({ case: "broker", value: { ...broker, demotion: { ...sickness, sinceMs: entry.decidedAtMs, probationMs } } });
  const text = `Broker ${nodeId} is demoted${isRelapse ? " again" : ""}: ${sickness.evidence}. It returns by itself when it has been well for ${probationMs / 1000} s`;
  writeEvent(entry, "demoted", { nodeId }, text);
}

/** @param why completes the event "Broker 1 is no longer demoted: …" */
export function endDemotion(entry: PendingEntry, broker: pb.BrokerRecord, { probationMs }: pb.Demotion, why: string): void {
  const { nodeId } = broker;
  entry.write({ case: "broker", value: { ...broker, demotion: undefined, recovery: { atMs: entry.decidedAtMs, probationMs } } });
  writeEvent(entry, "recovered", { nodeId }, `Broker ${nodeId} is no longer demoted: ${why}`);
}
