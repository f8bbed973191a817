import type { kafka, pb, QuotaKind } from "@ottla/protocol";
import type { ClientWarnings } from "../../client-warnings.ts";
import type { Quota, RequestContext } from "../../operations/context.ts";
import type { FetchAnswer, FetchRequest } from "../../operations/records/fetch.ts";
import type { ProduceRequest, ProduceResults } from "../../operations/records/produce.ts";
import type { HandlerComponents } from "../client-protocol.ts";
import type { KafkaRequest } from "../kafka/api.ts";
import { deleteRecordsAtEntry, listOffsetsAtEntry } from "./calls-at-entry.ts";
import type { EntryBrokers } from "./entry-broker.ts";
import { failedFetch, fetchAtEntry } from "./fetch-at-entry.ts";
import { Forwarder } from "./forwarder.ts";
import { leaderOf, type PartitionId, type RelayComponents } from "./leader-requests.ts";
import { PRODUCE_VERSION } from "./recognize.ts";
import { produceComparingSequences } from "./reused-sequence.ts";
import type { StandstillWatch } from "./standstill.ts";

export interface KafkajsComponents extends HandlerComponents, RelayComponents {
  readonly clientWarnings: ClientWarnings;
  readonly entryBrokers: EntryBrokers;
  readonly standstill: StandstillWatch;
}

/** Serves one connection of kafkajs. Each method wraps what the broker does for all other clients. */
export class KafkajsConnection {
  readonly #broker: KafkajsComponents;
  #forwarder: Forwarder | null = null;
  /** Whether a Produce request has had the version of kafkajs itself, and not that of a client for Kafka 2.0. */
  #hasProduced = false;
  /** Whether the client has asked for a partition that another broker leads, and so seems to take this broker for its entry broker. */
  #usesEntryBroker = false;
  /** The brokers that had failed or were stopping at the previous fetch; null before the first. */
  #lostBrokers: ReadonlySet<number> | null = null;

  constructor(broker: KafkajsComponents) {
    this.#broker = broker;
  }

  get hasFetched(): boolean {
    return this.#lostBrokers !== null;
  }

