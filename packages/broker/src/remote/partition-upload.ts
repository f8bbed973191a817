import { assert, formatRange, pb, uuidToBytes } from "@ottla/protocol";
import {
  type ChainContext,
  ChainWriter,
  type EarlierManifests,
  isInOldPack,
  logPrefix,
  type Manifest,
  type Renewal,
  renewChain,
  type Renewed,
  sizeFrom,
  smallExtentBytes,
  unlessLost,
} from "@ottla/remote";
import { isCompacted } from "../partition/cleanup/compaction.ts";
import type { Leader } from "../partition/leader/leader.ts";
import { compareTransactions } from "../partition/producers/compare-transactions.ts";
import { hasLaterHistory, lacksRemoteLog } from "../tiered/divergence.ts";
import { type KnownManifest, repair, suspectsOf } from "./repair.ts";
import { rewrittenTo } from "../partition/mirror.ts";

/**
 * A round of uploads appends at most this many extents to a partition's chain (its list of uploaded extents), so that one partition does
 * not hold up the others. The same limit applies to the second chain that is built while a compacted log is uploaded again (see
 * {@link catchUp}).
 */
const EXTENTS_PER_ROUND = 16;
/** A compacted log may keep this many "stranded" extents: small extents that cannot be merged, because the log was compacted there. */
const MAX_STRANDED_EXTENTS = 2;
/**
 * A compacted log is uploaded again to remove its stranded extents only if, for each full object that this uploads, at least this many
 * stranded extents are removed. The shared objects that stranded extents keep in the store may be small, so removing only a few extents
 * would not be worth the upload.
 */
const EXTENTS_PER_UPLOADED_OBJECT = 64;

/** The offsets that the remote log of a partition should have. */
export interface UploadGoal {
  readonly leader: Leader;
  /** The remote log as the controllers have committed it. */
  readonly remote: pb.RemoteLogRecord | undefined;
  readonly startOffset: number;
  /** Exclusive. A goal is passed to an upload only if this offset is not above the high watermark. */
  readonly endOffset: number;
  /**
   * If true, the upload must end exactly at `endOffset`, as a restore point needs (see cuts.ts). If false, records that do not fill an
   * object are left for later.
   */
  readonly isExact: boolean;
  /** The transactions that are open at `endOffset`, if the leader knows them. */
  readonly open?: readonly pb.OpenTransaction[];
  /** Set if old objects should be replaced, so that the store forgets deleted records (see renewals.ts). Never set for a cut. */
  readonly renewal?: Renewal;
}

/** The start offset that a remote log should have now. */
export function remoteStartOffset({ replica, deletions }: Leader, remote: pb.RemoteLogRecord | undefined): number {
  const { log } = replica;
  if (remote === undefined) return deletions.followerLogStartOffset;
  if (remote.startOffset > log.endOffset) return log.startOffset;
  return remote.tiered ? remote.startOffset : Math.max(remote.startOffset, deletions.followerLogStartOffset);
}

/** Whether the remote log has the goal's offsets. */
export function isReached(goal: UploadGoal): boolean {
  return !hasDiverged(goal) && (goal.remote?.startOffset ?? 0) >= goal.startOffset && uploadedTo(goal) >= goal.endOffset;
}

export function hasWork(goal: UploadGoal, objectBytes: number): boolean {
  return goal.renewal !== undefined || suspectsOf(goal).length > 0 || hasRecordsToUpload(goal, objectBytes);
}

function hasRecordsToUpload(goal: UploadGoal, objectBytes: number): boolean {
  if (goal.isExact) return !isReached(goal);
  return (
    hasDiverged(goal) ||
    fillsObject(goal, uploadedTo(goal), objectBytes) ||
    isBloated(goal, goal.remote?.upload?.sizeBytes ?? 0, objectBytes)
  );
}

