import { isBalanceMove } from "@ottla/metadata";
import { pb, uuidFromBytes } from "@ottla/protocol";
import { GroupOwnership } from "./group-ownership.ts";
import { ShareGroupChecks } from "./shared-records.ts";
import { Violation } from "./violation.ts";

/** The committed metadata of one partition. */
export interface CommittedPartition {
  readonly record: pb.PartitionRecord;
  /** The index of the entry in the metadata log that wrote `record`. */
  readonly index: number;
}

interface LogEntry {
  readonly content: string;
  readonly term: number;
  /** The node that was the first to replay it. */
  readonly nodeId: number;
}

/** Called when a partition's metadata has changed. */
export type OnPartition = (log: string, record: pb.PartitionRecord, former: pb.PartitionRecord | null, recordedLoss: boolean) => void;

/**
 * Tracks and checks the metadata that the controllers have committed. All controllers must replay the same log, and every change of a
 * partition must keep the invariants of docs/internals/invariants.md, which the violations name (R5, P1, …).
 */
export class CommittedMetadata {
  /** By `topicId-partition`, with the topic id in hexadecimal digits. This key is called `log` below. */
  readonly partitions = new Map<string, CommittedPartition>();
  readonly brokers = new Map<number, pb.BrokerRecord>();
  /** The names of the topics, by topic id. */
  readonly topics = new Map<string, string>();
  /** The index of the entry that last set each config value, by `name=value`. */
  readonly configIndexes = new Map<string, number>();
  /** Checks that each partition has one owner at a time in the simulated consumer group. */
  readonly groupOwnership = new GroupOwnership(this.topics);
  /** Checks the deliveries and acknowledgements of the simulated share group. */
  readonly shareGroup = new ShareGroupChecks();
  /** Is called once for each entry, after its records were applied here. */
  onEntry: ((index: number, records: readonly pb.MetadataRecord[]) => void) | null = null;
  readonly #entries = new Map<number, LogEntry>();
  /** The leader of each partition in each epoch. */
  readonly #leaders = new Map<string, string>();
  readonly #onPartition: OnPartition;
  /** The index of the newest entry. */
  index = 0;
  /** The term of the newest entry. */
  term = 0;

  constructor(onPartition: OnPartition) {
    this.#onPartition = onPartition;
  }

  /** Called when a controller has replayed an entry. */
  onReplayed(nodeId: number, index: number, term: number, records: readonly pb.MetadataRecord[]): void {
    const content = records.map((record) => Buffer.from(pb.MetadataRecord.encode(record)).toString("base64")).join(" ");
    const known = this.#entries.get(index);
    // Another controller has replayed the entry before. It must be the same one.
    if (known !== undefined) {
      if (known.content !== content)
        throw new Violation(
          "R5",
          `entry ${index} at node ${nodeId} (term ${term}) differs from that of node ${known.nodeId} (term ${known.term})`,
        );
      return;
    }
    this.#entries.set(index, { content, term, nodeId });
    // A later entry has been applied already. Applying this older one would move the state backwards.
    if (index < this.index) return;
    this.index = index;
    this.term = Math.max(this.term, term);
    const recordedLoss = records.some(({ record }) => record.case === "event" && record.value.kind === "unclean");
    for (const record of records) {
      this.groupOwnership.replay(record);
      this.shareGroup.replay(record);
      this.#replay(record, recordedLoss);
    }
    this.onEntry?.(index, records);
  }

