import type { PartitionRequest } from "@ottla/client/internal";
import { MirrorError } from "../errors.ts";
import { readRange } from "../records/read.ts";
import { type Side, type Topic, tombstoneRetentionMs } from "../side.ts";
import { finishOffsets, isMirror, syncedMs } from "../topics/pairs.ts";
import { type Checkpoint, isRestart, topicKey } from "./offset-map.ts";

export const COPY_WHOLE =
  "stop the topic's producers and consumers in the target, save the records and group offsets that only the target has, and delete the topic in the target. The next run then copies the whole topic";

/** How far one partition has been copied back. */
export class PartitionBack implements PartitionRequest {
  readonly topic: Topic;
  readonly partition: number;
  readonly inTarget: PartitionRequest;
  /** The key of this partition's entries in the offset map. */
  readonly key: string;
  /**
   * Below this offset, the source and the target have the same records at the same offsets. It is Infinity if the source's topic is still a
   * mirror of the target's topic, and so has nothing to copy back.
   */
  sharedUntil: number;
  checkpoint: Checkpoint;
  copiedRecords = 0;

  constructor(source: Topic, target: Topic, partition: number, { clusterId, clock }: Side) {
    this.topic = source;
    this.partition = partition;
    this.inTarget = { topic: target, partition };
    this.key = `${topicKey(clusterId, source, target)} ${partition}`;
    const shared = isMirror(source) ? Infinity : (finishOffsets(source)?.[partition] ?? 0);
    this.sharedUntil = source.id === target.id ? shared : 0;
    this.checkpoint = {
      sourceOffset: this.sharedUntil,
      targetOffset: this.sharedUntil,
      syncedMs: this.sharedUntil > 0 ? syncedMs(source) : clock.wallMs(),
      sourceEpoch: -1,
    };
  }

  moveTo(checkpoint: Checkpoint): void {
    this.checkpoint = checkpoint;
    if (isRestart(checkpoint)) this.sharedUntil = 0;
  }

  error(why: string): MirrorError {
    return new MirrorError("DIVERGED", `partition ${this.partition}: ${why}`);
  }

  /**
   * Throws if the source has lost records that were already copied. The leader epoch is checked too, because the source may have other
   * records at those offsets by now.
   */
  async requireHistory({ admin, limits }: Side, end: number): Promise<void> {
    const { topic, partition } = this;
    const { sourceOffset: endOffset, sourceEpoch: leaderEpoch } = this.checkpoint;
    const isSameEpoch = leaderEpoch < 0 || leaderEpoch === topic.partitions[partition]?.leaderEpoch;
    if (end < endOffset || !(isSameEpoch || (await admin.hasHistory({ topic: topic.name, partition, leaderEpoch, endOffset }, limits))))
      throw this.error(`the source has lost records below offset ${endOffset}, which the target has; ${COPY_WHOLE}`);
  }

  /**
   * Call this when compaction has removed records before they were copied. It throws if those records may include a tombstone that the
   * target needs.
   */
  requireTombstones(nowMs: number): void {
    const retentionMs = tombstoneRetentionMs(this.topic);
    if (this.checkpoint.targetOffset > 0 && nowMs - this.checkpoint.syncedMs > retentionMs)
      throw this.error(
        `the target's records are older than delete.retention.ms=${retentionMs}, so it may keep keys whose tombstones are gone; ${COPY_WHOLE}`,
      );
  }

  /**
   * Throws if the target has records between the checkpoint and `until` that this copy has not written. A group with a translated offset
   * would skip them. They may also be the very records that we are about to copy, brought there by another tool.
   */
  async requireNoOthersBefore(target: Side, until: number): Promise<void> {
    const { targetOffset } = this.checkpoint;
    if (until < targetOffset) throw this.error(`the target ends at offset ${until}, but had reached ${targetOffset}; ${COPY_WHOLE}`);
    // If we have copied records, the commit marker of our last transaction takes one more offset.
    if (until <= targetOffset + Number(targetOffset > this.sharedUntil)) return;
    const from = Math.max(targetOffset, await target.offset(this.inTarget, "start"));
    for await (const { hasRecords, header } of readRange(target, { ...this.inTarget, from, until }))
      if (hasRecords) throw this.error(`the target has records of its own from offset ${header.baseOffset} on; ${COPY_WHOLE}`);
  }
}
