import { asBuffer, forEachConcurrently, type Limiter, ObjectStoreError } from "@ottla/host";
import { countRecords, pb } from "@ottla/protocol";
import type { BlobReader } from "./blobs.ts";
import { DamagedObjectError } from "./errors.ts";
import { emptyChain, readManifest, readPage } from "./extents.ts";
import { batchesFault, pageFault } from "./verify-extent.ts";

export const CONCURRENT_READS = 8;

/** Something wrong with a range of offsets. */
export interface Fault {
  /** The key of the faulty object; null if the fault is in the restore point itself. */
  readonly object: string | null;
  readonly baseOffset: number;
  /** Exclusive. */
  readonly endOffset: number;
  readonly reason: string;
}

type Range = Pick<Fault, "baseOffset" | "endOffset">;

export interface PartitionVerifierOptions {
  readonly read: BlobReader;
  /**
   * Limits how many downloaded extents (ranges of record batches) are held in memory at once. The verifiers of all partitions get the same
   * limiter, so the limit applies to the whole verification.
   */
  readonly downloads: Limiter;
  readonly onRead: (records: number, bytes: number) => void;
}

/** The reason of a fault, for an error from reading an object.
 * @throws the error, if it says nothing about the object */
export function reasonOf(error: unknown): string {
  if (error instanceof DamagedObjectError) return error.reason;
  if (error instanceof ObjectStoreError && error.kind === "missing") return "the object is missing";
  throw error;
}

/**
 * Verifies one partition in a series of restore points. Call `verify` for each point, oldest first. Extents that the previous point also
 * had are not read again.
 */
export class PartitionVerifier {
  readonly #options: PartitionVerifierOptions;
  #previous: { readonly manifest: string; readonly log: pb.ExtentChain; readonly range: Range; readonly faults: Fault[] } | null = null;
  /** The faults in the extents of the previous manifest, from its start offset on. */
  #known = new Map<string, Fault[]>();

  constructor(options: PartitionVerifierOptions) {
    this.#options = options;
  }

  async verify(cut: pb.PartitionCut, upload: pb.RemoteUpload | undefined): Promise<Fault[]> {
    const range = { baseOffset: cut.startOffset, endOffset: cut.endOffset };
    const object = upload?.manifest?.key ?? null;
    if (range.baseOffset > range.endOffset) return [{ object: null, ...range, reason: "the partition begins after its end" }];
    const manifest = `${object} ${upload?.manifest?.position}`;
    const previous = this.#previous;
    let log = emptyChain;
    if (previous?.manifest === manifest) {
      if (previous.range.baseOffset === range.baseOffset && previous.range.endOffset === range.endOffset) return previous.faults;
      log = previous.log;
    } else {
      try {
        ({ log } = await readManifest(this.#options.read, upload));
      } catch (error) {
        return [{ object, ...range, reason: `${reasonOf(error)} (it has the manifest)` }];
      }
    }

    if (previous !== null && range.baseOffset < previous.range.baseOffset) this.#known.clear();
    const known = new Map<string, Fault[]>();
    const faults = await this.#verifyAll(object, range, log.extents, range.baseOffset, known);
    if (
      range.baseOffset < range.endOffset &&
      upload !== undefined &&
      (log.endOffset !== cut.endOffset || upload.endOffset !== cut.endOffset)
    )
      faults.push({ object, ...range, reason: `the manifest ends at offset ${log.endOffset}, and its upload at ${upload.endOffset}` });
    this.#known = known;
    this.#previous = { manifest, log, range, faults };
    return faults;
  }

  /** Verifies the extents of a manifest or a page, which must cover `range` from the offset `start` on.
   * @param results receives the faults of each extent */
  async #verifyAll(
    object: string | null,
    range: Range,
    all: readonly pb.Extent[],
    start: number,
    results = new Map<string, Fault[]>(),
  ): Promise<Fault[]> {
    const extents = all.filter(({ endOffset }) => endOffset > start);
    const faults = coverageFaults(object, { baseOffset: Math.max(start, range.baseOffset), endOffset: range.endOffset }, extents);
    const verify = async (extent: pb.Extent): Promise<void> => {
      const id = asBuffer(pb.Extent.encode(extent)).toString("latin1");
      const found = this.#known.get(id)?.filter(({ endOffset }) => endOffset > start) ?? (await this.#verifyOne(extent, start));
      results.set(id, found);
      for (const fault of found) faults.push(fault);
    };
    for (const page of extents.filter(({ level }) => level > 0)) await verify(page);
    await forEachConcurrently(
      extents.filter(({ level }) => level === 0),
      CONCURRENT_READS,
      verify,
    );
    return faults;
  }

  async #verifyOne(extent: pb.Extent, start: number): Promise<Fault[]> {
    const { read, downloads, onRead } = this.#options;
    const { baseOffset, endOffset } = extent;
    const faultIn = (blob: pb.BlobRef | undefined, reason: string | null): Fault[] =>
      reason === null ? [] : [{ object: blob?.key ?? null, baseOffset, endOffset, reason }];
    let reading = extent.blob;
    try {
      if (extent.level > 0) {
        const extents = await readPage(read, extent);
        const faults = await this.#verifyAll(extent.blob?.key ?? null, extent, extents, start);
        return [...faultIn(extent.blob, pageFault(extent, extents)), ...faults];
      }
      return await downloads.run(async () => {
        const bytes = await read(extent.blob);
        reading = extent.aborted;
        const fault = batchesFault(extent, bytes, pb.AbortedTransactions.decode(await read(extent.aborted)).transactions);
        onRead(fault === null ? countRecords([bytes]) : 0, bytes.length);
        return faultIn(extent.blob, fault);
      });
    } catch (error) {
      return faultIn(reading, reasonOf(error));
    }
  }
}

function coverageFaults(object: string | null, range: Range, extents: readonly pb.Extent[]): Fault[] {
  const faults: Fault[] = [];
  const gap = "no extent has these offsets";
  let next = range.baseOffset;
  for (const [index, { baseOffset, endOffset }] of extents.entries()) {
    if (baseOffset > next) faults.push({ object, baseOffset: next, endOffset: baseOffset, reason: gap });
    else if (baseOffset < next && index > 0) faults.push({ object, baseOffset, endOffset: next, reason: "two extents have these offsets" });
    next = endOffset;
  }
  if (next < range.endOffset) faults.push({ object, baseOffset: next, endOffset: range.endOffset, reason: gap });
  if (next > range.endOffset)
    faults.push({ object, baseOffset: range.endOffset, endOffset: next, reason: "these offsets are beyond the end" });
  return faults;
}