export interface PartitionUpload {
  readonly change: pb.RemoteLogChange;
  /** The manifest that the remote log has once the change is committed; null if the manifest is lost and cannot be replaced. */
  readonly manifest: Manifest | null;
  /** The offset at which the goal's renewal continues once the change is committed; null if it is complete. */
  readonly renewsFrom: number | null;
}

/** Brings a remote log closer to its goal. The change may be committed once the objects are stored.
 * @throws errors of the log and of the store */
export async function uploadPartition(
  goal: UploadGoal,
  known: KnownManifest,
  round: Omit<ChainContext, "log" | "rewrittenTo" | "startOffset" | "prefix"> & {
    readonly earlier: EarlierManifests | null;
    /** Whether a renewal is under way, which continues the manifest's replacement in a later round. */
    readonly keepsReplacement: boolean;
    endsEarly(): boolean;
  },
): Promise<PartitionUpload> {
  const { leader, remote, startOffset } = goal;
  const { log, topicId, index, environment, name } = leader.replica;
  const isDiverged = hasDiverged(goal);
  assert(remote === undefined || !isDiverged || hasLaterHistory(remote, log), `the log of ${name} would replace uploaded records (B15)`);
  const context = {
    ...round,
    log,
    rewrittenTo: () => rewrittenTo(log, goal.leader.replica.settings),
    startOffset,
    prefix: logPrefix(topicId, index),
  };
  // If the log has diverged from the remote log, it has other records at the same offsets, so it must not be used to repair damage.
  const { manifest, isChanged, report, revivedPoint } = await repair(
    isDiverged ? withoutDamage(goal) : goal,
    known,
    context,
    round.earlier,
  );
  const change: pb.RemoteLogChange = {
    topicId: uuidToBytes(topicId),
    partition: index,
    leaderEpoch: leader.epoch,
    upload: undefined,
    startOffset,
    resetsStart: (remote?.startOffset ?? 0) > log.endOffset,
    tiered: undefined,
    damage: report,
    revivedPoint,
  };
  const hasRecords = goal.isExact ? isDiverged || uploadedTo(goal) < goal.endOffset : hasRecordsToUpload(goal, round.objectBytes);
  if (manifest === null) return { change, manifest, renewsFrom: null };
  // A renewal waits for a round in which the remote log needs no other correction.
  const renewal = isChanged || isDiverged || change.resetsStart ? undefined : goal.renewal;
  const renewed = await renew(goal, renewal, manifest, context);
  if (renewed.suspect.length > 0) change.damage = { examined: [], lost: [], suspect: renewed.suspect };
  const isRenewed =
    renewal !== undefined && (renewed.chain !== manifest.log || renewed.isOutdated || isInOldPack(remote?.upload?.manifest, renewal.floor));
  if (!(isChanged || hasRecords || isRenewed)) return { change, manifest, renewsFrom: renewed.next };

  let chain = new ChainWriter(context, change.resetsStart ? undefined : renewed.chain);
  if (isDiverged) {
    await chain.dropDiverged();
    environment.logger.error(
      { partition: name, fromEnd: manifest.log.endOffset, toEnd: chain.endOffset },
      `The object store has committed records of ${name} that the partition's leader has lost. The backup now follows the leader's log from offset ${chain.endOffset} on, so new restore points lack those records. Earlier restore points keep them until they expire; ottla restore can get them back`,
    );
  }
  const isMatched = await matchTransactions(chain, leader, !isChanged && !isDiverged && renewed.chain === manifest.log);
  await chain.mergeSmall();
  const wantsMore = (): boolean =>
    goal.isExact ? chain.endOffset < goal.endOffset : fillsObject(goal, chain.endOffset, round.objectBytes);
  for (let count = 0; count < EXTENTS_PER_ROUND && isMatched && wantsMore(); count++) {
    const from = chain.endOffset;
    const isAppended = !chain.hasMissedTombstones && (await chain.append(goal.endOffset));
    if (from < Math.min(log.startOffset, leader.replica.startOffset)) throw new Error("its records were deleted before they were uploaded");
    if (!isAppended) startAgain(chain, goal);
    else if (round.endsEarly()) break;
  }
  if (chain.hasMissedTombstones) startAgain(chain, goal);
  if (isMatched && goal.isExact && chain.endOffset === goal.endOffset && goal.open !== undefined) chain.keepOpen(goal.open);

  // A page is a stored list of older extents. If the page that contains the start offset is lost, the size also counts the extents of that
  // page that are below the start offset. A size that is too large is better than an error, which would stop the uploads of new records.
  let sizeBytes = (await unlessLost(sizeFrom(round.read, chain.extents, startOffset))) ?? (await sizeFrom(round.read, chain.extents, 0));
  let replacement: ChainWriter | undefined;
  const isOutdated = renewed.isOutdated && isReplaceable(goal);
  if (isOutdated || isBloated(goal, sizeBytes, round.objectBytes) || holdsSharedObjects(goal, chain, round.objectBytes)) {
    replacement = new ChainWriter(context, isDiverged ? undefined : manifest.replacement);
    await matchTransactions(replacement, leader, true);
    if (await catchUp(replacement, chain.endOffset, log)) {
      [chain, replacement] = [replacement, undefined];
      sizeBytes = await sizeFrom(round.read, chain.extents, startOffset);
    }
  } else if (round.keepsReplacement && manifest.replacement !== undefined && isReplaceable(goal) && !isDiverged && !change.resetsStart)
    replacement = new ChainWriter(context, manifest.replacement);
  const next = { log: await chain.finish(), replacement: await replacement?.finish() };
  // A renewed manifest gets its own object. In a shared object it would have to be renewed again, and an idle cluster would never rest.
  const [blob] = isRenewed
    ? await round.objects.writeAlone(context.prefix, [pb.Manifest.encode(next)])
    : [await round.objects.writeManifest(next)];
  const { endOffset, stableOffset } = chain;
  const committedTo = Math.max(leader.replica.highWatermark, remote?.upload?.endOffset ?? 0, startOffset);
  assert(endOffset <= committedTo, `the upload of ${name} ends at ${endOffset}, beyond the committed offset ${committedTo} (B7)`);
  const version = (remote?.upload?.version ?? 0) + 1;
  const upload = { version, manifest: blob, endOffset, stableOffset, lastEpoch: chain.extents.at(-1)?.lastEpoch ?? -1, sizeBytes };
  return { change: { ...change, upload }, manifest: next, renewsFrom: next.replacement === undefined ? renewed.next : 0 };
}

