// What backups and tiered topics keep in an object store, and how it is written and read. docs/internals/formats/remote-storage.md
// describes the format. The files of this package use these terms:
// - A "remote log" is what has been uploaded of one partition.
// - A "blob" is a range of bytes in an object, with a checksum.
// - An "extent" describes a range of offsets, and refers to the blob with their record batches.
// - A "page" is a blob with a list of older extents. An extent above level 0 refers to a page instead of batches.
// - A "chain" is the list of a remote log's extents, in order of offset. A "manifest" is the blob that holds the chain.
// - A "barrier" is the numbered entry in the controllers' log that begins an attempt to make a restore point. The point gets that number.
// - A "cut" is the start and end offset of a partition in a restore point.
// - The "generation" of an object is the newest barrier that its uploader knew. It is part of the object's key.
// - A "collection" deletes expired restore points and their objects. The oldest point that it keeps is the "floor".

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
export { logPrefix, LOGS, newDataKey, PACKS, pointKey, type PointName } from "./keys.ts";
export { abortedText, type LocalCopy, mendChain, writeExtent } from "./mend.ts";
export { ObjectWriter } from "./object-writer.ts";
export { type IsCommitted, outcomesAt } from "./outcomes.ts";
export { PacedDownloads } from "./paced-downloads.ts";
export { type PointTopic, topicsOf } from "./point-topics.ts";
export { cutOf, type ListedPoint, listPoints, readPoint, writePoint } from "./points.ts";
export { openObjectStore } from "./open-store.ts";
export { coarsened, covers, overlaps, type Ranges, unionOf, without } from "./ranges.ts";
export { isInOldPack, type Renewal, renewChain, type Renewed } from "./renew.ts";
export { retryingStore } from "./retrying-store.ts";
export { type MissingOffsets, Salvage } from "./salvage.ts";
export { continuesLog, readExtent } from "./source-log.ts";
export { type Verification, type VerificationProblem, verify } from "./verify.ts";
