import { batches, type pb, readEndMarker } from "@ottla/protocol";
import { type BlobReader, isLost, readPage } from "@ottla/remote";

export interface PreviousMarker {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly number: number;
}

export interface PreviousMarkers {
  readonly markers: readonly PreviousMarker[];
  /** The open transactions whose markers, if they had any, are among records that the store no longer has. */
  readonly unknown: readonly pb.TransactionStart[];
}

/** Reads a remote log backwards, to the last batch that each producer wrote before its open transaction.
 * @throws errors of the store, except for lost objects */
export async function findPreviousMarkers(read: BlobReader, { extents, open }: pb.ExtentChain): Promise<PreviousMarkers> {
  const wanted = new Map(open.map((transaction) => [transaction.producerId, transaction]));
  const markers = new Map<number, PreviousMarker>();
  let searchedFrom = open.reduce((latest, { firstOffset }) => Math.max(latest, firstOffset), 0);
  try {
    for await (const extent of extentsBefore(read, extents, searchedFrom)) {
      // A marker before a gap may not be the last one.
      if (extent.blob === undefined) break;
      const found: number[] = [];
      for (const { header, bytes } of batches(await read(extent.blob))) {
        const { producerId, producerEpoch, baseOffset: offset } = header;
        if (offset >= (wanted.get(producerId)?.firstOffset ?? 0)) continue;
        found.push(producerId);
        const marker = header.isControl ? readEndMarker(header, bytes) : null;
        if (marker !== null) markers.set(producerId, { producerId, producerEpoch, number: marker.number });
      }
      for (const producerId of found) wanted.delete(producerId);
      searchedFrom = extent.baseOffset;
      if (wanted.size === 0) break;
    }
  } catch (error) {
    if (!isLost(error)) throw error;
  }
  return { markers: [...markers.values()], unknown: searchedFrom === 0 ? [] : [...wanted.values()] };
}

/** The extents of level 0 that begin below `until`, the newest first. */
async function* extentsBefore(read: BlobReader, extents: readonly pb.Extent[], until: number): AsyncGenerator<pb.Extent> {
  for (const extent of extents.toReversed()) {
    if (extent.baseOffset >= until) continue;
    if (extent.level === 0) yield extent;
    else yield* extentsBefore(read, await readPage(read, extent), until);
  }
}
