import { type Attributes, createSessionPair, type Session } from "@ottla/host";
import { pb, ProtocolError, services, type Uuid, uuidToBytes } from "@ottla/protocol";

/** Plays the controllers for a broker under test: there is one, it leads, and commits everything at once. */
export class StandInController {
  readonly requests: pb.SessionRequest[] = [];
  readonly confirmedDeletions: Uint8Array[] = [];
  readonly sessions: Session[] = [];
  /** Commands of these kinds are not answered. */
  readonly ignored = new Set<string>();
  /** Topics of these names are refused. */
  readonly refusedTopics = new Set<string>();
  /** The committed offsets of groups. */
  readonly groups = new Map<string, pb.FetchedOffset[]>();
  readonly groupsWithMembers = new Set<string>();
  /** When the last member of a group left. */
  readonly groupsEmptySince = new Map<string, number>();
  /** Groups with members. */
  readonly described: pb.DescribedGroup[] = [];
  /** What a share group has done in a partition; by default it has not begun. */
  shareProgress: Partial<pb.ReadShareProgressReply> = {};
  readonly #shareProgress = new Map<string, Pick<pb.ReadShareProgressReply, "progress" | "blocks">>();
  readonly transactions: pb.TransactionDescription[] = [];
  /** Whether brokers stay fenced. */
  keepFenced = false;
  /** Whether no request is answered. */
  deaf = false;
  #index = 1;
  #records: pb.MetadataRecord[] = [
    {
      record: {
        case: "cluster",
        value: {
          clusterId: "cluster-of-the-test",
          voters: [{ nodeId: 1, directoryId: new Uint8Array(16), host: "localhost", port: 9095 }],
        },
      },
    },
  ];
  #broker: pb.BrokerRecord | null = null;
  #nextTopic = 1;
  #nextProducerId = 1000;
  #answered = new Map<number, pb.CommandReply>();
  readonly #metadata = new Set<Session>();

  readonly dial = async (service: string, attributes: Attributes): Promise<Session> => {
    const [dialling, accepting] = createSessionPair(
      service,
      attributes,
      { "ottla-protocol": "1", "ottla-node-id": "1" },
      { dialling: "broker", accepting: "controller" },
    );
    if (service === services.session) void this.#serve(accepting);
    else void this.#follow(accepting);
    return dialling;
  };

  get commands(): pb.Command[] {
    return this.requests.flatMap(({ commands }) => commands);
  }

  get registrations(): pb.RegisterCommand[] {
    return this.commands.flatMap(({ command }) => (command.case === "register" ? [command.value] : []));
  }

  get brokerEpoch(): number {
    return this.#broker?.brokerEpoch ?? -1;
  }

  /** Commits records and sends them to the broker. */
  commit(...records: pb.MetadataRecord["record"][]): number {
    const index = ++this.#index;
    const wrapped = records.map((record) => ({ record }));
    this.#records.push(...wrapped);
    for (const session of this.#metadata) void session.send([this.#delta(wrapped, false)]).catch(() => {});
    return index;
  }

  createTopic(name: string, partitions: number, configs: Readonly<Record<string, string>> = {}): Uuid {
    const topicId = (this.#nextTopic++).toString(16).padStart(32, "0") as Uuid;
    const idBytes = uuidToBytes(topicId);
    this.commit(
      { case: "topic", value: { topicId: idBytes, name } },
      ...Array.from({ length: partitions }, (_, partition): pb.MetadataRecord["record"] => ({
        case: "partition",
        value: this.partition(topicId, partition),
      })),
      ...Object.entries(configs).map(([key, value]): pb.MetadataRecord["record"] => ({
        case: "config",
        value: { resourceType: 2, resource: topicId, name: key, value },
      })),
    );
    return topicId;
  }

  partition(topicId: Uuid, partition: number, changes: Partial<pb.PartitionRecord> = {}): pb.PartitionRecord {
    return {
      topicId: uuidToBytes(topicId),
      partition,
      replicas: [1],
      isr: [1],
      elr: [],
      leader: 1,
      leaderEpoch: this.#broker?.brokerEpoch ?? 0,
      partitionEpoch: 0,
      leaderBrokerEpoch: this.brokerEpoch,
      adding: [],
      removing: [],
      lastEligible: [],
      addingRate: 0,
      reports: [],
      completeSinceEpoch: undefined,
      guardedSinceEpoch: undefined,
      isUnconfirmed: false,
      guarded: [],
      vacated: [],
      placedBy: 0,
      ...changes,
    };
  }

  deleteTopic(topicId: Uuid): void {
    const idBytes = uuidToBytes(topicId);
    const directoryId = this.#broker?.directoryId ?? new Uint8Array(16);
    this.commit(
      { case: "removeTopic", value: { topicId: idBytes } },
      { case: "deletedTopic", value: { topicId: idBytes, homes: [{ nodeId: 1, directoryId }] } },
    );
  }

  setFenced(fenced: boolean): void {
    if (this.#broker === null) throw new Error("No broker is registered");
    this.keepFenced = fenced;
    this.#broker = { ...this.#broker, fenced };
    this.commit({ case: "broker", value: this.#broker });
  }

  /** Ends all sessions, as when the network fails. */
  breakSessions(): void {
    for (const session of [...this.sessions, ...this.#metadata]) session.close();
  }

  async #serve(session: Session): Promise<void> {
    this.sessions.push(session);
    for await (const frame of session.frames) {
      const request = pb.SessionRequest.decode(frame);
      this.requests.push(request);
      if (this.deaf) continue;
      const broker = this.#broker;
      if (broker?.fenced === true && !this.keepFenced && request.appliedIndex >= broker.brokerEpoch) {
        this.#broker = { ...broker, fenced: false };
        this.commit({ case: "broker", value: this.#broker }, ...this.#elections());
      }
      const replies = request.commands.flatMap((command) => this.#reply(command));
      if (replies.length > 0 || request.commands.length === 0)
        await session
          .send([
            pb.SessionReply.encode({
              replies,
              committedIndex: this.#index,
              leader: undefined,
              leaderless: false,
              quorumRoundTripMs: 0,
              wantsProbes: false,
              ready: [],
              endedProducers: [],
            }),
          ])
          .catch(() => {});
    }
  }

  #reply(command: pb.Command): pb.CommandReply[] {
    if (this.ignored.has(command.command.case ?? "")) return [];
    const known = this.#answered.get(command.sequence);
    if (known !== undefined && command.command.case !== "register") return [known];
    const reply: pb.CommandReply = { sequence: command.sequence, index: 0, waiting: false, ...this.#outcome(command.command) };
    reply.index = this.#index;
    this.#answered.set(command.sequence, reply);
    return [reply];
  }

  #outcome(command: pb.Command["command"]): Pick<pb.CommandReply, "errorCode" | "errorMessage" | "reply"> {
    try {
      return { errorCode: 0, errorMessage: "", reply: this.#decide(command) };
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      return { errorCode: error.code, errorMessage: error.message, reply: { case: undefined } };
    }
  }

  #decide(command: pb.Command["command"]): pb.CommandReply["reply"] {
    switch (command.case) {
      case "register": {
        this.#answered = new Map();
        const { incarnation: _, cleanShutdownEpoch: _clean, damaged: _damaged, formerIncarnations: _former, ...broker } = command.value;
        this.#broker = {
          ...broker,
          incarnation: command.value.incarnation.slice(),
          directoryId: command.value.directoryId.slice(),
          brokerEpoch: this.#index + 1,
          fenced: true,
          shuttingDown: false,
          draining: false,
          drainingRate: 0,
          demotion: undefined,
          recovery: undefined,
        };
        return { case: "register", value: { brokerEpoch: this.commit({ case: "broker", value: this.#broker }) } };
      }
      case "createTopics":
        return {
          case: "createTopics",
          value: {
            topics: command.value.topics.map(({ name, partitions, configs }) => {
              if (this.refusedTopics.has(name))
                return {
                  name,
                  topicId: new Uint8Array(0),
                  errorCode: 44,
                  errorMessage: "refused by policy",
                  partitions: 0,
                  replicationFactor: 0,
                };
              const settings = Object.fromEntries(configs.map((config) => [config.name, config.value ?? ""]));
              return {
                name,
                topicId: uuidToBytes(this.createTopic(name, Math.max(1, partitions), settings)),
                errorCode: 0,
                errorMessage: "",
                partitions: Math.max(1, partitions),
                replicationFactor: 1,
              };
            }),
          },
        };
      case "allocateProducerIds": {
        const firstId = this.#nextProducerId;
        this.#nextProducerId += command.value.count;
        return { case: "allocateProducerIds", value: { firstId, count: command.value.count } };
      }
      case "initProducer":
        throw new ProtocolError("POLICY_VIOLATION", `"${command.value.transactionalId}" is one transactional id too many`);
      case "joinTransaction":
        throw new ProtocolError("INVALID_PRODUCER_ID_MAPPING", "no producer has begun with this transactional id");
      case "describeTransactions":
        return { case: "describeTransactions", value: { transactions: this.transactions } };
      case "describeGroups":
        return { case: "describeGroups", value: { groups: this.described } };
      case "confirmDeletion":
        this.confirmedDeletions.push(...command.value.topicIds.map((id) => id.slice()));
        this.commit(
          ...command.value.topicIds.map((topicId): pb.MetadataRecord["record"] => ({
            case: "forgetDeletedTopic",
            value: { topicId: topicId.slice() },
          })),
        );
        return { case: "confirmDeletion", value: {} };
      case "listGroups":
        return {
          case: "listGroups",
          value: {
            groups: [...this.groups].map(([group, { length }]) => ({
              group,
              partitions: length,
              lastCommitMs: 0,
              emptySinceMs: this.groupsEmptySince.get(group),
              unused: false,
              type: 0,
              state: 1,
              members: this.groupsWithMembers.has(group) ? 1 : 0,
              protocolType: "",
            })),
          },
        };
      case "fetchOffsets":
        return { case: "fetchOffsets", value: { offsets: this.#committed(command.value) } };
      case "commitTopicOffsets":
        return { case: "commitTopicOffsets", value: { refused: [], lease: 0, isStale: false } };
      case "consumerHeartbeat": {
        const { memberId, memberEpoch } = command.value;
        return { case: "consumerHeartbeat", value: { memberId, memberEpoch, heartbeatIntervalMs: 5000, assignment: undefined } };
      }
      case "heartbeats":
        return { case: "heartbeats", value: { toAsk: [], heartbeatIntervalMs: 5000 } };
      case "heartbeatGroup":
        return { case: "heartbeatGroup", value: {} };
      case "readShareProgress": {
        // Share groups begin at the first record.
        const configs = [{ name: "share.auto.offset.reset", value: "earliest" }];
        const { group, topicId, partition } = command.value;
        const written = this.#shareProgress.get(`${group} ${Buffer.from(topicId).toString("hex")} ${partition}`);
        const { progress, blocks = [] } = written ?? this.shareProgress;
        return { case: "readShareProgress", value: { progress, blocks, configs, reclaiming: undefined, reclaimingMembers: [] } };
      }
      case "listShareTopics":
        return { case: "listShareTopics", value: { topicIds: [] } };
      case "readLeastOffset":
        return { case: "readLeastOffset", value: { offset: undefined } };
      case "readShareBacklogs":
        return { case: "readShareBacklogs", value: { backlogs: [] } };
      case "writeShareProgress": {
        for (const { progress, blocks } of command.value.changes) {
          if (!progress) continue;
          const place = `${progress.group} ${Buffer.from(progress.topicId).toString("hex")} ${progress.partition}`;
          const before = this.#shareProgress.get(place)?.blocks ?? this.shareProgress.blocks ?? [];
          const others = before.filter(({ block }) => blocks.every((changed) => changed.block !== block));
          this.#shareProgress.set(place, { progress, blocks: [...others, ...blocks] });
        }
        const outcomes = command.value.changes.map(() => ({ errorCode: 0, errorMessage: "" }));
        return { case: "writeShareProgress", value: { outcomes } };
      }
      case "drainBroker":
        return { case: "drainBroker", value: { replicasLeft: 3, stuck: [] } };
      case "describeQuorum":
        return {
          case: "describeQuorum",
          value: { leaderId: 1, term: 1, commitIndex: this.#index, firstIndex: 1, members: [], laggingIds: [], nearLimits: [], limits: [] },
        };
      case "shutdown":
        return { case: "shutdown", value: {} };
      default:
        throw new ProtocolError("UNSUPPORTED_VERSION", `The test's controller does not know ${command.case}`);
    }
  }

  #committed({ group, partitions }: pb.FetchOffsetsCall): pb.FetchedOffset[] {
    const all = this.groups.get(group) ?? [];
    if (partitions.length === 0) return all;
    return partitions.map(
      ({ topicId, partition }) =>
        all.find((one) => one.partition === partition) ?? {
          topicId,
          partition,
          offset: -1,
          leaderEpoch: -1,
          metadata: "",
          commitTimeMs: -1,
          pending: false,
          copied: false,
        },
    );
  }

  /** Elects the broker again as the leader of the partitions that it led before it was restarted. */
  #elections(): pb.MetadataRecord["record"][] {
    const latest = new Map<string, pb.PartitionRecord>();
    for (const { record } of this.#records)
      if (record.case === "partition")
        latest.set(`${Buffer.from(record.value.topicId).toString("hex")}-${record.value.partition}`, record.value);
    const gone = new Set(
      this.#records.flatMap(({ record }) => (record.case === "removeTopic" ? [Buffer.from(record.value.topicId).toString("hex")] : [])),
    );
    return [...latest.values()]
      .filter(({ topicId }) => !gone.has(Buffer.from(topicId).toString("hex")))
      .map((value) => ({
        case: "partition",
        value: { ...value, leaderEpoch: value.leaderEpoch + 1, leaderBrokerEpoch: this.brokerEpoch },
      }));
  }

  async #follow(session: Session): Promise<void> {
    let begun = false;
    for await (const _ of session.frames) {
      if (begun) continue;
      begun = true;
      await session.send([this.#delta(this.#records, true)]);
      this.#metadata.add(session);
    }
    this.#metadata.delete(session);
  }

  #delta(records: pb.MetadataRecord[], snapshot: boolean): Uint8Array {
    return pb.MetadataDelta.encode({ snapshot, complete: true, part: 0, index: this.#index, term: 1, controllerId: 1, records });
  }
}
