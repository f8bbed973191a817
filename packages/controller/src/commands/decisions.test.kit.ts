import { type Random, silentLogger } from "@ottla/host";
import { metadataVersions, type MetadataVersions } from "@ottla/metadata";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { type NodeConfig, testConfig } from "@ottla/settings";
import { unfence } from "../brokers/fencing.ts";
import { decideCommand } from "./decide-command.ts";
import { PendingEntry } from "../state/pending-entry.ts";
import { writeFoundingRecords } from "../cluster/founding.ts";
import type { Environment, Context } from "./context.ts";
import { DiskReports } from "../balance/disk-reports.ts";
import { registerBroker } from "../brokers/registration.ts";
import type { MemberWatch } from "../groups/members.ts";
import { ShareMembers } from "../groups/share/members.ts";
import { UnusedGroups } from "../groups/unused-groups.ts";
import { EndingTransactions } from "../transactions/ending-transactions.ts";
import { OffsetLeases } from "../transactions/offset-leases.ts";
import { State } from "../state/state.ts";

/** A source whose ids are 1, 2, 3, …: equal decisions give equal records. */
export function countingRandom(): Random {
  let count = 0;
  const bytes = (length: number): Uint8Array => {
    const result = new Uint8Array(length);
    new DataView(result.buffer).setUint32(length - 4, ++count);
    return result;
  };
  return { below: (bound) => ++count % bound, bytes, uuid: () => bytes(16) };
}

export function idOf(number: number): Uint8Array {
  const bytes = new Uint8Array(16);
  new DataView(bytes.buffer).setUint32(12, number);
  return bytes;
}

type CommandOf = pb.Command["command"];
/** On whose behalf a command comes. */
type Asked = Partial<Pick<Context, "allowEmptyGroup" | "member" | "requester">>;

/** Decides commands on a state, one log entry after the other, without a real log. */
export class Decisions {
  readonly state = new State();
  readonly random = countingRandom();
  readonly config: NodeConfig;
  readonly unusedGroups: UnusedGroups;
  index = 0;
  nowMs = 1_000_000;
  #sequence = 0;

  constructor(config: Partial<NodeConfig> = {}, level = metadataVersions.max) {
    this.config = testConfig(config);
    this.unusedGroups = new UnusedGroups(this.config, silentLogger);
    this.entry((entry) => writeFoundingRecords(entry, [], this.config, level));
  }

  /** All decided entries, in order. */
  readonly entries: PendingEntry[] = [];

  entry(decide: (entry: PendingEntry) => void): PendingEntry {
    const entry = new PendingEntry(this.state, this.random, ++this.index, this.nowMs, 0);
    decide(entry);
    this.entries.push(entry);
    return entry;
  }

  decide(
    entry: PendingEntry,
    nodeId: number,
    command: CommandOf,
    o: { sequence: number; lowestUnanswered: number; brokerEpoch: number } & Asked,
  ): pb.CommandReply {
    const { sequence, lowestUnanswered, brokerEpoch, allowEmptyGroup = false, member } = o;
    return decideCommand(
      this.context(entry, nodeId, o),
      { brokerEpoch, lowestUnanswered, formerStatus: "gone" },
      { requester: undefined, sequence, timeoutMs: 1000, mayWait: undefined, allowEmptyGroup, member, command },
    );
  }

  /** Registers the broker and makes it live.
   * @returns its epoch */
  broker(nodeId: number, incarnation: number, rack = ""): number {
    let epoch = 0;
    this.entry((entry) => {
      epoch = registerBroker(this.context(entry, nodeId), registration(nodeId, incarnation, rack), "gone").brokerEpoch;
    });
    this.entry((entry) => void unfence(entry, this.environment, nodeId, epoch));
    return epoch;
  }

  command(
    nodeId: number,
    command: CommandOf,
    o: { sequence?: number; lowestUnanswered?: number; brokerEpoch?: number } & Asked = {},
  ): pb.CommandReply {
    let reply: pb.CommandReply | null = null;
    this.entry((entry) => {
      const sequence = o.sequence ?? ++this.#sequence;
      const brokerEpoch = o.brokerEpoch ?? this.state.brokers.get(nodeId)?.brokerEpoch ?? 0;
      reply = this.decide(entry, nodeId, command, { ...o, sequence, brokerEpoch, lowestUnanswered: o.lowestUnanswered ?? sequence });
    });
    if (reply === null) throw new Error("no reply");
    return reply;
  }