/** Takes the next step of a renewal. A replacement that has begun is finished first, because it renews all extents. */
async function renew(goal: UploadGoal, renewal: Renewal | undefined, manifest: Manifest, context: ChainContext): Promise<Renewed> {
  if (renewal === undefined) return { chain: manifest.log, next: goal.renewal?.from ?? null, isOutdated: false, suspect: [] };
  if (manifest.replacement !== undefined) return { chain: manifest.log, next: 0, isOutdated: true, suspect: [] };
  return await renewChain(manifest.log, renewal, isReplaceable(goal), context);
}

/**
 * Ends the transactions that an earlier leader has left open at the end of a chain, unless they are also open at that offset of this
 * leader's log.
 * @param isStored false if the chain may have extents that were added in this round, which cannot be read yet
 * @returns false if nothing may be appended to the chain before the next round
 */
async function matchTransactions(chain: ChainWriter, { replica, startOffset }: Leader, isStored: boolean): Promise<boolean> {
  // A chain that ends after the start of this leader's epoch was extended by this leader, and so matches the leader's log. The log cannot
  // have lost a marker since then, because an operator can give up offsets of a local log only while the node is stopped.
  if (chain.open.length === 0 || chain.endOffset > startOffset || chain.hasMissedTombstones) return true;
  const { unmatched, outcomeOf } = await compareTransactions(replica, chain);
  if (unmatched.length === 0 || !isStored) return unmatched.length === 0;
  const dropped = await chain.settleTransactions(unmatched, outcomeOf);
  if (dropped.length > 0)
    replica.environment.logger.error(
      { partition: replica.name, dropped },
      `The backup of ${replica.name} in the object store drops ${dropped.map(formatRange).join(", ")}, because an operator gave them up and the outcome of their transaction is unknown`,
    );
  return true;
}

