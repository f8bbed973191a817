import { decodeShareBlock, originalTopicOf, type pb, ProtocolError, shareProgressOrigin, type ShareRun } from "@ottla/protocol";
import { shareGroupStartMs } from "@ottla/settings";
import { LATEST, listOffset } from "../../partition/reading/list-offsets.ts";
import { afterDownloads } from "../../partition/reading/after-downloads.ts";
import type { Leader } from "../../partition/leader/leader.ts";
import type { Partition } from "../../partition/partition.ts";
import { Deliveries } from "../jobs/deliveries.ts";
import type { KeyScan, ShareComponents, ShareSource } from "../share-components.ts";

/**
 * How long the loading of a share partition waits for a download from the object store. After that the load fails, and a later attempt
 * finds the download finished or still running.
 */
const DOWNLOAD_WAIT_MS = 500;

/** Restores the delivery state of a share group in one partition from the progress that the controllers have stored.
 * @param progress every record before `progress.end` is finished (never delivered again), except those that `blocks` lists
 * @param blocks the unfinished records, stored as runs: consecutive offsets with the same delivery count and delivery time */
export async function restoreDeliveries(
  components: ShareComponents,
  source: ShareSource,
  progress: pb.ShareProgressRecord,
  blocks: readonly pb.ShareBlockRecord[],
): Promise<Deliveries> {
  const { startOffset } = source.partition;
  const end = survivingEnd(source.partition.requireLeader(), progress);
  reportLostEpoch(components, source.partition, progress, end);
  const runs = blocks.flatMap(decodeShareBlock);
  // Cut each run to the offsets that the log still has.
  const survivingRuns = runs.flatMap((run) => {
    const { offset, length } = run;
    const from = Math.max(offset, startOffset);
    const survivingLength = Math.min(offset + length, end) - from;
    return survivingLength > 0 ? [{ ...run, offset: from, length: survivingLength }] : [];
  });
  const keys = source.keepsOrder ? await keysOf(components, source, progress.group, survivingRuns) : new Map<number, number | null>();
  const now = { monotonicMs: components.clock.monotonicMs(), wallMs: components.clock.wallMs() };
  const deliveries = new Deliveries(Math.max(end, startOffset), { runs: survivingRuns, now, keyOf: (offset) => keys.get(offset) ?? null });
  deliveries.removedCount = runs.reduce(
    (count, { offset, length }) => count + Math.max(0, Math.min(length, startOffset - offset)),
    Math.max(0, startOffset - progress.end),
  );
  // If a run was cut, or the end of the progress had to move, the controllers' copy is out of date. Mark those parts for the next report to
  // the controllers. Otherwise their copy would list deleted or lost records as unfinished for ever.
  for (const { offset, length } of runs) if (offset < startOffset || offset + length > end) deliveries.unreported.addBlockOf(offset);
  if (end !== progress.end || end < startOffset) deliveries.unreported.addStartOffset();
  return deliveries;
}

/**
 * The offset up to which the log still has the records that the stored progress refers to. An unclean election may truncate the log, and
 * new records then reuse the offsets. The new records have a later leader epoch, so the progress is valid only up to the end of its own
 * epoch in the log (as in KIP-320).
 */
export function survivingEnd({ replica: { log }, record }: Leader, progress: pb.ShareProgressRecord): number {
  const { leaderEpoch, completeSinceEpoch = leaderEpoch } = record;
  const { by, epoch } = shareProgressOrigin(progress);
  // An administrator may set an offset that the log has yet to reach. So an offset from a reset is kept as it is, unless the log may have
  // lost records since the reset.
  if (by === "reset" && (epoch < 0 || epoch >= completeSinceEpoch)) return progress.end;
  const endOffset = epoch < 0 ? -1 : log.epochEnd(epoch).endOffset;
  return Math.min(progress.end, endOffset < 0 ? log.endOffset : endOffset);
}

/**
 * Logs an error if an unclean election has left the log without the leader epoch of the stored progress. The log may then diverge before
 * `end` from the log that the group has read, and the broker cannot tell at which offset.
 */
function reportLostEpoch({ logger }: ShareComponents, partition: Partition, progress: pb.ShareProgressRecord, end: number): void {
  const { epoch } = shareProgressOrigin(progress);
  const { completeSinceEpoch = 0 } = partition.requireLeader().record;
  if (epoch < 0 || epoch >= completeSinceEpoch || partition.log.epochEnd(epoch).epoch === epoch) return;
  const { group } = progress;
  logger.error(
    { group, topic: partition.topicName, partition: partition.index },
    `Share group "${group}" continues at offset ${end} of partition ${partition.index} of topic ${partition.topicName} after an unclean election. If this election brought back records that an earlier unclean election had lost, the group skips those records. To have them delivered, reset the group's offsets`,
  );
}

/** Where a group starts that has no progress in this partition.
 * @param reset the group's share.auto.offset.reset */
export async function firstOffset(components: ShareComponents, { partition, isolation }: ShareSource, reset: string): Promise<number> {
  // How long ago the group starts: null for `earliest`, 0 for `latest`, else the duration of `by_duration`.
  const agoMs = shareGroupStartMs(reset);
  // A group subscribes to the topic of its sent-back dead letters only after the first of them has arrived.
  if (agoMs === null || originalTopicOf(partition.topicName) !== null) return partition.startOffset;
  // -1 in place of a client's leader epoch: no epoch is checked.
  const end = (await listOffset(partition, LATEST, -1, isolation, components)).offset;
  if (agoMs === 0) return end;
  const { clock } = components;
  const { offset } = await listOffset(partition, clock.wallMs() - agoMs, -1, isolation, components, clock.monotonicMs() + DOWNLOAD_WAIT_MS);
  // The offset is negative if no record is that recent.
  return offset < 0 ? end : offset;
}

/**
 * Reads the keys of unfinished records again: the controllers do not keep them.
 * @returns the hash of each record's key, by offset
 * @throws ProtocolError OFFSET_NOT_AVAILABLE while the log is still writing some of these records: without its key, a record could be
 * delivered before an earlier one with the same key
 */
async function keysOf(
  { records: reader, clock, keyScans }: ShareComponents,
  { partition, isolation }: ShareSource,
  group: string,
  runs: readonly ShareRun[],
): Promise<Map<number, number | null>> {
  const wanted = runs.filter((run) => run.state !== "backlog").sort((one, other) => one.offset - other.offset);
  const goal = `${partition.requireLeader().epoch} ${isolation} ${wanted.map(({ offset, length }) => `${offset}+${length}`).join()}`;
  const name = `${partition.topicId}-${partition.index} ${group}`;
  const earlier = keyScans.get(name);
  const scan: KeyScan = earlier?.goal === goal ? earlier : { goal, keys: new Map(), at: 0 };
  keyScans.set(name, scan);
  // The scan is limited by the end of the log, not of the run: a run may end inside a batch, and the log returns whole batches only.
  const { endOffset } = partition.log;
  for (const { offset, length } of wanted)
    for (let at = Math.max(scan.at, offset); at < Math.min(offset + length, endOffset); at = scan.at) {
      const { records, until } = await afterDownloads(clock, clock.monotonicMs() + DOWNLOAD_WAIT_MS, () =>
        reader.find(group, partition, isolation, at, endOffset),
      );
      if (until <= at)
        throw new ProtocolError(
          "OFFSET_NOT_AVAILABLE",
          `Partition ${partition.index} of topic ${partition.topicName} is still writing offset ${at} to its log: try again`,
        );
      for (const record of records) scan.keys.set(record.offset, record.key);
      scan.at = until;
    }
  keyScans.delete(name);
  return scan.keys;
}
