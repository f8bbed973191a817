import { ObjectStoreError } from "@ottla/host";
import { encodeEndMarker, pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { findPreviousMarkers } from "./previous-markers.ts";

type Stored = readonly [producerId: number, number: number] | "lost" | "given up";

/** Searches a remote log with one extent for each end marker. Producer 7 has an open transaction at its end. */
function search(stored: readonly Stored[], startOffset = 0) {
  const extents = stored.map((each, at) => {
    const baseOffset = startOffset + at;
    return pb.Extent.create({ baseOffset, endOffset: baseOffset + 1, ...(each !== "given up" && { blob: pb.BlobRef.create() }) });
  });
  const read = async (blob: pb.BlobRef | undefined) => {
    const at = extents.findIndex((extent) => extent.blob === blob);
    const each = stored[at];
    if (typeof each !== "object") throw new ObjectStoreError("missing", "no such object");
    const batch = Buffer.from(
      encodeEndMarker({ committed: true, number: each[1] }, { producerId: each[0], producerEpoch: 4, timestamp: 0 }),
    );
    batch.writeBigInt64BE(BigInt(startOffset + at));
    return batch;
  };
  const open = [{ producerId: 7, firstOffset: startOffset + stored.length, lastEnded: undefined }];
  return findPreviousMarkers(read, { ...pb.ExtentChain.create({ open }), extents });
}

test("the last marker of an open transaction's producer is found, whatever lies before it", async () => {
  expect(await search(["lost", [7, 1], [7, 2], [8, 5]])).toEqual({
    markers: [{ producerId: 7, producerEpoch: 4, number: 2 }],
    unknown: [],
  });
});

test("a producer's first transaction has no previous marker", async () => {
  expect(await search([[8, 1]])).toEqual({ markers: [], unknown: [] });
});

test.each(["lost", "given up"] as const)("a marker before records that are %s is not taken for the last one", async (gap) => {
  expect(await search([[7, 1], gap, [8, 1]])).toEqual({ markers: [], unknown: [{ producerId: 7, firstOffset: 3 }] });
});

test("a transaction whose marker may have been deleted is reported", async () => {
  expect(await search([[8, 1]], 10)).toEqual({ markers: [], unknown: [{ producerId: 7, firstOffset: 11 }] });
});
