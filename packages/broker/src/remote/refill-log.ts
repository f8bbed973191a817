import type { Log } from "@ottla/log";
import { batches, type pb } from "@ottla/protocol";
import {
  type BlobReader,
  continuesLog,
  type DownloadedExtent,
  type Downloads,
  emptyChain,
  extentsFrom,
  hasGivenUp,
  readManifest,
  unlessLost,
} from "@ottla/remote";
import { mayHaveGivenUp } from "../partition/producers/walk-log.ts";
import type { Replica } from "../partition/replica.ts";
import { ExtentAppender } from "../restore/extent-appender.ts";

export interface RefillSource {
  /** The remote log's upload, or a copy of it without the extents that an operator has given up. */
  readonly upload: pb.RemoteUpload | undefined;
  readonly read: BlobReader;
  readonly downloads: Downloads;
  readonly signal: AbortSignal;
}

/**
 * Downloads the records that the remote log has and the local log lacks. The local log keeps the batches on which the two logs agree, and
 * drops other batches only once their replacements have been downloaded. After an error or a crash, another call continues the work.
 * @throws errors of the log and of the store
 */
export async function refillLog(replica: Replica, remote: pb.RemoteLogRecord, source: RefillSource): Promise<void> {
  const { log, producers, environment } = replica;
  const { upload, read, downloads, signal } = source;
  const { startOffset, tiered } = remote;
  const common = { log, producers, clock: environment.clock, from: startOffset };
  if (upload === undefined || startOffset >= upload.endOffset)
    return await new ExtentAppender({ ...common, until: startOffset, chain: emptyChain }).startAnew(startOffset);

  const { log: chain } = await readManifest(read, upload);
  const appender = new ExtentAppender({
    ...common,
    until: upload.endOffset,
    chain,
    hasGivenUp: (range) => hasGivenUp(read, chain.extents, range),
  });
  // A tiered partition needs only a tail on disk: the records of its open transactions, and the last batch, whose leader epoch is used to
  // compare the log with the remote log.
  const tail = Math.max(startOffset, Math.min(upload.stableOffset, upload.endOffset - 1));
  const neededFrom = tiered && !(log.endOffset <= tail && (await hasOnlyCopy(log, chain, startOffset, source))) ? tail : startOffset;
  const differing = log.endOffset > neededFrom ? await firstDiffering(read, chain, Math.max(startOffset, log.startOffset), log) : undefined;
  // Normally the local log is kept up to the first extent that differs. In two cases the whole local log is replaced instead:
  // - The logs differ at compacted offsets. Their batches may not line up, and the local log may have records whose tombstones the remote
  //   log no longer has.
  // - An open transaction spans offsets that the local log has given up. The remote log may have the transaction's marker at one of those
  //   offsets.
  const spansGap = producers.transactionsOpenBefore(Infinity).some(({ firstOffset }) => mayHaveGivenUp(log, firstOffset));
  const keepsLog =
    differing !== undefined &&
    (differing.blob === undefined || (differing.baseOffset >= Math.max(log.sparseTo, chain.tombstonesRemovedTo) && !spansGap));
  const from = keepsLog ? Math.max(differing.baseOffset, startOffset, log.startOffset) : neededFrom;
  if (!keepsLog && log.endOffset > neededFrom) for await (const _ of downloads.inOrder(read, extentsFrom(read, chain.extents, from)));

  let isFirst = true;
  for await (const each of downloads.inOrder(read, extentsFrom(read, chain.extents, from))) {
    signal.throwIfAborted();
    if (replica.refusesWrites) throw log.failure ?? new Error("its disk is full");
    // If the last extent of the remote log was lost, its replacement may lack the leader epoch. So we use the epoch that the controllers
    // have.
    const lastEpoch = each.extent.endOffset === upload.endOffset ? (remote.upload?.lastEpoch ?? -1) : each.extent.lastEpoch;
    const downloaded = { ...each, extent: { ...each.extent, lastEpoch } };
    const agreedTo = !isFirst ? log.endOffset : keepsLog ? agreementWith(downloaded, log) : -1;
    if (agreedTo < log.endOffset && agreedTo <= log.startOffset)
      await appender.startAnew(keepsLog ? agreedTo : downloaded.extent.baseOffset);
    else if (agreedTo < log.endOffset) await appender.truncateTo(agreedTo);
    isFirst = false;
    await appender.append(downloaded);
  }
  await log.flush();
  // The first downloaded batch may begin below the start offset.
  if (log.startOffset < startOffset) {
    await producers.save();
    await log.deleteRecordsTo(startOffset);
  }
}

/** Whether the store has lost records that the local log still has, so that the local log is their only copy. */
async function hasOnlyCopy(log: Log, chain: pb.ExtentChain, startOffset: number, { read, downloads }: RefillSource): Promise<boolean> {
  const from = Math.max(startOffset, log.startOffset);
  const readAll = async (): Promise<void> => {
    const extents = extentsFrom(read, chain.extents, from, ({ baseOffset }) => baseOffset < log.endOffset);
    for await (const _ of downloads.inOrder(read, extents));
  };
  return from < log.endOffset && (await unlessLost(readAll())) === null;
}

async function firstDiffering(read: BlobReader, chain: pb.ExtentChain, from: number, log: Log): Promise<pb.Extent | undefined> {
  const differs = (extent: pb.Extent): boolean => !continuesLog(extent, log) || extent.endOffset === chain.endOffset;
  return (await extentsFrom(read, chain.extents, from, differs).next()).value ?? undefined;
}

/**
 * The offset up to which the local log has the same batches as a downloaded extent. Comparing leader epochs is enough, because the same
 * offset in the same epoch is the same record in every replica (P1).
 */
function agreementWith({ extent, bytes }: DownloadedExtent, log: Log): number {
  for (const { header } of batches(bytes)) {
    if (header.lastOffset < log.startOffset) continue;
    if (header.lastOffset >= log.endOffset || log.epochAt(header.lastOffset) !== header.leaderEpoch)
      return Math.min(header.baseOffset, log.endOffset);
  }
  return extent.endOffset > log.endOffset || continuesLog(extent, log) ? log.endOffset : extent.endOffset - 1;
}
