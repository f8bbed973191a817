import { MirrorError } from "../errors.ts";
import { recordsOf } from "../records/decode.ts";
import { readRange } from "../records/read.ts";
import { isCompacted, offsetIn } from "../side.ts";
import type { PartitionBack } from "./partition.ts";
import { type BackOptions, BackWriter } from "./writer.ts";

/**
 * Copies what the source has committed by now in the partitions of one topic.
 * @throws MirrorError if the copy fails. If the source has deleted uncopied records, it throws only after copying the remaining ones.
 */
export async function copyTopic(options: BackOptions, partitions: readonly PartitionBack[]): Promise<void> {
  const { source, target } = options.route;
  const syncedMs = source.clock.wallMs();
  const inTarget = partitions.map((back) => back.inTarget);
  const [starts, ends, targetEnds] = await Promise.all([
    source.offsets(partitions, "start"),
    source.offsets(partitions, "stable"),
    target.offsets(inTarget, "end"),
  ]);

  // All partitions are checked before the first write. Aborting later would not be enough, because consumers with Kafka's default isolation
  // level also read aborted records.
  const due: PartitionBack[] = [];
  const writer = new BackWriter(options);
  for (const back of partitions) {
    if (back.sharedUntil === Infinity) continue;
    const [end, targetEnd] = [offsetIn(ends, back), offsetIn(targetEnds, back.inTarget)];
    if (targetEnd === 0 && back.checkpoint.targetOffset > 0 && target.cluster.topicIds.byId(back.inTarget.topic.id)?.isMadeUp === true)
      await restart(options, back, syncedMs);
    const { sourceOffset, targetOffset } = back.checkpoint;
    if (offsetIn(starts, back) <= sourceOffset) await back.requireHistory(source, end);
    // If nothing is left to copy, producers may already write to the target's partition, so records after the copied ones are allowed.
    await back.requireNoOthersBefore(target, end > sourceOffset ? targetEnd : Math.min(targetEnd, targetOffset));
    if (end > sourceOffset) due.push(back);
    else if (isCompacted(back.topic) && sourceOffset > 0) writer.complete(back, { ...back.checkpoint, syncedMs });
  }

  const losses: string[] = [];
  for (const back of due) {
    const { topic, partition, checkpoint } = back;
    const range = { topic, partition, from: Math.max(offsetIn(starts, back), checkpoint.sourceOffset), until: offsetIn(ends, back) };
    if (range.from > checkpoint.sourceOffset && checkpoint.sourceOffset > 0)
      losses.push(`${checkpoint.sourceOffset} to ${range.from - 1} of partition ${partition}`);
    let sourceEpoch = -1;
    for await (const batch of readRange(source, range)) {
      sourceEpoch = batch.header.leaderEpoch;
      if (batch.followsCompaction) back.requireTombstones(source.clock.wallMs());
      for (const record of await recordsOf(batch, range, source.cluster.host.codecs)) {
        if (writer.isFull) await writer.flush();
        writer.add(back, record, batch.header);
      }
    }
    writer.complete(back, { sourceOffset: range.until, sourceEpoch, syncedMs });
  }
  await writer.flush();
  if (losses.length > 0)
    throw new MirrorError("RECORDS_DELETED", `the source had deleted offsets ${losses.join(", ")}; the rest is copied`);
}

/**
 * Starts the copy of a partition over, because the target's topic was created again. On a Kafka without topic ids, the only sign of that is
 * an end offset that has returned to 0.
 */
async function restart({ producer, map }: BackOptions, back: PartitionBack, syncedMs: number): Promise<void> {
  const checkpoint = { sourceOffset: 0, sourceEpoch: -1, targetOffset: 0, syncedMs };
  await producer.transaction((transaction) => map.add(transaction, back.key, { ...checkpoint, runs: [] }));
  back.moveTo(checkpoint);
}
