import type { pb } from "@ottla/protocol";
import { recordText } from "./decisions.ts";
import type { Ledger } from "./ledger.ts";
import { Violation } from "./violation.ts";

/** Records that were lost in an unclean leader election. The controllers must record such an election in their log. */
export interface ElectionLoss {
  /** The partition, as `topicId-partition`. */
  readonly log: string;
  /** How many operations, such as sends and reads, the simulated clients had recorded in their history by then. */
  readonly historyLength: number;
  readonly fromOffset: number;
  readonly untilOffset: number;
}

/** Checks which replica is elected as leader, and when an election may lose records (P21 of docs/internals/invariants.md). */
export class Elections {
  readonly losses: ElectionLoss[] = [];
  /** The data that all invariant checks share: the files on each node's disk, and the committed records of each partition. */
  readonly #ledger: Ledger;
  /** Returns the current length of the clients' history. */
  readonly #eventCount: () => number;

  /** The partitions of which a replica's directory was replaced. */
  readonly #replaced = new Set<string>();

  constructor(ledger: Ledger, eventCount: () => number) {
    this.#ledger = ledger;
    this.#eventCount = eventCount;
  }

  /** Whether an election has lost the record. Clients may have read it before the election. */
  isRecordLost(log: string, offset: number): boolean {
    return this.losses.some((loss) => loss.log === log && offset >= loss.fromOffset && offset < loss.untilOffset);
  }

  /** Called when the controllers have changed a partition.
   * @param record the partition's new metadata; `former` is the metadata before, or null for a new partition
   * @param recordedLoss whether the same log entry records an unclean election
   * @throws Violation */
  onPartitionChanged(log: string, record: pb.PartitionRecord, former: pb.PartitionRecord | null, recordedLoss: boolean): void {
    const ledger = this.#ledger;
    // Marks the partition for the next run of the checks.
    ledger.changedLogs.add(log);
    this.#checkGuarded(log, record);
    if (former === null || record.leader < 0 || record.leaderEpoch === former.leaderEpoch) return;
    // While a partition has no leader, `lastEligible` lists the replicas that were in the ISR or ELR when it last had one.
    const eligible = former.leader < 0 ? [...former.isr, ...former.elr, ...former.lastEligible] : [...former.isr, ...former.elr];
    if (recordedLoss) {
      this.#checkLoss(log, record, eligible);
      this.#takeBack(log, record.leader);
    }
    // When a reassignment completes, the last replica to be added may join the in-sync replicas and become the leader in the same entry.
    else if (!eligible.includes(record.leader) && record.replicas.includes(former.leader) && !this.#isHandover(record, former))
      throw new Violation(
        "P21",
        `${ledger.nameOf(log)}: node ${record.leader} was elected although it was not eligible, and no loss was recorded; ${recordText(record)}, before ${recordText(former)}`,
      );
  }

  /** Crashes and power cuts that lose no committed record never leave a choice to an operator (P25). */
  #checkGuarded(log: string, record: pb.PartitionRecord): void {
    if (record.reports.some(({ isReplaced }) => isReplaced)) this.#replaced.add(log);
    if (record.guarded.length === 0 || this.#replaced.has(log) || this.losses.some((loss) => loss.log === log)) return;
    throw new Violation(
      "P25",
      `${this.#ledger.nameOf(log)}: nodes ${record.guarded.join(",")} are guarded, but no disk was replaced and no record was lost; ${recordText(record)}`,
    );
  }

  /**
   * Whether a leader that still runs has left the ISR for a follower with a longer log (P25). `checkCandidates` checks that the successor
   * has all committed records.
   */
  #isHandover(record: pb.PartitionRecord, { leader, leaderBrokerEpoch }: pb.PartitionRecord): boolean {
    const broker = this.#ledger.metadata.brokers.get(leader);
    return broker?.brokerEpoch === leaderBrokerEpoch && !broker.fenced && !broker.shuttingDown && !record.isr.includes(leader);
  }

  /** Checks that an election lost committed records only because the disks of a majority of the eligible replicas had lost them before. */
  #checkLoss(log: string, record: pb.PartitionRecord, eligible: readonly number[]): void {
    const { observed } = this.#ledger;
    const committed = this.#ledger.committedLog(log);
    const { highWatermark } = committed;
    const endOffset = this.#completeTo(record.leader, log);
    if (endOffset >= highWatermark) return;
    const candidates = [...new Set(eligible)];
    const lacking = candidates.filter((nodeId) => observed.gone(nodeId) || this.#completeTo(nodeId, log) < highWatermark);
    const needed = Math.min(Math.floor(record.replicas.length / 2) + 1, candidates.length);
    if (lacking.length < needed)
      throw new Violation(
        "P21",
        `${committed.name}: node ${record.leader} was elected with a recorded loss from ${endOffset} to ${highWatermark}, but only the disks of nodes ${lacking.join(",") || "none"} lack these records; ${recordText(record)}, the eligible replicas were ${candidates.join(",")}`,
      );
    // What was uploaded is not lost: the elected replica gets it back before it leads (B15).
    const { upload, startOffset = 0 } = this.#ledger.remoteLogs.get(log) ?? {};
    const keptTo = Math.max(endOffset, upload?.endOffset ?? 0, startOffset);
    committed.awaitsRefill = keptTo > endOffset;
    if (keptTo >= highWatermark) return;
    this.losses.push({ log, historyLength: this.#eventCount(), fromOffset: keptTo, untilOffset: highWatermark });
    committed.loseFrom(keptTo, record.leaderEpoch);
  }

  /** A replica that was down may bring back records that an earlier election has lost, with the high watermark that covers them. */
  #takeBack(log: string, nodeId: number): void {
    const ledger = this.#ledger;
    const committed = ledger.committedLog(log);
    const replicaLog = ledger.observed.replicaLog(nodeId, log);
    const { highWatermark = 0 } = ledger.node(nodeId)?.replicas.find((replica) => replica.log === log) ?? {};
    if (committed.lastLossEpoch >= 0 && !committed.awaitsRefill)
      committed.commitUpTo(nodeId, replicaLog, Math.min(highWatermark, replicaLog?.endOffset ?? 0));
  }

  /** The offset up to which a node has the committed records, or has deleted them. Its files do not show where an empty log ends. */
  #completeTo(nodeId: number, log: string): number {
    const ledger = this.#ledger;
    const { startOffset = 0 } = ledger.node(nodeId)?.replicas.find((replica) => replica.log === log) ?? {};
    return Math.max(startOffset, ledger.committedLog(log).agreesUpTo(ledger.observed.replicaLog(nodeId, log)));
  }
}
