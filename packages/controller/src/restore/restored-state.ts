import { join } from "node:path";
import type { Address, Host } from "@ottla/host";
import { type Fact, metadataVersions, replicationFactor, type Topic } from "@ottla/metadata";
import { assert, ottlaCommand, ownerOfStreamTopic, pb, streamTopic, type Uuid, uuidFromBytes, uuidToBytes, version } from "@ottla/protocol";
import { BackupError, cutOf } from "@ottla/remote";
import { mergeTopicSettings } from "@ottla/settings";
import { lastLostSchemaId, leaderEpochAfterRestore, producerIdAfterRestore } from "../cluster/clock-counters.ts";
import { formatNodeIds, writeEvent } from "../cluster/events.ts";
import { checkMetadataVersionOfRecord } from "../cluster/metadata-version.ts";
import { isTieringEnabled } from "../configs/tiering.ts";
import { directoryIdOf } from "../controller-directory.ts";
import { installState } from "../install-state.ts";
import { PendingEntry } from "../state/pending-entry.ts";
import { State } from "../state/state.ts";
import { type EndOf, restoredGroup, restoredOffset, restoredOffsets } from "./groups.ts";
import { ReplicaMapping } from "./replicas.ts";
import { writeRetentionPause } from "./retention-pauses.ts";

/** The restored state stands for the entry that founds a cluster. Its index is also the epoch of its brokers. */
const FIRST_ENTRY = { index: 1, term: 1 };

/** Every kind of fact has a row, so that a new one cannot be left out of restores unnoticed. */
const TREATMENTS: Readonly<Record<Fact["case"], "unchanged" | "adapted" | "dropped">> = {
  feature: "unchanged",
  topic: "unchanged",
  acl: "unchanged",
  credential: "unchanged",
  quota: "unchanged",
  initialSettings: "unchanged",
  shareBlock: "unchanged",
  shareSubscription: "unchanged",
  schema: "unchanged",
  deletedSchema: "unchanged",
  schemaIds: "unchanged",
  subject: "unchanged",
  subjectVersion: "unchanged",
  producerIds: "unchanged",
  audit: "unchanged",
  config: "adapted",
  group: "adapted",
  offset: "adapted",
  groupOffsets: "adapted",
  shareProgress: "adapted",
  partition: "adapted",
  broker: "adapted",
  remoteLog: "adapted",
  cluster: "dropped",
  voters: "dropped",
  backup: "dropped",
  deletedTopic: "dropped",
  reply: "dropped",
  event: "dropped",
  groupMember: "dropped",
  groupEvent: "dropped",
  transaction: "dropped",
  pendingOffset: "dropped",
  markers: "dropped",
  balance: "dropped",
};
const UNCHANGED: ReadonlySet<string | undefined> = new Set(
  Object.entries(TREATMENTS).flatMap(([kind, treatment]) => (treatment === "unchanged" ? kind : [])),
);

export interface RestoredNodes {
  /** The node that gets the data. It is among `voters` and `brokers`. */
  readonly nodeId: number;
  readonly address: Address;
  readonly voters: readonly number[];
  readonly brokers: readonly number[];
}

export interface RestoredPartition {
  readonly topic: string;
  readonly cut: pb.PartitionCut;
  /** Absent if the log is restored without records. */
  readonly upload: pb.RemoteUpload | undefined;
  readonly tiered: boolean;
  /** The topic's settings on top of the cluster's defaults. */
  readonly configs: ReadonlyMap<string, string>;
  /** Above every epoch of the source, and below that of the first leader. */
  readonly leaderEpoch: number;
}

export interface StateInstallation {
  /** `<data.dir>/controller`. What an earlier attempt has left there is replaced. */
  readonly directory: string;
  readonly clusterId: string;
  /** The URL of the store that has the restore point. */
  readonly from: string;
  /** By these the controller knows the log directory that has the restored logs. */
  readonly logs: { readonly directoryId: Uuid; readonly incarnation: Uuid };
  /** The store of the new cluster, if the objects of the tiered partitions were copied to it. */
  readonly store: { readonly storeId: string; readonly storedBytes: number } | null;
}

/** The controllers' state of a new cluster, made from a restore point. */
export class RestoredState {
  static readonly brokerEpoch = FIRST_ENTRY.index;
  readonly partitions: RestoredPartition[] = [];
  /** What differs from the source, for the operator. */
  readonly warnings: string[] = [];
  readonly #host: Host;
  readonly #point: pb.RestorePoint;
  readonly #nodes: RestoredNodes;
  readonly #entry: PendingEntry;
  readonly #sourceBrokers: ReadonlyMap<number, pb.BrokerRecord>;
  /** The time by which counters skip ahead. */
  readonly #clockMs: number;