  #replay({ record }: pb.MetadataRecord, recordedLoss: boolean): void {
    switch (record.case) {
      case "broker": {
        const former = this.brokers.get(record.value.nodeId);
        if (former !== undefined && record.value.brokerEpoch < former.brokerEpoch)
          throw new Violation(
            "P1",
            `the broker epoch of node ${record.value.nodeId} fell from ${former.brokerEpoch} to ${record.value.brokerEpoch}`,
          );
        this.brokers.set(record.value.nodeId, record.value);
        return;
      }
      case "removeBroker":
        this.brokers.delete(record.value.nodeId);
        return;
      case "topic":
        this.topics.set(uuidFromBytes(record.value.topicId), record.value.name);
        return;
      case "removeTopic": {
        const id = uuidFromBytes(record.value.topicId);
        this.topics.delete(id);
        for (const log of this.partitions.keys()) if (log.startsWith(`${id}-`)) this.partitions.delete(log);
        return;
      }
      case "config":
        this.configIndexes.set(`${record.value.name}=${record.value.value}`, this.index);
        return;
      case "partition":
        this.#checkPartition(record.value, recordedLoss);
        return;
      default:
    }
  }

  #checkPartition(record: pb.PartitionRecord, recordedLoss: boolean): void {
    const log = `${uuidFromBytes(record.topicId)}-${record.partition}`;
    const former = this.partitions.get(log)?.record ?? null;
    const name = `${this.topics.get(uuidFromBytes(record.topicId)) ?? "?"}-${record.partition}`;
    const fail = (invariant: string, text: string): never => {
      throw new Violation(
        invariant,
        `${name}: ${text}; now ${recordText(record)}${former === null ? "" : `, before ${recordText(former)}`}`,
      );
    };
    if (former !== null && record.leaderEpoch < former.leaderEpoch) fail("P1", "the leader epoch fell");
    if (former !== null && record.partitionEpoch <= former.partitionEpoch) fail("P10", "the partition epoch did not rise");
    if (former !== null && record.leader >= 0 && record.leaderEpoch === former.leaderEpoch) {
      // The leader epoch is the same, so the leader itself has added the replicas in `joined` to the ISR. It must not have restarted since
      // its election (its broker epoch is still `leaderBrokerEpoch`), and may add only brokers that are registered and not fenced.
      const joined = record.isr.filter((node) => !former.isr.includes(node));
      const fenced = joined.filter((node) => this.brokers.get(node)?.fenced !== false);
      if (joined.length > 0 && this.brokers.get(record.leader)?.brokerEpoch !== record.leaderBrokerEpoch)
        fail("P14", `a former incarnation of node ${record.leader} added ${joined.join(", ")} to the in-sync replicas`);
      if (fenced.length > 0) fail("P14", `${fenced.join(", ")} joined the in-sync replicas while fenced`);
    }
    if (record.leader >= 0) {
      const leader = `node ${record.leader}, broker epoch ${record.leaderBrokerEpoch}`;
      const key = `${log}@${record.leaderEpoch}`;
      const known = this.#leaders.get(key);
      if (known !== undefined && known !== leader)
        fail("P1", `epoch ${record.leaderEpoch} is led by ${leader}, but was already led by ${known}`);
      this.#leaders.set(key, leader);
      if (!record.isr.includes(record.leader)) fail("P10", "the leader is not in sync");
    }
    const unassigned = [...record.isr, ...record.elr].filter((node) => !record.replicas.includes(node));
    if (unassigned.length > 0) fail("P11", `${unassigned.join(", ")} is in the ISR or ELR, but is not an assigned replica`);
    if (record.elr.some((node) => record.isr.includes(node))) fail("P11", "a node is in both the ISR and the ELR");
    const returning = record.adding.filter((node) => former?.vacated.includes(node) && !former.adding.includes(node));
    if (returning.length > 0 && isBalanceMove(record))
      fail("P28", `a balance moves it back to ${returning.join(", ")}, which it has vacated`);
    this.partitions.set(log, { record, index: this.index });
    this.#onPartition(log, record, former, recordedLoss);
  }
}

export function recordText({ leader, leaderEpoch, isr, elr, replicas, partitionEpoch, lastEligible }: pb.PartitionRecord): string {
  const eligible = lastEligible.length > 0 ? `, last eligible ${lastEligible.join(",")}` : "";
  return `leader ${leader} epoch ${leaderEpoch}/${partitionEpoch}, in sync ${isr.join(",")}, eligible ${elr.join(",")}, replicas ${replicas.join(",")}${eligible}`;
}
