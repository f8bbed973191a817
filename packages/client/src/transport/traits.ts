// Everything in which the two protocols differ for the code above the transports. That code asks for a trait, never for a protocol.
import type { ErrorName } from "@ottla/protocol";
import type { Protocol } from "./transport.ts";

/**
 * The times limit silence, and a distant broker gets its round trips on top. Most of Kafka's are longer, because it answers a connection's
 * requests in order and does not confirm bytes while they arrive.
 */
function columnOf(protocol: Protocol) {
  const by = <T>(row: Readonly<Record<Protocol, T>>): T => row[protocol];
  const grpcOnly = protocol === "grpc";
  const kafkaOnly = protocol === "kafka";
  return {
    /** Share groups, delayed jobs, backups, drains, lag history and traffic counters are calls that this client has only over gRPC. */
    hasExtensions: grpcOnly,
    /** Otherwise the cluster may be any Kafka, and advice must not name Ottla's commands. */
    isAlwaysOttla: grpcOnly,
    /** SASL has mechanisms and extensions. gRPC sends "user:password" or a token in a header. */
    usesSasl: kafkaOnly,
    /** For an address without one. */
    defaultPort: by({ grpc: 9093, kafka: 9092 }),

    /** For each step of connecting, such as the TLS handshake or a SASL round trip. */
    connectMs: by({ grpc: 3_000, kafka: 10_000 }),
    /** If a step takes longer, a call that any broker can answer goes to another one. The connection is still completed. */
    connectAttemptMs: by({ grpc: 1_000, kafka: 3_000 }),
    /** A broker that takes longer for a step of connecting is suspected to be down. */
    dialSuspectMs: by({ grpc: 500, kafka: 3_000 }),
    /** The least time for one attempt of a call. */
    minAttemptMs: by({ grpc: 0, kafka: 3_000 }),
    /** Added to the silence that a request tolerates before its broker is suspected to be down. */
    extraSilenceMs: by({ grpc: 0, kafka: 2_000 }),
    /** Without pings, only a request's timeout shows that a connection has died in silence. */
    hasPings: grpcOnly,
    /** Kafka's brokers advertise configured addresses, which often only their own network can reach. */
    hasAdvertisedListeners: kafkaOnly,

    /** Kafka keeps the state of groups and transactions in topics. Lists and patterns leave them out. */
    internalTopics: by<ReadonlySet<string>>({
      grpc: new Set(),
      kafka: new Set(["__consumer_offsets", "__transaction_state", "__share_group_state"]),
    }),
    /** Whether the cluster is known to leave default dead-letter topics out when it evaluates a subscription's pattern. */
    patternsSkipDeadLetters: grpcOnly,
    /** Whether metadata says that it includes all that the controllers had committed. Otherwise a missing topic may just be new. */
    tellsIfMetadataIsCurrent: grpcOnly,
    /** Without a topic's size limit and cleanup policy, a producer learns them from rejected batches. */
    metadataHasTopicSettings: grpcOnly,
    /** Otherwise the replicas that are being added and removed need a request of their own. */
    metadataHasMoves: grpcOnly,
    /** Kafka responds to an administrator's change before its brokers have replayed it. */
    showsChangesImmediately: grpcOnly,
    /** Managed services reject or replace settings of a new topic, so it may have others than its creator asked for. */
    mayRestrictTopicSettings: kafkaOnly,
    /** Older Kafkas have none, so only a topic's offsets show that it was created again. */
    mayLackTopicIds: kafkaOnly,
    /** Kafka 3 has `message.timestamp.difference.max.ms`, which counts where the newer setting for a direction is unlimited. */
    hasTimestampDifferenceLimit: kafkaOnly,

    /** Up to Produce v12, the newest that is sent. A batch in flight may then reach a new topic of the same name. */
    producesByTopicName: kafkaOnly,
    /** `grpc.max.message.bytes` can reject a batch that its topic allows. */
    hasMessageSizeLimit: grpcOnly,
    /** After a restart Kafka recognizes only a producer's last batch as a duplicate. */
    forgetsBatchesAtRestart: kafkaOnly,
    /** How much longer than the broker's own timeout a produce request may wait while no bytes move. */
    produceSlackMs: by({ grpc: 1_000, kafka: 5_000 }),
    /** For one attempt to get a producer id. It is short, because an id that is assigned and never used does no harm. */
    producerIdAttemptMs: by({ grpc: 2_000, kafka: 5_000 }),
    /** The errors for a part of a transaction that a new epoch resolves (KIP-360, KIP-890). */
    abortableErrors: by<readonly ErrorName[]>({
      grpc: ["INVALID_PRODUCER_ID_MAPPING"],
      kafka: [
        "INVALID_PRODUCER_ID_MAPPING",
        "INVALID_TXN_STATE",
        "OUT_OF_ORDER_SEQUENCE_NUMBER",
        "TRANSACTION_ABORTABLE",
        "UNKNOWN_PRODUCER_ID",
      ],
    }),
    /** The offsets of a committed transaction are then still pending for a moment. */
    confirmsCommitBeforeMarkers: kafkaOnly,

    /** How much longer than `maxWaitMs` a fetch may wait while no bytes move. Kafka reads from remote storage within the request. */
    fetchSlackMs: by({ grpc: 3_000, kafka: 30_000 }),
    /** Partitions that must be read from their leader then need a request without a rack. */
    hasOneRackPerFetch: kafkaOnly,
    /** A connection's requests are answered in order, so each waiting fetch needs a connection of its own. */
    longPollOccupiesConnection: kafkaOnly,
    /** The errors of a broker that cannot read a partition. Kafka has no code for a failed read from remote storage. */
    storageErrors: by<readonly ErrorName[]>({ grpc: ["KAFKA_STORAGE_ERROR"], kafka: ["KAFKA_STORAGE_ERROR", "UNKNOWN_SERVER_ERROR"] }),
    /** How long they are retried. One that outlasts a failover comes from damaged files; Kafka can take minutes for that. */
    storageRetryMs: by({ grpc: 10_000, kafka: 300_000 }),

    /** JoinGroup and SyncGroup, with which a member assigns the partitions. Over gRPC the cluster always does. */
    hasClassicGroups: kafkaOnly,
    /** Otherwise a killed member keeps its partitions until its session expires. */
    removesDisconnectedMembers: grpcOnly,
    /** Whether a heartbeat can wait at the broker for a new assignment. */
    holdsHeartbeats: grpcOnly,
    /** For a heartbeat's response, on top of that wait. */
    heartbeatSlackMs: by({ grpc: 3_000, kafka: 10_000 }),
    /** Kafka waits for a member to report each assignment back (KIP-848). */
    needsAssignmentAcknowledged: kafkaOnly,
    /** Kafka's TxnOffsetCommit reports a stale member epoch with the error of the classic protocol. */
    staleEpochErrors: by<readonly ErrorName[]>({ grpc: ["STALE_MEMBER_EPOCH"], kafka: ["STALE_MEMBER_EPOCH", "ILLEGAL_GENERATION"] }),
    /** Kafka's response to a heartbeat does not say which topic the user may not describe. */
    namesDeniedTopics: grpcOnly,
    /** Since KIP-211, no commit to Kafka can exempt an empty group's offsets from `offsets.retention.minutes`. */
    canKeepOffsets: grpcOnly,
  };
}

export type Traits = Readonly<ReturnType<typeof columnOf>>;

const TRAITS: Readonly<Record<Protocol, Traits>> = { grpc: columnOf("grpc"), kafka: columnOf("kafka") };

/** The time to connect that is enough for every protocol. */
export const LONGEST_CONNECT_MS = Math.max(TRAITS.grpc.connectMs, TRAITS.kafka.connectMs);

/** @param protocol null until it is detected. gRPC's times apply then, so that a dead address is soon reported */
export function traitsOf(protocol: Protocol | null): Traits {
  return TRAITS[protocol ?? "grpc"];
}