  /** @throws BackupError if the point is from a newer version, or lacks a partition */
  constructor(host: Host, point: pb.RestorePoint, nodes: RestoredNodes) {
    for (const fact of point.facts) checkMetadataVersionOfRecord(fact, metadataVersions);
    this.#host = host;
    this.#point = point;
    this.#nodes = nodes;
    this.#entry = new PendingEntry(new State(), host.random, FIRST_ENTRY.index, host.clock.wallMs(), 0);
    this.#clockMs = Math.max(this.#entry.decidedAtMs, point.timeMs);
    this.#sourceBrokers = new Map(
      point.facts.flatMap(({ record }) => (record.case === "broker" ? [[record.value.nodeId, record.value]] : [])),
    );
    const byName = new Map(point.partitions.map((each) => [keyOf(cutOf(each)), each]));
    const partitionAt = (place: Parameters<EndOf>[0]): pb.PointPartition => {
      const found = byName.get(keyOf(place));
      if (found === undefined)
        throw new BackupError("DAMAGED_BACKUP", `Cannot use restore point ${point.barrier}: it lacks partition ${keyOf(place)}`);
      return found;
    };
    this.#copyFacts((place) => cutOf(partitionAt(place)).endOffset);
    this.#skipCounters();
    for (const topic of this.#entry.state.topics.all())
      for (const record of topic.partitions) this.partitions.push(this.#partitionOf(topic, record, partitionAt(record)));
  }

  get topicCount(): number {
    return this.#entry.state.topics.count;
  }

  /**
   * Keeps a topic from deleting restored records at the first start. Somebody who restores an old point may want exactly those records.
   * @param limits names of the topic settings that the records exceed
   */
  pauseRetention(name: string, limits: readonly string[], pauseMs: number): void {
    const topic = this.#entry.state.topics.byName(name);
    assert(topic !== undefined, `the restored state lacks the topic ${name}`);
    writeRetentionPause(this.#entry, topic.id, this.#entry.decidedAtMs + pauseMs);
    const keep = ottlaCommand(
      "topic alter",
      [name],
      limits.flatMap((limit) => ["--set", `${limit}=-1`]),
    );
    this.warnings.push(
      `Topic ${name} has restored records that are past its retention. They are deleted ${pauseMs / 3_600_000} h after the cluster has started. To keep them, run this before then: ${keep}`,
    );
  }

  /** Completes the state, and writes the directory of a controller that is its only voter. */
  async install({ directory, clusterId, from, logs, store }: StateInstallation): Promise<void> {
    const host = this.#host;
    const entry = this.#entry;
    const { nodeId, address, voters, brokers } = this.#nodes;
    await host.stores.remove(join(directory, "checkpoint-a"));
    await host.disk.removeDirectory(directory);
    const voter: pb.Voter = { nodeId, directoryId: uuidToBytes(await directoryIdOf(host, directory)), ...address };
    entry.write({ case: "cluster", value: { clusterId, voters: [voter] } });
    entry.write({ case: "voters", value: { voters: [voter], replacing: voters.filter((each) => each !== nodeId) } });
    for (const broker of brokers) this.#writeBroker(broker, broker === nodeId ? logs : null);
    if (store !== null) this.#keepTiered(store);
    const { timeMs, barrier, clusterId: source } = this.#point;
    // oxlint-disable-next-line no-restricted-globals -- it only formats a stored time
    const point = `restore point ${barrier} of ${new Date(timeMs).toISOString()}`;
    writeEvent(entry, "founded", { nodeId }, `The cluster was restored onto node ${nodeId} from ${from}: ${point}, of cluster ${source}`);
    await installState(host, directory, entry.state, FIRST_ENTRY);
  }

  /** Transactions are left out, which fences the producers that have outlived the source. */
  #copyFacts(endOf: EndOf): void {
    const entry = this.#entry;
    const { decidedAtMs: nowMs } = entry;
    const { nodeId, brokers } = this.#nodes;
    const mapping = new ReplicaMapping([...this.#sourceBrokers.keys()], brokers, nodeId);
    const lowered = new Set<string>();
    for (const { record } of this.#point.facts) {
      if (UNCHANGED.has(record.case)) entry.write(record);
      else if (record.case === "config" && appliesTo(record.value, brokers)) entry.write(record);
      else if (record.case === "group") entry.write({ case: "group", value: restoredGroup(record.value, nowMs) });
      else if (record.case === "offset") entry.write({ case: "offset", value: restoredOffset(record.value, endOf, nowMs) });
      else if (record.case === "groupOffsets") entry.write({ case: "groupOffsets", value: restoredOffsets(record.value, endOf, nowMs) });
      else if (record.case === "shareProgress")
        entry.write({ case: "shareProgress", value: { ...record.value, end: Math.min(record.value.end, endOf(record.value)) } });
      else if (record.case === "partition") {
        const value = this.#leaderless(record.value, mapping);
        entry.write({ case: "partition", value });
        if (replicationFactor(value) < record.value.replicas.length - record.value.removing.length)
          lowered.add(entry.state.topics.of(value).name);
      }
    }
    if (lowered.size > 0) this.warnings.push(loweredFactorWarning([...lowered], brokers));
  }

  /** The restored broker is the only eligible replica, so it is elected cleanly once it is live. */
  #leaderless(source: pb.PartitionRecord, mapping: ReplicaMapping): pb.PartitionRecord {
    return {
      ...source,
      ...mapping.map(source),
      isr: [],
      elr: [this.#nodes.nodeId],
      lastEligible: [],
      leader: -1,
      leaderBrokerEpoch: 0,
      leaderEpoch: leaderEpochAfterRestore(source.leaderEpoch, this.#clockMs),
      addingRate: 0,
      reports: [],
    };
  }

  #skipCounters(): void {
    const entry = this.#entry;
    const { nextProducerId, schemas } = entry.state;
    entry.write({ case: "producerIds", value: { nextId: producerIdAfterRestore(nextProducerId, this.#clockMs) } });
    entry.write({ case: "schemaIds", value: { ...schemas.ids, lastId: lastLostSchemaId(schemas.ids.lastId, this.#clockMs) } });
  }

  #partitionOf(topic: Topic, { leaderEpoch }: pb.PartitionRecord, source: pb.PointPartition): RestoredPartition {
    const { topics, groups, offsets, brokerDefaults } = this.#entry.state;
    const configs = mergeTopicSettings(brokerDefaults, topic.configs);
    // A stream application writes its tasks' times outside of transactions, so they may be ahead of the point, and close windows too early.
    const group = ownerOfStreamTopic(topic.name, "times");
    const hasTimeNotes =
      group !== null &&
      topics.byName(streamTopic(group, "program")) !== undefined &&
      topic.partitions.length === 1 &&
      configs.get("cleanup.policy")?.includes("compact") === true &&
      (groups.get(group) !== undefined || offsets.ofGroup(group) !== undefined);
    const upload = hasTimeNotes ? undefined : source.upload;
    // Tiering may have been turned on between the barrier and the cut. The restored topic would turn it off, and lose what is not on disk.
    const tiered = source.tiered && isTieringEnabled(configs);
    return { topic: topic.name, cut: cutOf(source), upload, tiered, configs, leaderEpoch };
  }

  /** @param logs null for a broker that starts empty */
  #writeBroker(nodeId: number, logs: StateInstallation["logs"] | null): void {
    const { random } = this.#host;
    const value: pb.BrokerRecord = {
      nodeId,
      brokerEpoch: RestoredState.brokerEpoch,
      incarnation: logs === null ? random.uuid() : uuidToBytes(logs.incarnation),
      directoryId: logs === null ? random.uuid() : uuidToBytes(logs.directoryId),
      endpoints: [],
      rack: this.#sourceBrokers.get(nodeId)?.rack ?? "",
      fenced: true,
      shuttingDown: false,
      version,
      metadataVersionMin: metadataVersions.min,
      metadataVersionMax: metadataVersions.max,
      draining: false,
      drainingRate: 0,
      demotion: undefined,
      recovery: undefined,
    };
    this.#entry.write({ case: "broker", value });
  }

  /** The copied objects keep their generations, so barriers continue from that of the point. The new store has no point yet. */
  #keepTiered({ storeId, storedBytes }: NonNullable<StateInstallation["store"]>): void {
    const entry = this.#entry;
    assert(entry.state.backup === null, "a restored state has a backup already");
    entry.write({
      case: "backup",
      value: { ...pb.BackupRecord.decode(new Uint8Array(0)), storeId, storedBytes, barrier: this.#point.barrier },
    });
    for (const { cut, upload, tiered } of this.partitions) {
      const { topicId, partition, startOffset } = cut;
      if (tiered && upload !== undefined)
        entry.write({ case: "remoteLog", value: pb.RemoteLogRecord.create({ topicId, partition, upload, startOffset, tiered }) });
    }
  }
}

function keyOf({ topicId, partition }: Parameters<EndOf>[0]): string {
  return `${uuidFromBytes(topicId)}-${partition}`;
}

/** False for the setting of a broker that the new cluster does not have. */
function appliesTo({ resourceType, resource }: pb.ConfigRecord, brokers: readonly number[]): boolean {
  return resourceType !== pb.ResourceType.RESOURCE_BROKER || resource === "" || brokers.includes(Number(resource));
}

function loweredFactorWarning(topics: readonly string[], brokers: readonly number[]): string {
  const named = `${topics.toSorted().slice(0, 5).join(", ")}${topics.length > 5 ? ` and ${topics.length - 5} more topics` : ""}`;
  return `The replication factor of ${named} is lowered to ${brokers.length}, because the brokers are ${formatNodeIds(brokers)}; min.insync.replicas counts only up to that factor`;
}