  create(...topics: Partial<pb.NewTopic>[]): pb.CreatedTopic[] {
    const { reply } = this.command(1, { case: "createTopics", value: { topics: topics.map(newTopic), validateOnly: false } });
    if (reply.case !== "createTopics") throw new Error("the command was refused");
    return reply.value.topics;
  }

  readonly lastResort = new Set<number>();
  metadataVersions = metadataVersions;
  /** The levels of metadata.version that other controllers support. */
  readonly controllers = new Map<number, MetadataVersions>();
  /** The members of the quorum. */
  readonly members: pb.QuorumMember[] = [];
  mayWait = false;
  readonly connected = new Set<number>();
  /** How long all members have been silent. */
  silentMs = 0;
  readonly expectedMembers = new Set<string>();
  memberWatch: MemberWatch = {
    restartSessionTimeout: () => {},
    sinceHeartbeatMs: () => this.silentMs,
    delayFirstGeneration: () => {},
    addPendingMemberId: (_, memberId) => void this.expectedMembers.add(memberId),
    isPendingMemberId: (_, memberId) => this.expectedMembers.has(memberId),
  };
  /** The producers whose last transaction has ended everywhere, in order, with the broker that was told. */
  readonly endedProducers: [nodeId: number, producerId: number][] = [];
  readonly ending = new EndingTransactions((...ended) => void this.endedProducers.push(ended));
  readonly disks = new DiskReports();
  readonly offsetLeases = new OffsetLeases();
  readonly shareMembers = new ShareMembers({ monotonicMs: () => this.nowMs });
  newVoters: pb.VotersRecord = { voters: [], replacing: [] };

  get environment(): Environment {
    return {
      config: this.config,
      metadataVersions: this.metadataVersions,
      lastResortLeaders: this.lastResort,
      disks: this.disks,
      mayBeRestored: false,
    };
  }

  context(entry: PendingEntry, nodeId: number, asked: Asked = {}): Context {
    const { index, members } = this;
    const quorum = {
      nodeId: 1,
      term: 1,
      commitIndex: index,
      firstIndex: 1,
      lagging: new Set<number>(),
      members: () => members,
      metadataVersions: () => this.controllers,
      changedVoters: () => this.newVoters,
    };
    const isConnected = (other: number): boolean => this.connected.has(other);
    const { allowEmptyGroup = false, member, requester } = asked;
    const { mayWait, memberWatch, shareMembers, environment, ending: endingTransactions } = this;
    const of = { allowEmptyGroup, member, requester };
    return {
      ...environment,
      ...of,
      entry,
      nodeId,
      quorum,
      voterCount: 1,
      mayWait,
      memberWatch,
      shareMembers,
      endingTransactions,
      offsetLeases: this.offsetLeases,
      unusedGroups: this.unusedGroups,
      backup: null,
      isConnected,
    };
  }

  partitions(name: string): readonly pb.PartitionRecord[] {
    return this.state.topics.byName(name)?.partitions ?? [];
  }

  topicId(name: string): Uint8Array {
    const topic = this.state.topics.byName(name);
    if (!topic) throw new Error(`no topic ${name}`);
    return topic.idBytes;
  }

  hasTopic(id: Uint8Array): boolean {
    return this.state.topics.get(uuidFromBytes(id)) !== undefined;
  }
}

export function registration(nodeId: number, incarnation: number, rack = ""): pb.RegisterCommand {
  return {
    nodeId,
    incarnation: idOf(incarnation),
    directoryId: idOf(1000 + nodeId),
    endpoints: [{ listener: "GRPC", host: "localhost", port: 9000 + nodeId }],
    rack,
    version: "0",
    metadataVersionMin: 1,
    metadataVersionMax: metadataVersions.max,
    cleanShutdownEpoch: 0,
    damaged: [],
    formerIncarnations: [],
  };
}

export function newTopic(topic: Partial<pb.NewTopic>): pb.NewTopic {
  return { name: "t", partitions: 1, replicationFactor: -1, assignments: [], configs: [], ...topic };
}
