import type { Clock } from "@ottla/host";
import { majority, replicationFactor } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import type { Fault, FaultKind } from "../faults/fault.ts";
import { type CommittedMetadata, recordText } from "./decisions.ts";
import { Violation } from "./violation.ts";

/** Other faults can keep a demotion from being committed for this long after it was decided. */
const COMMITTED_WITHIN_MS = 20_000;
const diskFaults: readonly FaultKind[] = ["slow disk", "hung disk"];
const linkFaults: readonly FaultKind[] = ["unreachable", "isolate", "cut towards", "cut from", "cut between", "flap"];

type Cause = Pick<Fault, "kind" | "node" | "other">;

/** Checks the demotions of sick brokers (P23 and P24 of docs/internals/invariants.md). */
export class Demotions {
  readonly #clock: Clock;
  readonly #metadata: CommittedMetadata;
  /** When each fault has ended; Infinity while it lasts. */
  readonly #endedMs = new Map<Cause, number>();

  constructor(clock: Clock, metadata: CommittedMetadata) {
    this.#clock = clock;
    this.#metadata = metadata;
  }

  /** Notes a fault that may explain a demotion, for as long as it is being injected. */
  async during<T>(fault: Cause, injected: Promise<T>): Promise<T> {
    this.#endedMs.set(fault, Infinity);
    try {
      return await injected;
    } finally {
      this.#endedMs.set(fault, this.#clock.monotonicMs());
    }
  }

  /** Call this before the entry is applied to the committed metadata.
   * @throws Violation */
  beforeEntry(index: number, records: readonly pb.MetadataRecord[]): void {
    if (index <= this.#metadata.index) return;
    const demoted = new Set([...this.#metadata.brokers.values()].flatMap(({ nodeId, demotion }) => (demotion ? nodeId : [])));
    for (const { record } of records) {
      if (record.case === "event" && record.value.kind === "isr" && record.value.partition >= 0) this.#checkShrink(record.value, records);
      if (record.case !== "broker") continue;
      const { nodeId, demotion } = record.value;
      if (demotion === undefined) demoted.delete(nodeId);
      else if (!demoted.has(nodeId)) {
        if (demoted.size > 0) throw new Violation("P24", `broker ${nodeId} is demoted while broker ${[...demoted].join()} is`);
        this.#requireCause(nodeId, demotion);
        demoted.add(nodeId);
      }
    }
  }

  #requireCause(nodeId: number, { cause, evidence }: pb.Demotion): void {
    const explains = ({ kind, node, other }: Cause): boolean =>
      cause === pb.Demotion_Cause.DISK
        ? diskFaults.includes(kind) && node === nodeId
        : linkFaults.includes(kind) && [node, other].includes(nodeId);
    const sinceMs = this.#clock.monotonicMs() - COMMITTED_WITHIN_MS;
    if (![...this.#endedMs].some(([fault, endedMs]) => endedMs >= sinceMs && explains(fault)))
      throw new Violation("P23", `broker ${nodeId} is demoted without such a fault: ${evidence}`);
  }

  /** A leader gives its reasons for a change of the ISR, so a change for which the demotion is the only one can be told from others. */
  #checkShrink({ topicId, partition, text }: pb.EventRecord, records: readonly pb.MetadataRecord[]): void {
    if (!/: broker \d+ is demoted$/.test(text)) return;
    const changed = records
      .flatMap(({ record }) => (record.case === "partition" ? record.value : []))
      .find((each) => each.partition === partition && uuidFromBytes(each.topicId) === uuidFromBytes(topicId));
    if (changed !== undefined && changed.isr.length < majority(replicationFactor(changed)))
      throw new Violation("P24", `a demotion has left too few replicas in sync: ${recordText(changed)}`);
  }
}
