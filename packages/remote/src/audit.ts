// Finds the objects that remote logs need and the store lacks. Listings show a missing or shortened object; only a download shows a
// damaged one, so the records are sampled.

import { forEachConcurrently, type ObjectStore, type Random } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { type BlobReader, blobReader, unlessLost } from "./blobs.ts";
import { readManifest, readPage } from "./extents.ts";
import { logPrefix, PACKS } from "./keys.ts";
import { unionOf } from "./ranges.ts";

const PARTITIONS_AT_ONCE = 4;
/** Each download uses up at least this much of `sampleBytes`, so that a log of small extents does not cause very many requests. */
const MIN_SAMPLE_BYTES = 1024 * 1024;
const CHANCE_STEPS = 2 ** 30;

export interface AuditOptions {
  readonly store: ObjectStore;
  readonly random: Random;
  /** The remote logs to check. Their objects must have been stored before the call. */
  readonly logs: readonly pb.RemoteLogRecord[];
  /** About how many bytes of records to download; Infinity for all. */
  readonly sampleBytes: number;
}

export interface AuditFinding {
  readonly log: pb.RemoteLogRecord;
  /** If the manifest is lost, `ranges` covers all offsets of the log. It is then empty if the log is empty. */
  readonly isManifestLost: boolean;
  readonly ranges: pb.OffsetRange[];
}

/**
 * Checks the uploaded logs of partitions in the object store.
 * @returns one finding for each log of which some part cannot be read
 * @throws ObjectStoreError if the store fails
 * @throws the reason of `signal` if the signal aborts
 */
export async function audit(options: AuditOptions, signal: AbortSignal): Promise<AuditFinding[]> {
  const logs = options.logs.filter(({ upload }) => upload?.manifest !== undefined);
  if (logs.length === 0) return [];
  const auditor = new Auditor({ ...options, logs }, signal);
  const findings: AuditFinding[] = [];
  await forEachConcurrently(logs, PARTITIONS_AT_ONCE, async (log) => {
    const finding = await auditor.check(log);
    if (finding.isManifestLost || finding.ranges.length > 0) findings.push(finding);
  });
  return findings;
}

/** The sizes of objects, by key. */
type Listing = Promise<Map<string, number>>;

class Auditor {
  readonly #options: AuditOptions;
  readonly #signal: AbortSignal;
  readonly #read: BlobReader;
  /** The fraction of all record bytes that is downloaded as a sample. */
  readonly #share: number;
  #sampleBytesLeft: number;
  #packs: Listing | null = null;

  constructor(options: AuditOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    this.#read = blobReader(options.store, signal);
    const bytes = options.logs.reduce((sum, { upload }) => sum + (upload?.sizeBytes ?? 0), 1);
    this.#share = options.sampleBytes / bytes;
    this.#sampleBytesLeft = options.sampleBytes;
  }

  async check(log: pb.RemoteLogRecord): Promise<AuditFinding> {
    const { upload, startOffset } = log;
    const manifest = await unlessLost(readManifest(this.#read, upload));
    if (manifest === null) return { log, isManifestLost: true, ranges: unionOf([{ from: startOffset, until: upload?.endOffset ?? 0 }]) };
    let own: Listing | null = null;
    const isListed = async (blob: pb.BlobRef | undefined): Promise<boolean> => {
      if (blob === undefined || blob.length === 0) return true;
      const listing = blob.key.startsWith(PACKS)
        ? (this.#packs ??= this.#list(PACKS))
        : (own ??= this.#list(logPrefix(uuidFromBytes(log.topicId), log.partition)));
      return ((await listing).get(blob.key) ?? 0) >= blob.position + blob.length;
    };
    const lost: pb.OffsetRange[] = [];
    const checkAll = async (extents: readonly pb.Extent[]): Promise<void> => {
      for (const extent of extents) {
        if (extent.endOffset <= startOffset) continue;
        const page = extent.level === 0 ? null : await unlessLost(readPage(this.#read, extent));
        if (page !== null) await checkAll(page);
        else if (extent.level > 0 || !((await isListed(extent.blob)) && (await isListed(extent.aborted)) && (await this.#sample(extent))))
          lost.push({ from: Math.max(extent.baseOffset, startOffset), until: extent.endOffset });
      }
    };
    await checkAll(manifest.log.extents);
    return { log, isManifestLost: false, ranges: unionOf(lost) };
  }

  /** @returns false if the extent was downloaded, and is damaged */
  async #sample({ blob, aborted, sizeBytes }: pb.Extent): Promise<boolean> {
    const cost = Math.max(sizeBytes, MIN_SAMPLE_BYTES);
    // The chance is chosen so that the expected costs of all extents add up to `sampleBytes`. Otherwise the first partitions would use up
    // the whole sample.
    const chance = (this.#share * Math.max(sizeBytes, 1)) / cost;
    if (this.#sampleBytesLeft <= 0 || this.#options.random.below(CHANCE_STEPS) >= chance * CHANCE_STEPS) return true;
    this.#sampleBytesLeft -= cost;
    return (await unlessLost(this.#read(blob).then(() => this.#read(aborted)))) !== null;
  }

  async #list(prefix: string): Listing {
    const sizes = new Map<string, number>();
    for await (const { key, sizeBytes } of this.#options.store.list(prefix, "", this.#signal)) sizes.set(key, sizeBytes);
    return sizes;
  }
}
