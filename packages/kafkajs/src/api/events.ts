import type { Offsets, TopicPartition, Unchecked } from "./client.ts";

export interface InstrumentationEvent<Payload> {
  type: string;
  payload: Payload;
  id: string;
  timestamp: number;
}

export type ValueOf<T> = T[keyof T];
export type RemoveInstrumentationEventListener<_Name> = () => void;

/** The events of a role, such as `{ CONNECT: "admin.connect" }`. */
export type EventNames<Role extends string, Payloads> = {
  [Key in keyof Payloads & string]: `${Role}.${Key extends `REQUEST${string}` ? "network." : ""}${Lowercase<Key>}`;
};

type PayloadNamed<Name, Names, Payloads> = ValueOf<{
  [Key in keyof Names & keyof Payloads]: [Name] extends [Names[Key]] ? Payloads[Key] : never;
}>;
/** A listener for one of several names may read any field. */
type OrUnchecked<Payload> = [Payload] extends [never] ? Unchecked : Payload;

export interface Instrumented<Names, Payloads> {
  readonly events: Names;
  /** @returns the function that removes the listener */
  on<Name extends ValueOf<Names>>(
    name: Name,
    listener: (event: InstrumentationEvent<OrUnchecked<PayloadNamed<Name, Names, Payloads>>>) => void,
  ): () => void;
  on(name: ValueOf<Names>, listener: (event: InstrumentationEvent<Unchecked>) => void): () => void;
}

type Connection = { broker: string; clientId: string };
type Request = Connection & { apiName: string } & Record<
    "apiKey" | "apiVersion" | "correlationId" | "createdAt" | "sentAt" | "pendingDuration",
    number
  >;
type Member = { groupId: string; memberId: string };
type Timed = { duration: number };

export interface CommonPayloads {
  CONNECT: null;
  DISCONNECT: null;
  REQUEST: Request & Timed & { size: number };
  REQUEST_TIMEOUT: Request;
  /** Never emitted, as with kafkajs without `maxInFlightRequests`. */
  REQUEST_QUEUE_SIZE: Connection & { queueSize: number };
}

export interface ConsumerPayloads extends CommonPayloads {
  GROUP_JOIN: Member & Timed & { leaderId: string; isLeader: boolean; groupProtocol: string; memberAssignment: IMemberAssignment };
  REBALANCING: Member;
  RECEIVED_UNSUBSCRIBED_TOPICS: Member & { generationId: number } & Record<
      "assignedTopics" | "topicsSubscribed" | "topicsNotSubscribed",
      string[]
    >;
  HEARTBEAT: Member & { groupGenerationId: number };
  COMMIT_OFFSETS: Member & Offsets & { groupGenerationId: number };
  FETCH_START: { nodeId: number };
  FETCH: Timed & { nodeId: number; numberOfBatches: number };
  START_BATCH_PROCESS: IBatchProcessEvent;
  END_BATCH_PROCESS: IBatchProcessEvent & Timed;
  STOP: null;
  CRASH: { groupId: string; error: Error; restart: boolean };
}

export type IMemberAssignment = Record<string, number[]>;
export type IBatchProcessEvent = TopicPartition & { batchSize: number } & Record<
    "firstOffset" | "lastOffset" | "highWatermark" | "offsetLag" | "offsetLagLow",
    string
  >;

export type ProducerEvents = EventNames<"producer", CommonPayloads>;
export type ConsumerEvents = EventNames<"consumer", ConsumerPayloads>;
export type AdminEvents = EventNames<"admin", CommonPayloads>;

type EventOf<Key extends keyof ConsumerPayloads> = InstrumentationEvent<ConsumerPayloads[Key]>;
export type ConnectEvent = EventOf<"CONNECT">;
export type DisconnectEvent = EventOf<"DISCONNECT">;
export type RequestEvent = EventOf<"REQUEST">;
export type RequestTimeoutEvent = EventOf<"REQUEST_TIMEOUT">;
export type RequestQueueSizeEvent = EventOf<"REQUEST_QUEUE_SIZE">;
export type ConsumerHeartbeatEvent = EventOf<"HEARTBEAT">;
export type ConsumerCommitOffsetsEvent = EventOf<"COMMIT_OFFSETS">;
export type ConsumerGroupJoinEvent = EventOf<"GROUP_JOIN">;
export type ConsumerFetchStartEvent = EventOf<"FETCH_START">;
export type ConsumerFetchEvent = EventOf<"FETCH">;
export type ConsumerStartBatchProcessEvent = EventOf<"START_BATCH_PROCESS">;
export type ConsumerEndBatchProcessEvent = EventOf<"END_BATCH_PROCESS">;
export type ConsumerCrashEvent = EventOf<"CRASH">;
export type ConsumerRebalancingEvent = EventOf<"REBALANCING">;
export type ConsumerReceivedUnsubcribedTopicsEvent = EventOf<"RECEIVED_UNSUBSCRIBED_TOPICS">;