  /**
   * Names the entry broker as the leader of all partitions. kafkajs's admin must see the real leaders. It is recognized because it never
   * allows topics to be created, while producers and consumers do by default.
   */
  metadata({ body, context }: KafkaRequest<kafka.MetadataRequest>, response: kafka.MetadataResponse): kafka.MetadataResponse {
    const { clientWarnings, entryBrokers } = this.#broker;
    const entry = this.entryBroker(context)?.nodeId;
    if (entry === undefined) return response;
    if (!body.allowAutoTopicCreation) {
      const text =
        "A producer of kafkajs has the option allowAutoTopicCreation: false. With it, kafkajs can silently drop records when a broker fails or a leader moves. Remove the option; to forbid new topics, set auto.create.topics.enable=false on the brokers";
      if (this.#hasProduced) clientWarnings.warn("unprotected kafkajs", { peer: context.peer, clientId: context.clientId }, text);
      return response;
    }
    const lost = entryBrokers.lost();
    return {
      ...response,
      // A consumer would keep connecting to a stopped coordinator, and would pause once more when that broker disappears from the list.
      brokers: response.brokers.filter(({ nodeId }) => !lost.has(nodeId)),
      topics: response.topics.map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((partition) => ({ ...partition, errorCode: 0, leaderId: entry })),
      })),
    };
  }

  /** The entry broker is the client's coordinator too, so that the client depends on only one broker. */
  entryBroker(context: RequestContext): pb.BrokerEndpoint | undefined {
    const { entryBrokers } = this.#broker;
    return entryBrokers.isEnabled ? entryBrokers.of(context) : undefined;
  }

  produce({ version, context: clientContext }: KafkaRequest<unknown>, request: ProduceRequest): ProduceResults {
    const broker = this.#broker;
    this.#hasProduced ||= version === PRODUCE_VERSION;
    const context = this.#withQuotaOfLeaders(clientContext, "producer_byte_rate", request.partitions);
    const append = (here: ProduceRequest): ProduceResults => produceComparingSequences(broker, context, here);
    if (!broker.entryBrokers.isEnabled) return append(request);
    this.#forwarder ??= new Forwarder(broker, broker.standstill);
    return this.#forwarder.produce(context, request, append);
  }

  fetch(clientContext: RequestContext, request: FetchRequest): FetchAnswer | Promise<FetchAnswer> {
    const { entryBrokers, operations } = this.#broker;
    const context = this.#withQuotaOfLeaders(clientContext, "consumer_byte_rate", request.partitions);
    if (!entryBrokers.isEnabled) return operations.call("fetch", context, request);
    if (!this.#leadsAll(request.partitions)) return fetchAtEntry(this.#broker, context, request, () => this.#mayHaveLostCoordinator());
    // This client may know the real leaders, so nothing suggests that it has come here because another broker has failed.
    this.#lostBrokers ??= entryBrokers.lost();
    return this.#mayHaveLostCoordinator() ? failedFetch(request) : operations.call("fetch", context, request);
  }

  async listOffsets({ context, pending }: KafkaRequest<unknown>, call: pb.ListOffsetsCall): Promise<pb.ListOffsetsAnswer> {
    const here = await this.#broker.operations.call("listOffsets", context, call);
    if (!this.#broker.entryBrokers.isEnabled) return here;
    // Two brokers that ask each other could otherwise use up all their request slots, and deadlock.
    pending.releaseSlot();
    return listOffsetsAtEntry(this.#broker, context, call, here);
  }

  /** kafkajs's admin knows the real leaders, but Sarama's does not when it is set to Kafka 2.0. */
  async deleteRecords(context: RequestContext, call: pb.DeleteRecordsCall): Promise<pb.DeleteRecordsAnswer> {
    const here = await this.#broker.operations.call("deleteRecords", context, call);
    return this.#broker.entryBrokers.isEnabled ? deleteRecordsAtEntry(this.#broker, context, call, here) : here;
  }

  /**
   * True once after each broker that fails or stops. A kafkajs consumer looks for a new coordinator only after a fetch has failed, and would
   * otherwise keep dialling the old one until it crashes. Any broker may be its coordinator, because its entry broker may have changed since.
   */
  #mayHaveLostCoordinator(): boolean {
    const before = this.#lostBrokers ?? new Set();
    this.#lostBrokers = this.#broker.entryBrokers.lost();
    return !this.#lostBrokers.isSubsetOf(before);
  }

  #leadsAll(partitions: readonly PartitionId[]): boolean {
    const { components } = this.#broker;
    return partitions.every((each) => leaderOf(components, each) === components.nodeId);
  }

  /** A quota counts on each broker. A client that uses one broker in place of all leaders of its topics gets the quotas of all of them. */
  #withQuotaOfLeaders(context: RequestContext, kind: QuotaKind, partitions: readonly PartitionId[]): RequestContext {
    const { components, entryBrokers } = this.#broker;
    const { quota } = context;
    if (!quota.hasLimit(kind) || !entryBrokers.isEnabled) return context;
    this.#usesEntryBroker ||= !this.#leadsAll(partitions);
    if (!this.#usesEntryBroker) return context;
    const topics = Array.from(new Set(partitions.map(({ topicId }) => topicId)), (topicId) => components.image.topic(topicId));
    const leaders = new Set(topics.flatMap((topic) => topic?.partitions.map(({ leader }) => leader) ?? []));
    leaders.delete(-1);
    return { ...context, quota: multiplied(quota, Math.max(1, leaders.size)) };
  }
}

function multiplied(quota: Quota, factor: number): Quota {
  return {
    answerBytes: quota.answerBytes,
    hasLimit: (kind) => quota.hasLimit(kind),
    charge: (kind, amount) => quota.charge(kind, amount / factor),
    useIfAllowed: (kind, amount) => quota.useIfAllowed(kind, amount / factor),
    get pauseMs() {
      return quota.pauseMs;
    },
  };
}
