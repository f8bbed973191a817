// What brokers, controllers and clients share: record batches, the Kafka and gRPC protocols, error codes and the names of access control.

export { deletesMore, type DeletionEstimate, describeDeletion } from "./deletion-estimate.ts";
export { acceptedForms, inUnit, plainSettingValue, type Unit, unitOfSetting } from "./units.ts";
export { type BatchOptions, BatchWriter, type WriterMemory } from "./batch/batch-writer.ts";
export { batchCrcMatches } from "./batch/checksum.ts";
export { compactedBatch, emptyBatch, isFoundBy, type SurvivingRecords, type TimeLookup } from "./batch/compacted.ts";
export { decompress, decompressSync, compress, MAX_DECOMPRESSED_BYTES } from "./batch/compression.ts";
export { encodeEndMarker, type EndMarker, isRecoveredMarker, readEndMarker, RECOVERED_MARKER_NUMBER } from "./batch/control.ts";
export { endingInMarker, isGapMarker } from "./batch/gap-marker.ts";
export { crc32c, isCrcErrorOfOneBit } from "./batch/crc32c.ts";
export { decodeBatch, decodeBatchSync, openBatch, type DecodeLimits } from "./batch/decode.ts";
export { compressBatch, encodeBatch, encodeBatchSync, type CompressedBatchOptions } from "./batch/encode.ts";
export {
  advanceSequence,
  batches,
  type BatchHeader,
  correctMaxTimestamp,
  countRecords,
  recordCountOf,
  LATE_RETRY_EPOCH,
  readBatchHeader,
  tryReadBatchHeader,
  setBaseOffset,
  setLeaderEpoch,
  stampAppendTime,
  withoutTransaction,
} from "./batch/header.ts";
export { detachBatch, type ImportedBatch, validateImport } from "./batch/imported.ts";
export { BATCH_HEADER_BYTES } from "./batch/layout.ts";
export { murmur2, partitionOfKey } from "./batch/murmur2.ts";
export { recompress, type Compression } from "./batch/recompress.ts";
export { encodeField } from "./batch/record-fields.ts";
export { MAX_DECODED_HEADERS, RecordCursor } from "./batch/record-cursor.ts";
export { RecordScanner } from "./batch/record-scanner.ts";
export { RecordCheck, type RecordTimes } from "./batch/record-times.ts";
export { DATABASE_MARK, databaseOffsetsAdvice } from "./database-offsets.ts";
export { ONLY_FOR, withoutOnlyForMark } from "./batch/only-for.ts";
export { DELIVER_AT, type DecodedRecord, type Header, type RecordToEncode, type RecordView } from "./batch/record.ts";
export { findRecordIndexes, keylessRecords, MAX_INVALID_RECORDS } from "./batch/records-where.ts";
export { type AcceptsSchema, type RecordWithoutSchema, SchemaIdScan } from "./batch/schema-id-scan.ts";
export { DecodeLimitError, provesCorruption } from "./batch/unreadable.ts";
export { producedBatchError, validateBatch } from "./batch/validate.ts";

export * as kafka from "./kafka/index.ts";
export * as pb from "./grpc/generated/index.ts";
export { encodeServingStatus, HealthCheckRequest, type ServingStatus } from "./grpc/health.ts";
export { answerToJson, callFromJson, type CallName, callNames } from "./grpc/json.ts";
export { answerReflection } from "./grpc/reflection.ts";
export { services } from "./services.ts";
export { errors, type ErrorName, type ErrorRow } from "./error-table.ts";
export { errorName, ProtocolError, type ProtocolErrorOptions, errorFields, type ErrorDetails, type ErrorFields } from "./errors.ts";

export { formatAddress, isLoopback } from "./address.ts";
export { onlyName, withoutCredentials } from "./credentials-in-text.ts";
export { didYouMean, editDistance, nearestName } from "./nearest.ts";

