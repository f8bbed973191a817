import type { MemoryHost } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { decodeBatch, errors, ProtocolError, uuidFromBytes, type ErrorName, type Uuid } from "@ottla/protocol";
import { FakeGroups } from "./fake-groups.test.kit.ts";
import { FakePartition } from "./fake-partition.test.kit.ts";
import { FakeTransactions } from "./fake-transactions.test.kit.ts";

/**
 * A fault for one produce request. With `break` the stream breaks after `lingersMs`; `stale` later requests are still carried out, without
 * an answer.
 */
export type Fault =
  | { readonly kind: "error"; readonly error: ErrorName; readonly appended?: boolean }
  | { readonly kind: "break"; readonly appended: boolean; readonly stale?: number; readonly lingersMs?: number }
  | { readonly kind: "slow"; readonly ms: number }
  | { readonly kind: "silent" };

export interface FakeTopic {
  readonly name: string;
  readonly id: Uint8Array;
  partitions: FakePartition[];
  readonly configs: Map<string, string>;
}

export interface Committed {
  topic: Uuid;
  partition: number;
  offset: number;
  leaderEpoch: number;
  metadata: string;
  timeMs: number;
}

/** The state that all brokers of a fake cluster share: topics with their logs, groups, and planned faults. */
export class FakeState {
  /** The machine on which the clients run. */
  readonly host: MemoryHost;
  readonly nodeIds: number[] = [];
  readonly topics = new Map<string, FakeTopic>();
  /** The committed offsets of each group. */
  readonly groups = new Map<string, Committed[]>();
  readonly membership = new FakeGroups(this);
  readonly transactions = new FakeTransactions(this);
  /** Called for each produce request in the order of arrival; returns its fault, if any. */
  onProduce: (broker: number, requests: number) => Fault | undefined = () => undefined;
  /** Called for each fetched partition; returns its error, if any. */
  onFetch: (topic: string, partition: number, broker: number) => ErrorName | undefined = () => undefined;
  /** The broker with replicas in a rack, to which leaders send the readers there. */
  readonly racks = new Map<string, number>();
  /** With `silent` the call has no effect and no answer, with `lost` only no answer. */
  onCall: (name: string, broker: number) => ErrorName | "silent" | "lost" | undefined = () => undefined;
  /** Answers calls of cluster administration, which each test has to define. */
  onAdminCall: (call: pb.CallRequest["call"]) => pb.CallResponse["answer"] = (call) => {
    if (call.case === "describeGroups")
      return { case: call.case, value: { groups: call.value.groups.map((id) => this.membership.describe(id)) } };
    if (call.case === "describeConfigs") return { case: call.case, value: { resources: [] } };
    if (call.case === "describeTransactions") {
      const transactions = call.value.transactionalIds.flatMap((transactionalId) => {
        const { producerId, producerEpoch, offsets = [] } = this.transactions.byId.get(transactionalId) ?? {};
        if (producerId === undefined || producerEpoch === undefined) return [];
        const groups = offsets.map(({ group }) => group);
        return pb.TransactionDescription.create({ transactionalId, producerId, producerEpoch, groups });
      });
      return { case: call.case, value: pb.DescribeTransactionsAnswer.create({ transactions }) };
    }
    throw new Error(`the fake does not answer ${String(call.case)}`);
  };
  /** Whether brokers have the newest metadata of the controllers. */
  current = true;
  /** The outdated metadata that brokers which are cut off answer with, by broker and topic. */
  readonly stale = new Map<number, ReadonlyMap<string, pb.PartitionMetadata[]>>();
  /** The partitions of brokers that do not know yet that others have taken over, and go on to serve readers. */
  readonly former = new Map<number, ReadonlyMap<FakeTopic, FakePartition[]>>();
  producerIds = 0;
  readonly calls: string[] = [];

  constructor(host: MemoryHost) {
    this.host = host;
  }

  get clock(): MemoryHost["clock"] {
    return this.host.clock;
  }

  addTopic(name: string, partitions = 1): FakeTopic {
    const nodes = this.nodeIds;
    const topic: FakeTopic = {
      name,
      id: this.host.random.uuid(),
      partitions: Array.from({ length: partitions }, (_, index) => new FakePartition(nodes[index % nodes.length] ?? 1)),
      configs: new Map(),
    };
    this.topics.set(name, topic);
    return topic;
  }

  partition(name: string, partition = 0): FakePartition {
    const found = this.topics.get(name)?.partitions[partition];
    if (found === undefined) throw new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `${name}-${partition}`);
    return found;
  }

  /** The partition as the broker has it. */
  partitionAt(broker: number, topicId: Uint8Array, partition: number): FakePartition | undefined {
    const topic = this.byId(topicId);
    return topic && (this.former.get(broker)?.get(topic) ?? topic.partitions)[partition];
  }

  /** The values in the log, as text. */
  async values(name: string, partition = 0): Promise<string[]> {
    const batches = this.partition(name, partition).batches.filter(({ isControl }) => !isControl);
    const decoded = await Promise.all(batches.map(({ bytes }) => decodeBatch(bytes, 0, this.host.codecs)));
    return decoded.flat().map(({ value }) => (value === null ? "" : Buffer.from(value).toString()));
  }

  byId(id: Uint8Array): FakeTopic | undefined {
    const wanted = uuidFromBytes(id);
    return [...this.topics.values()].find((topic) => uuidFromBytes(topic.id) === wanted);
  }

  storeOffsets({ group, offsets }: pb.CommitOffsetsCall): void {
    const stored = new Map((this.groups.get(group) ?? []).map((each) => [`${each.topic}-${each.partition}`, each]));
    for (const { topicId, partition, offset, leaderEpoch, metadata } of offsets) {
      const topic = uuidFromBytes(topicId);
      if (this.byId(topicId) === undefined) continue;
      stored.set(`${topic}-${partition}`, { topic, partition, offset, leaderEpoch, metadata, timeMs: this.clock.wallMs() });
    }
    this.groups.set(group, [...stored.values()]);
  }

  /** The leader that a broker names in its errors. */
  hint(broker: number, partition: FakePartition | undefined): pb.LeaderHint | undefined {
    return partition === undefined || this.stale.has(broker) ? undefined : { nodeId: partition.leader, leaderEpoch: partition.leaderEpoch };
  }

  /** Makes another broker the leader. */
  move(partition: FakePartition, leader: number): void {
    partition.leader = leader;
    partition.leaderEpoch++;
  }
}

export function codeOf(error: ErrorName): number {
  return errors[error].code;
}
