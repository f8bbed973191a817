// What backups and tiered topics keep in an object store, and how it is written and read.

export { audit, type AuditFinding } from "./audit.ts";
export { type BlobReader, blobReader, isLost, unlessLost } from "./blobs.ts";
export { type ChainContext, ChainWriter, smallExtentBytes, writeBlobs } from "./chain-writer.ts";
export { choosePoint, type PointChoice } from "./choose-point.ts";
export { listOwnership, type Ownership, placeOf, sharedStoreWarnings, writeClaim, writeOwner, writeRival } from "./claims.ts";
export { collect, type Expiry, findFloor, lastExpired, removePointsBefore } from "./collect.ts";
export { committedBatches, type StoredBatch } from "./committed-batches.ts";
export { describeExtent, describePage, type ExtentRange, type NewExtent, openAt, stableOffsetOf } from "./describe-extent.ts";
export { type DownloadedExtent, Downloads } from "./downloads.ts";
export { EarlierManifests } from "./earlier-manifests.ts";
export { BackupError, type BackupErrorCode, DamagedObjectError } from "./errors.ts";
export {
  abortedWithin,
  blobsOfUpload,
  emptyChain,
  extentsFrom,
  hasGivenUp,
  type Manifest,
  readManifest,
  readPage,
  sizeFrom,
} from "./extents.ts";
export { findTopic } from "./find-topic.ts";
export { logPrefix, LOGS, newDataKey, PACKS, type PointName } from "./keys.ts";
export { abortedText, type LocalCopy, mendChain, writeExtent } from "./mend.ts";
export { ObjectWriter } from "./object-writer.ts";
export { type IsCommitted, outcomesAt } from "./outcomes.ts";
export { PacedDownloads } from "./paced-downloads.ts";
export { type PointTopic, topicsOf } from "./point-topics.ts";
export { cutOf, type ListedPoint, listPoints, readPoint, writePoint } from "./points.ts";
export { openObjectStore } from "./open-store.ts";
export { coarsened, covers, formatRange, overlaps, type Ranges, unionOf, without } from "./ranges.ts";
export { retryingStore } from "./retrying-store.ts";
export { type MissingOffsets, Salvage } from "./salvage.ts";
export { continuesLog, readExtent } from "./source-log.ts";
export { type Verification, type VerificationProblem, verify } from "./verify.ts";
