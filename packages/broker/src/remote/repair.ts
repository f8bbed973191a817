// Replaces the objects of a remote log that are missing or damaged, from the leader's log (B16). The controller's remote-damage.ts explains
// the terms "suspect", "examined", "lost" and "given up".

import { formatRange, type pb, shellQuote } from "@ottla/protocol";
import {
  abortedText,
  type ChainContext,
  type EarlierManifests,
  emptyChain,
  hasGivenUp,
  type LocalCopy,
  type Manifest,
  mendChain,
  type Ranges,
  readExtent,
  unionOf,
  without,
  writeBlobs,
} from "@ottla/remote";
import { compareTransactions } from "../partition/producers/compare-transactions.ts";
import type { Replica } from "../partition/replica.ts";
import type { UploadGoal } from "./partition-upload.ts";

/** The most suspect extents of one partition that a round of uploads reads. The limit does not apply while a lost manifest is replaced. */
const EXTENTS_PER_ROUND = 16;

/** What a leader knows of the manifest that the controllers have committed. */
export interface KnownManifest {
  /** Null if the manifest's object is lost and the leader has no copy of the manifest in memory. */
  readonly manifest: Manifest | null;
  readonly isLost: boolean;
}

export interface Repair {
  /** The manifest that the next upload builds on. Null if no upload is possible without losing records. */
  readonly manifest: Manifest | null;
  /** Whether the manifest has to be uploaded even if there are no new records. */
  readonly isChanged: boolean;
  readonly report: pb.DamageReport | undefined;
  readonly revivedPoint: number;
}

export function suspectsOf({ leader, remote, startOffset }: UploadGoal): Ranges {
  // While a restore point is pending, the goal may start below the local log's start, because retention has deleted records since the
  // barrier. A repair would mistake those records for lost, so no offsets are returned for now.
  return remote?.tiered === false && startOffset < leader.replica.log.startOffset ? [] : (remote?.damage?.suspect ?? []);
}

/**
 * Reads the suspect extents of a remote log, and replaces those that are missing or damaged. It also replaces a lost manifest.
 * @param earlier finds an earlier manifest to replace a lost manifest; null while the controllers have not recorded who owns the store
 * @throws errors of the log and of the store
 */
export async function repair(
  goal: UploadGoal,
  known: KnownManifest,
  context: ChainContext,
  earlier: EarlierManifests | null,
): Promise<Repair> {
  const { manifest, isLost } = known;
  if (manifest === null) return await replaceManifest(goal, context, earlier);
  const suspect = suspectsOf(goal);
  if (suspect.length === 0) return { manifest, isChanged: isLost, report: undefined, revivedPoint: 0 };
  const { chain, isChanged, examinedTo, lost } = await mend(goal, manifest.log, suspect, EXTENTS_PER_ROUND, context);
  // If the partition is not tiered, the leader's log has all records. So an extent can be irreplaceable only because compaction has changed
  // its batches, and then the whole log is uploaded again.
  if (lost.length > 0 && goal.remote?.tiered === false) return startingFrom(emptyChain, goal, 0);
  const examined = without(suspect, [{ from: examinedTo, until: Infinity }]);
  return {
    manifest: isChanged ? { log: chain, replacement: undefined } : manifest,
    isChanged: isChanged || isLost,
    report: { examined, lost, suspect: [] },
    revivedPoint: 0,
  };
}

/** Why nothing can be uploaded for a {@link Repair} without a manifest. */
export function lostManifestError({ leader }: UploadGoal): Error {
  const command = `ottla backup repair --accept-loss --topic ${shellQuote(leader.replica.topicName)}`;
  return new Error(`its manifest is missing from the object store. Put it back and run ottla backup repair, or run ${command}`);
}

