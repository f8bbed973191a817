// What backups and tiered topics keep in an object store, and how it is read.

export { type BlobReader, blobReader } from "./blobs.ts";
export { choosePoint } from "./choose-point.ts";
export { type Claim, listClaims, writeClaim } from "./claims.ts";
export { collect, type Collection } from "./collect.ts";
export { committedBatches, type StoredBatch } from "./committed-batches.ts";
export { forEachConcurrently } from "./concurrently.ts";
export { DamagedObjectError } from "./errors.ts";
export { abortedWithin, blobsOfUpload, emptyChain, extentsFrom, type Manifest, readManifest, readPage, sizeFrom } from "./extents.ts";
export { findTopic } from "./find-topic.ts";
export { logPrefix, newDataKey, PACKS, type PointName } from "./keys.ts";
export { type IsCommitted, outcomesAt } from "./outcomes.ts";
export { type PointTopic, topicsOf } from "./point-topics.ts";
export { cutOf, listPoints, readPoint, writePoint } from "./points.ts";
export { openObjectStore } from "./open-store.ts";
export { retryingStore } from "./retrying-store.ts";
export { type Verification, type VerificationProblem, verify } from "./verify.ts";
