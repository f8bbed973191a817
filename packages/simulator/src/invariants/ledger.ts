import { getOrCreate } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { ReplicaLog } from "../disk/replica-log.ts";
import { CommittedLog } from "./committed-log.ts";
import type { CommittedMetadata } from "./decisions.ts";
import type { ObservedNode } from "./inspection.ts";
import { Violation } from "./violation.ts";

/** The cluster as the checks see it. */
export interface ObservedCluster {
  readonly nodes: readonly ObservedNode[];
  /** Whether brokers acknowledge records before these are synced. Then records count as present once they are written. */
  readonly acknowledgesUnsynced: boolean;
  /** The content of a replica, as observed at the node's disk. */
  replicaLog(nodeId: number, log: string): ReplicaLog | undefined;
  /** Whether bits of the node's files have flipped. It may notice that at any time and truncate its log there. */
  damaged(nodeId: number): boolean;
  /** Whether the node is permanently lost, with its disk. */
  gone(nodeId: number): boolean;
}

/** The data that all invariant checks share: the observed files, the metadata that the controllers have committed, and the committed
 * records that follow from both. A `log` is the key of a partition: the topic id in hexadecimal digits, a dash and the partition number. */
export class Ledger {
  readonly observed: ObservedCluster;
  readonly metadata: CommittedMetadata;
  readonly committed = new Map<string, CommittedLog>();
  /** The committed pointer to each log's copy in the object store. */
  readonly remoteLogs = new Map<string, pb.RemoteLogRecord>();
  /** Logs that have changed since they were last checked. */
  readonly changedLogs = new Set<string>();
  /** The first violation that was found. */
  violation: Violation | null = null;

  constructor(observed: ObservedCluster, decisions: CommittedMetadata) {
    this.observed = observed;
    this.metadata = decisions;
  }

  node(nodeId: number): ObservedNode | undefined {
    return this.observed.nodes.find((one) => one.nodeId === nodeId);
  }

  /** The name of a log for messages, such as `orders-2`. */
  nameOf(log: string): string {
    // The first 32 characters of `log` are the topic id; the rest is a dash and the partition.
    return `${this.metadata.topics.get(log.slice(0, 32)) ?? log.slice(0, 32)}${log.slice(32)}`;
  }

  committedLog(log: string): CommittedLog {
    return getOrCreate(this.committed, log, () => new CommittedLog(this.nameOf(log)));
  }

  /** Called with the local start offset of a replica. In a tiered partition, the records below it must be in the object store (B6). */
  onLocalStart(nodeId: number, log: string, offset: number): void {
    const committed = this.committedLog(log);
    if (offset <= committed.startOffset) return;
    committed.raiseStartOffset(offset);
    const { tiered = false, upload } = this.remoteLogs.get(log) ?? {};
    const storedTo = upload?.stableOffset ?? 0;
    if (!tiered) committed.logStartOffset = Math.max(committed.logStartOffset, offset);
    else if (offset > Math.max(committed.logStartOffset, storedTo))
      this.report(
        new Violation(
          "B6",
          `node ${nodeId} deleted ${committed.name} up to ${offset}, but the log starts at ${committed.logStartOffset} and the committed manifest is stable up to ${storedTo}`,
        ),
      );
  }

  report(violation: Violation): void {
    this.violation ??= violation;
  }

  /**
   * Runs a check. A violation is stored until the end of the simulation step instead of being thrown, because a node's own code may be the
   * caller.
   */
  runCheck(check: () => void): void {
    try {
      check();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      this.report(error);
    }
  }
}
