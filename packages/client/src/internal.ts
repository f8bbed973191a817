// @ottla/client/internal: what Ottla's other packages need beyond the public API. It may change in any version.
export { isDenied } from "./admin/access/is-denied.ts";
export { missingRight } from "./admin/access/missing-right.ts";
export {
  formatQuotaTarget,
  parseOperation,
  parsePrincipal,
  parseQuotaTarget,
  parseResourceName,
  parseResourceType,
} from "./admin/access/words.ts";
export { summarizeCluster, verdictLine } from "./admin/cluster/health-summary.ts";
export { type ClusterView, fetchClusterView } from "./admin/cluster/health-view.ts";
export { needsPreferredElection, troubleOf, withUnreadyLeader } from "./admin/cluster/partition-trouble.ts";
export { describeSegments } from "./admin/cluster/segments.ts";
export { DATABASE_RESET_MARK, findDatabaseAdvice } from "./admin/groups/reset-rules.ts";
export { describeCompaction } from "./admin/topics/compaction.ts";
export { byTopicAndPartition } from "./admin/topics/resolve.ts";
export { checkTombstones, type CompactedPosition, missedTombstonesNotice } from "./consumer/fetch/missed-tombstones.ts";
export { openTransactionNotice, waitForStableEnds } from "./consumer/partitions/stable-ends.ts";
export type { UnreadBatch } from "./consumer/decode/unread-batch.ts";
export { UnreadRecord } from "./consumer/decode/unread-record.ts";
export { isSameTopicId } from "./kafka/topic-ids.ts";
export { rejectUnknownOptions } from "./options.ts";
export { EXTRA_DELIVERIES_FOR_CRASHES } from "./share/options.ts";
export { requireSameVersion } from "./same-version.ts";
export type { Operation } from "./telemetry/operation.ts";
export { Telemetry } from "./telemetry/telemetry.ts";
export { standardSchemaValues, type StoredValues } from "./topic/stored-values.ts";
export { encoded, writesText } from "./topic/codec.ts";
export { RecordConverter } from "./record-converter.ts";
export { parseSchemaRegistry } from "./topic/registry-options.ts";
export { isStandardSchema, schemaValidator } from "./topic/standard-schema.ts";
export { tombstoneError } from "./topic/topic.ts";
export { ClientTls } from "./transport/client-tls.ts";
export { type Traits, traitsOf } from "./transport/traits.ts";

// For @ottla/kafkajs.
export type { Cluster } from "./connection/cluster.ts";
export type { TopicInfo } from "./connection/topics.ts";
export { Commits, type OffsetToStore } from "./consumer/offsets/commits.ts";
export type { RawAssignor } from "./consumer/group/classic/assignor.ts";
export type { DropInMember, StreamMember } from "./consumer/group/seams.ts";
export { Partition } from "./consumer/partitions/partition.ts";
export type { EndedRequest } from "./kafka/request-observer.ts";

// For @ottla/mirror.
export { toWire as aclToWire } from "./admin/access/acls.ts";
export { type PartitionRequest, requestFromLeaders } from "./connection/leader-requests.ts";
export { listOffsets } from "./connection/list-offsets.ts";
export { errorOfResponse } from "./response-error.ts";
export { AbortedRecords } from "./transport/aborted-records.ts";

// For @ottla/sql.
export { ensureTopic } from "./admin/topics/ensure-topic.ts";
export type { ClientContext } from "./client-context.ts";
export type { ConsumerParts } from "./consumer/database.ts";
export { DeliveryTracker } from "./consumer/deliver/delivery-tracker.ts";
export { type Candidate, standForElection } from "./consumer/election.ts";
export type { RawRecord } from "./consumer/partitions/partition.ts";
export { deadLetterHeaders } from "./consumer/run/dead-letters.ts";
export { backoffAfter, type RetrySettings, retrySettings } from "./consumer/run/retry.ts";
export { isUnrecoverable } from "./errors.ts";
export { enumOption, wholeNumberOption } from "./options.ts";
export { completeRecord, copyOfRecord, type SerializedRecord, serializeRecord, withHeaders } from "./producer/outgoing.ts";
export { OpenTransaction } from "./producer/transactions/open-transaction.ts";
export { topicName } from "./topic/topic.ts";
export { needsExtensionsError } from "./transport/unsupported.ts";
export { survivingHistory } from "./admin/topics/history.ts";
export { asOriginal } from "./consumer/decode/record.ts";
export { type SentBackTopic, SentBackTopics } from "./consumer/sent-back-topics.ts";
