import type { ReplicaInspection } from "./inspection.ts";
import { Violation } from "./violation.ts";

/** A step in which a leader has raised the high watermark of its partition. */
export interface Commit {
  /** The partition's name, for the message. */
  readonly name: string;
  readonly nodeId: number;
  /** The leader after the step. */
  readonly leader: Pick<ReplicaInspection, "highWatermark" | "isr" | "minInSync">;
  /** Its in-sync replicas before the step. */
  readonly formerIsr: readonly number[];
  /** Where the log ends on the disk of a node. */
  endOffsetAt(nodeId: number): number;
}

/**
 * Checks that a leader commits only while `min.insync.replicas` are in sync (P7). In one step it can commit and then learn that the ISR has
 * shrunk; enough former members must have the records in that case.
 */
export function checkMinInSync({ name, nodeId, leader, formerIsr, endOffsetAt }: Commit): void {
  const { highWatermark, isr, minInSync } = leader;
  if (isr.length >= minInSync) return;
  if (formerIsr.filter((id) => endOffsetAt(id) >= highWatermark).length < minInSync)
    throw new Violation("P7", `${name} commits at node ${nodeId} with ${isr.length} in sync, but needs ${minInSync}`);
}