async function replaceManifest(goal: UploadGoal, context: ChainContext, earlier: EarlierManifests | null): Promise<Repair> {
  const { remote, startOffset } = goal;
  const { topicId, index } = goal.leader.replica;
  const { suspect = [], lost: knownLost = [] } = remote?.damage ?? {};
  const blocked = { manifest: null, isChanged: false, report: undefined, revivedPoint: 0 };
  if (remote?.upload === undefined || earlier === null) return remote?.tiered === true ? blocked : startingFrom(emptyChain, goal, 0);
  if (remote.tiered && suspect.length === 0 && knownLost.length > 0) return blocked;
  const recovered = await earlier.recover(topicId, index, remote.upload, startOffset);
  if (!remote.tiered) return startingFrom(recovered.known, goal, recovered.barrier);
  // The lost manifest is replaced by the manifest of an earlier restore point, which may end at a lower offset. But the remote log of a
  // tiered partition must never become shorter, not even for a while, because its replicas may be deleting the records that were uploaded.
  // So we upload all offsets between the ends of the two manifests again now, and leave none of them for a later round of uploads.
  const unknown = unionOf([{ from: recovered.known.endOffset, until: remote.upload.endOffset }]);
  const { chain, lost } = await mend(goal, recovered.chain, unknown, Infinity, context);
  if (lost.length > 0) return { ...blocked, report: { examined: unionOf(suspect, lost), lost, suspect: [] } };
  // Suspect offsets within the earlier manifest are not reported as examined, so they stay suspect, and the next round reads them.
  const report = {
    examined: unionOf(unknown, without(suspect, [{ from: startOffset, until: recovered.known.endOffset }])),
    lost: [],
    suspect: [],
  };
  return { manifest: { log: chain, replacement: undefined }, isChanged: true, report, revivedPoint: recovered.barrier };
}

/** A repair that cuts the remote log back to `chain`. The regular uploads then upload the rest again from the leader's log. */
function startingFrom(chain: pb.ExtentChain, { remote }: UploadGoal, revivedPoint: number): Repair {
  const { suspect = [], lost = [] } = remote?.damage ?? {};
  const report = { examined: unionOf(suspect, lost), lost: [], suspect: [] };
  return { manifest: { log: chain, replacement: undefined }, isChanged: true, report, revivedPoint };
}

async function mend(
  goal: UploadGoal,
  chain: pb.ExtentChain,
  suspect: Ranges,
  maxExtents: number,
  context: ChainContext,
): ReturnType<typeof mendChain> {
  const { remote, leader } = goal;
  const { read, startOffset } = context;
  const givenUp = remote?.tiered === true ? (remote.damage?.givenUp ?? []) : [];
  const write = (blobs: readonly Uint8Array[]): Promise<pb.BlobRef[]> => writeBlobs(context, blobs);
  const mended = await mendChain(chain, {
    read,
    startOffset,
    suspect,
    givenUp,
    maxExtents,
    copy: localCopy(leader.replica, chain, context),
    write,
  });
  const { name, environment } = leader.replica;
  const { dropped, abortedFrom } = mended;
  if (dropped.length > 0)
    environment.logger.error(
      { partition: name, dropped },
      `Dropping ${dropped.map(formatRange).join(", ")} of ${name} from the object store, because an operator gave them up${abortedText(abortedFrom)}`,
    );
  return mended;
}

function localCopy(replica: Replica, { extents }: pb.ExtentChain, context: ChainContext): LocalCopy {
  const { log, read, rewrittenTo, startOffset, objectBytes, clock } = context;
  const localStart = (): number => Math.max(log.startOffset, rewrittenTo());
  return {
    startOffset: localStart(),
    firstEpoch: log.epochAt(localStart()) ?? 0,
    async continues(open, endOffset) {
      const hasGivenUpFrom = (from: number): Promise<boolean> =>
        hasGivenUp(read, extents, { from: Math.max(from, startOffset), until: endOffset });
      return (await compareTransactions(replica, { open, endOffset, hasGivenUpFrom })).unmatched.length === 0;
    },
    async read(range) {
      const extent = await readExtent(log, range, objectBytes, clock.wallMs());
      if (extent === null || Math.max(range.from, startOffset) < localStart())
        throw new Error(`its records from offset ${range.from} on were deleted or compacted before they were uploaded again`);
      return extent;
    },
  };
}