/**
 * Continues the replacement, which is a new upload of a compacted log from its start.
 * @returns whether the replacement has reached `endOffset`
 */
async function catchUp(replacement: ChainWriter, endOffset: number, log: ChainContext["log"]): Promise<boolean> {
  if (replacement.endOffset > endOffset || replacement.hasMissedTombstones) replacement.clear();
  for (let count = 0; count < EXTENTS_PER_ROUND && replacement.endOffset < endOffset; count++) {
    const from = replacement.endOffset;
    const isAppended = await replacement.append(endOffset);
    // A pending restore point may need records that the log has deleted meanwhile, and only the earlier upload has them.
    const lacksRecords = from < log.startOffset;
    if (!isAppended || lacksRecords || replacement.hasMissedTombstones) replacement.clear();
    if (lacksRecords) return false;
  }
  return replacement.endOffset === endOffset;
}

/** Starts the upload over. That is needed if the log was compacted beyond the remote log's end, for example while the backup was off. */
function startAgain(chain: ChainWriter, { leader, startOffset }: UploadGoal): void {
  if (startOffset < leader.replica.log.startOffset)
    throw new Error(`its log does not continue the remote log at offset ${chain.endOffset}`);
  chain.clear();
}

function hasDiverged({ leader, remote }: UploadGoal): boolean {
  return remote !== undefined && lacksRemoteLog(remote, leader.replica.log);
}

function withoutDamage(goal: UploadGoal): UploadGoal {
  return { ...goal, remote: goal.remote && { ...goal.remote, damage: undefined } };
}

function uploadedTo({ remote, startOffset }: UploadGoal): number {
  return Math.max(remote?.upload?.endOffset ?? 0, startOffset);
}

/** Whether the records from the offset `from` to the goal's end would fill an object, estimated from the log's average record size. */
function fillsObject({ leader, endOffset }: UploadGoal, from: number, objectBytes: number): boolean {
  const { log } = leader.replica;
  return from < endOffset && log.sizeBytes * (endOffset - from) >= objectBytes * (log.endOffset - log.startOffset);
}

/** Whether compaction has removed most of what the remote log has. */
function isBloated(goal: UploadGoal, remoteBytes: number, objectBytes: number): boolean {
  return isReplaceable(goal) && remoteBytes > 2 * goal.leader.replica.log.sizeBytes + smallExtentBytes(objectBytes);
}

/**
 * Whether to upload a compacted log again in order to free shared objects. Each small extent of the log keeps a whole shared object in the
 * store, including other partitions' records that are no longer needed. Freeing those objects is worth an upload if the log is small.
 */
function holdsSharedObjects(goal: UploadGoal, { extents }: ChainWriter, objectBytes: number): boolean {
  const { log } = goal.leader.replica;
  const smallBytes = smallExtentBytes(objectBytes);
  const stranded = extents.filter(({ level, sizeBytes, baseOffset }) => level === 0 && sizeBytes < smallBytes && baseOffset < log.sparseTo);
  return (
    isReplaceable(goal) &&
    stranded.length > MAX_STRANDED_EXTENTS &&
    log.sizeBytes <= (stranded.length * objectBytes) / EXTENTS_PER_UPLOADED_OBJECT
  );
}

/**
 * Whether the uploaded records may be replaced by the leader's log. Compaction must have been able to remove some of them, even if it is
 * off now, and the leader's log must have all the others.
 */
function isReplaceable({ leader, remote }: UploadGoal): boolean {
  const { settings, log } = leader.replica;
  return (isCompacted(settings) || log.compactedTo > log.startOffset) && remote?.tiered !== true;
}
