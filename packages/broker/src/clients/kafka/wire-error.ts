import { errors, type ErrorName, type ProtocolError } from "@ottla/protocol";

/** Error codes from here on exist only in Ottla, not in Kafka. */
const FIRST_OTTLA_CODE = 10_000;

/**
 * An error code that clients know only from some version of an API on, and the code for older versions. A client treats a code that it does
 * not know as a permanent error.
 */
interface VersionedError {
  /** The first version that knows the code, by API. An API that is not listed has always known it. */
  readonly since: Readonly<Record<string, number>>;
  /** If true, only the APIs in `since` know the code; all others get `before` in every version. */
  readonly only?: boolean;
  /** The code for older versions. */
  readonly before: ErrorName;
  /** Overrides `before` for single APIs. */
  readonly beforeIn?: Readonly<Record<string, ErrorName>>;
}

const versionedErrors: { readonly [Name in ErrorName]?: VersionedError } = {
  KAFKA_STORAGE_ERROR: { since: { Produce: 4, Fetch: 6 }, before: "NOT_LEADER_OR_FOLLOWER" },
  LISTENER_NOT_FOUND: { since: { Metadata: 6 }, before: "LEADER_NOT_AVAILABLE" },
  FENCED_LEADER_EPOCH: { since: { Fetch: 9, ListOffsets: 4, OffsetForLeaderEpoch: 2 }, before: "NOT_LEADER_OR_FOLLOWER" },
  UNKNOWN_LEADER_EPOCH: { since: { Fetch: 9, ListOffsets: 4, OffsetForLeaderEpoch: 2 }, before: "NOT_LEADER_OR_FOLLOWER" },
  // Java's consumers throw when a fetch is answered with LEADER_NOT_AVAILABLE.
  OFFSET_NOT_AVAILABLE: {
    since: { Fetch: 11, ListOffsets: 5 },
    before: "LEADER_NOT_AVAILABLE",
    beforeIn: { Fetch: "NOT_LEADER_OR_FOLLOWER" },
  },
  UNKNOWN_TOPIC_ID: {
    since: {
      Produce: 13,
      Fetch: 13,
      Metadata: 10,
      DeleteTopics: 6,
      OffsetCommit: 10,
      OffsetFetch: 10,
      TxnOffsetCommit: 6,
      ShareFetch: 1,
      ShareAcknowledge: 1,
    },
    only: true,
    before: "UNKNOWN_TOPIC_OR_PARTITION",
  },
  INCONSISTENT_TOPIC_ID: {
    since: { Produce: 13, Fetch: 13, Metadata: 10, DeleteTopics: 6 },
    only: true,
    before: "UNKNOWN_TOPIC_OR_PARTITION",
  },
  TOPIC_DELETION_DISABLED: { since: { DeleteTopics: 3 }, before: "INVALID_REQUEST" },
  THROTTLING_QUOTA_EXCEEDED: { since: { CreateTopics: 6, DeleteTopics: 5, CreatePartitions: 3 }, before: "REQUEST_TIMED_OUT" },
  TRANSACTION_ABORTABLE: { since: { Produce: 11, AddPartitionsToTxn: 5, TxnOffsetCommit: 4 }, before: "INVALID_TXN_STATE" },
  // Kafka uses this code too while another change of the voters is in progress.
  VOTER_CHANGE_PENDING: { since: {}, only: true, before: "REQUEST_TIMED_OUT" },
  STALE_MEMBER_EPOCH: { since: { OffsetCommit: 9, OffsetFetch: 9, TxnOffsetCommit: 6 }, before: "ILLEGAL_GENERATION" },
  // After PRODUCER_FENCED in a response to TxnOffsetCommit librdkafka lets the fenced producer abort the transaction and continue.
  PRODUCER_FENCED: {
    since: { InitProducerId: 4, AddPartitionsToTxn: 2, AddOffsetsToTxn: 2, EndTxn: 2, TxnOffsetCommit: Infinity },
    before: "INVALID_PRODUCER_EPOCH",
  },
};

/** The code to send for an error: one that clients of this version of the API know.
 * @param api Kafka's name of the API */
export function wireCode(api: string, version: number, error: ErrorName): number {
  const versioned = versionedErrors[error];
  const since = versioned?.since[api] ?? (versioned?.only === true ? Infinity : 0);
  const errorForVersion = versioned !== undefined && version < since ? (versioned.beforeIn?.[api] ?? versioned.before) : error;
  const { code } = errors[errorForVersion];
  return code < FIRST_OTTLA_CODE ? code : errors.UNKNOWN_SERVER_ERROR.code;
}

/** As {@link wireCode}, for an error object. */
export function wireError(api: { readonly name: string }, version: number, { error }: ProtocolError): number {
  return wireCode(api.name, version, error);
}