export {
  accessOperations,
  ALL_OPERATIONS,
  ANONYMOUS,
  CLUSTER_RESOURCE,
  WILDCARD_PRINCIPAL,
  operationsOn,
  patternTypes,
  resourceTypes,
  WILDCARD,
  type AccessOperation,
  type ResourceType,
  addressQuotaKinds,
  clientQuotaKinds,
  type QuotaKind,
} from "./access/names.ts";
export { checkAcl } from "./access/check-acl.ts";
export { aclAsCommandArguments, formatOperation, formatPrincipal, resourceTypeWord, formatResource } from "./access/words.ts";
export {
  binaryText,
  type BinaryType,
  binaryTypes,
  escapeControlCharacters,
  guessBinaryType,
  ottlaCommand,
  ownerOfStreamTopic,
  shellQuote,
  OWN_TOPIC_PREFIX,
  type StreamState,
  streamRewindAdvice,
  streamStateOf,
  streamTopic,
  withStreamState,
} from "./browser.ts";
export { checkUserName, reservedUserNames, userNameProblem } from "./user-name.ts";
export { credentialChanges, SCRAM_ITERATIONS, SCRAM_SALT_BYTES, scramKeys, type ScramMechanism, scramMechanisms } from "./scram.ts";

export { resolveMinFreeBytes } from "./free-space.ts";
export { limits } from "./limits.ts";
export { assignTasks, type MemberTasks, type TaskAssignee } from "./task-assignor.ts";

export { UUID_BYTES, uuidFromBytes, uuidFromText, uuidToBytes, uuidToText, type Uuid } from "./ids.ts";
export { isMirrorSetting, mirrorSettings, mirrorSource, topicIdOfMirrorSource } from "./mirror.ts";
export { NO_OFFSET } from "./no-offset.ts";
export { formatRange } from "./offset-range.ts";
export { version } from "./version.ts";
export { view } from "./bytes.ts";
export { assert, invariantBroken } from "./assert.ts";
export {
  decodeShareBlock,
  encodeShareBlock,
  MAX_SHARE_DELIVERIES,
  OFFSETS_PER_SHARE_BLOCK,
  shareBlockForMirror,
  type ShareRun,
} from "./share-blocks.ts";
export { describeResetJobs } from "./reset-jobs.ts";
export { needsLevel16Forms } from "./level-16.ts";
export { gatherGroupFacts, type GroupSnapshot, isRebalancing, jobCounts, memberName, partitionName } from "./group-verdict/facts.ts";
export { judgeGroup, limitToVisibleTopics } from "./group-verdict/judge-group.ts";
export type { GroupVerdict } from "./group-verdict/verdict.ts";
export {
  DELAYED_JOBS_UNTIL,
  describeHold,
  distinctHolds,
  holdLine,
  holdNeedsAttention,
  type ShareHold,
  shareHoldReasons,
} from "./share-holds.ts";
export { isCacheBuster } from "./cache-buster.ts";
export { describeOverdue } from "./overdue-schedule.ts";
export { describeUnreplicated } from "./unreplicated.ts";
export {
  DEAD_LETTER_TOPIC_CONFIGS,
  DEAD_LETTER_TOPIC_PREFIX,
  defaultDeadLetterTopic,
  patternSkipsTopic,
  SENT_BACK_PREFIX,
} from "./dead-letter-topic.ts";
export { ORIGINAL_TIMESTAMP, originalTopicOf, SEND_BACK_TOPIC, sentBackPartition, sentBackTopic } from "./sent-back-topic.ts";
export {
  MAX_LOST_FETCHES,
  RECLAIMED_LOCK_ID,
  RECLAIMING_MEMBER_PREFIX,
  shareMembersAtLevel16,
  shareMembersFromLevel16,
} from "./share-members.ts";
export { shareProgressAtLevel16, shareProgressOrigin, shareProgressOriginFields } from "./share-progress-origin.ts";
export { CONSOLE_CLIENT_ID, recentClientLines, type TopicClient, type TopicClients, topicClientsCaveats } from "./topic-clients.ts";
export { withoutManyUnused } from "./unused-groups.ts";
export { parseTypedTime, type TypedTime, zoneName } from "./typed-time.ts";
export {
  beginsWithCondition,
  type Comparison,
  type Condition,
  DECIMAL,
  type Expression,
  type Field,
  JOINER,
  parseWhere,
  type Step,
  WhereSyntaxError,
} from "./where-syntax.ts";
export { requireSameTransaction, transactionEndedError } from "./same-transaction.ts";
