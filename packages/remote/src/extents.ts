// Searches in the extents of a manifest. The extents form a tree. An extent of level 0 refers to record batches. An extent of a higher
// level refers to a "page", a stored list of other extents, which is read only if the search needs it. The objects of extents that end at
// or below the log's start offset may have been deleted, so every search has a lower bound.

import { batches, isRecoveredMarker, pb } from "@ottla/protocol";
import { type BlobReader, unlessLost } from "./blobs.ts";

export const emptyChain: pb.ExtentChain = { extents: [], endOffset: 0, open: [], tombstonesRemovedTo: 0, deletionsRemovedTo: undefined };

/** A manifest whose `log` is always there. */
export interface Manifest {
  readonly log: pb.ExtentChain;
  readonly replacement: pb.ExtentChain | undefined;
}

/** @param upload undefined for a partition of which nothing was uploaded */
export async function readManifest(read: BlobReader, upload: pb.RemoteUpload | undefined): Promise<Manifest> {
  const { log = emptyChain, replacement } = pb.Manifest.decode(await read(upload?.manifest));
  return { log, replacement };
}

export async function readPage(read: BlobReader, page: pb.Extent): Promise<pb.Extent[]> {
  return pb.ExtentPage.decode(await read(page.blob)).extents;
}

/**
 * The extents of level 0 that end above `from`, in order.
 * @param mayMatch returns false for an extent, or a whole page, that should be skipped
 */
export async function* extentsFrom(
  read: BlobReader,
  extents: readonly pb.Extent[],
  from: number,
  mayMatch: (extent: pb.Extent) => boolean = () => true,
): AsyncGenerator<pb.Extent, void, undefined> {
  for (const extent of extents) {
    if (extent.endOffset <= from || !mayMatch(extent)) continue;
    if (extent.level === 0) yield extent;
    else yield* extentsFrom(read, await readPage(read, extent), from, mayMatch);
  }
}

/**
 * Whether the uploaded batches lack some of these offsets, because an operator gave the offsets up after damage. It is also true if the
 * objects are lost, because then we cannot tell.
 */
export async function hasGivenUp(read: BlobReader, extents: readonly pb.Extent[], { from, until }: pb.OffsetRange): Promise<boolean> {
  const isWhole = async (): Promise<boolean> => {
    let next = from;
    for await (const { blob } of extentsFrom(read, extents, from, ({ baseOffset }) => baseOffset < until))
      for (const { header, bytes } of batches(await read(blob))) {
        if (header.lastOffset < from || next >= until) continue;
        if (header.baseOffset > next || isRecoveredMarker(header, bytes)) return false;
        next = header.lastOffset + 1;
      }
    return next >= until;
  };
  return (await unlessLost(isWhole())) !== true;
}

/** The size of the batches in the extents that end above `from`. Reads at most one page of each level. */
export async function sizeFrom(read: BlobReader, extents: readonly pb.Extent[], from: number): Promise<number> {
  let bytes = 0;
  for (const extent of extents) {
    if (extent.endOffset <= from) continue;
    const isPartlyDeleted = extent.level > 0 && extent.baseOffset < from;
    bytes += isPartlyDeleted ? await sizeFrom(read, await readPage(read, extent), from) : extent.sizeBytes;
  }
  return bytes;
}

/** The aborted transactions with records from `from` to `until` (exclusive). `until` must not be above the stable offset of the extents. */
export async function abortedWithin(
  read: BlobReader,
  extents: readonly pb.Extent[],
  from: number,
  until: number,
): Promise<pb.AbortedRange[]> {
  const found: pb.AbortedRange[] = [];
  for await (const { aborted } of extentsFrom(read, extents, from, ({ abortedFrom = Infinity }) => abortedFrom < until))
    for (const each of pb.AbortedTransactions.decode(await read(aborted)).transactions)
      if (each.firstOffset < until && each.endOffset >= from) found.push(each);
  return found;
}

/** Every blob that a remote log needs from the offset `from` on, including the manifest itself and the blobs of its `replacement` chain. */
export async function* blobsOfUpload(
  read: BlobReader,
  upload: pb.RemoteUpload | undefined,
  from: number,
): AsyncGenerator<pb.BlobRef, void, undefined> {
  if (upload?.manifest === undefined) return;
  yield upload.manifest;
  const { log, replacement } = await readManifest(read, upload);
  yield* blobsFrom(read, [...log.extents, ...(replacement?.extents ?? [])], from);
}

/** Every blob that the extents need from the offset `from` on: batches, lists of aborted transactions, and pages. */
async function* blobsFrom(read: BlobReader, extents: readonly pb.Extent[], from: number): AsyncGenerator<pb.BlobRef, void, undefined> {
  for (const extent of extents) {
    if (extent.endOffset <= from) continue;
    if (extent.blob !== undefined) yield extent.blob;
    if (extent.aborted !== undefined) yield extent.aborted;
    if (extent.level > 0) yield* blobsFrom(read, await readPage(read, extent), from);
  }
}
