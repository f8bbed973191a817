// Finds the offset at which the copy of a partition continues, and checks that the copy still agrees with the source.
import { forEachConcurrently } from "@ottla/runtime";
import { MirrorError } from "../errors.ts";
import { requireSameTail } from "../records/compare-tail.ts";
import { DivergedError } from "../records/plan-import.ts";
import type { Route } from "../route.ts";
import { offsetIn } from "../side.ts";
import { importBatches } from "./import.ts";
import type { PartitionCopy } from "./partition-copy.ts";
import { type Bounds, SourceStarts } from "./source-start.ts";

const TAIL_FETCH_BYTES = 64 * 1024;
const CONCURRENCY = 4;

/** @param onDone called for each partition once it is located, or the attempt to locate it has failed */
export async function locate(
  route: Route,
  partitions: readonly PartitionCopy[],
  onDone: (partition: PartitionCopy) => void,
): Promise<void> {
  const { source, target } = route;
  // We read the start offsets first, then the target's end offsets, and the source's end offsets last, because a second mirror may be
  // copying meanwhile. If we read the source's end earlier, for example, that mirror could copy newer records before we read the target's
  // end. The target would then seem to have records that the source has lost.
  const [sourceStarts, targetStarts] = await Promise.all([source.offsets(partitions, "start"), target.offsets(partitions, "start")]);
  const probes = partitions.map(({ topic, partition }) => ({ topic, partition, expectedEndOffset: 0, batches: new Uint8Array() }));
  const targetEnds = await importBatches(target, probes);
  const sourceEnds = await source.offsets(partitions, "end");
  const starts = new SourceStarts(route);
  await forEachConcurrently(partitions, CONCURRENCY, async (each) => {
    try {
      const original = { start: offsetIn(sourceStarts, each), end: offsetIn(sourceEnds, each) };
      await continueAt(route, starts, each, original, { end: offsetIn(targetEnds, each), start: offsetIn(targetStarts, each) });
    } catch (error) {
      each.fail(error);
    }
    onDone(each);
  });
}

async function continueAt(route: Route, starts: SourceStarts, each: PartitionCopy, original: Bounds, copy: Bounds): Promise<void> {
  const { topic, partition } = each;
  const leaderEpoch = route.source.cluster.metadata.partition(topic.id, partition)?.leaderEpoch;
  // This is not a DivergedError, which would stop the topic for good: a leader that does not know yet that it was replaced also reports too
  // low an end.
  if (original.end < copy.end) throw new MirrorError("DIVERGED", truncatedText(original.end, copy.end));
  const range = { topic, partition, from: copy.start, until: copy.end, maxBytes: TAIL_FETCH_BYTES };
  let isEmpty = copy.end === 0;
  if (original.start > copy.end) {
    const reason = await starts.whyMayContinue(each.owner.pair, partition, copy);
    if (reason === null)
      throw new DivergedError(`the source has deleted offsets ${copy.end} to ${original.start - 1} before they were copied`);
    if (reason === "first copy") {
      // The copied records are deleted before the next import, so that no consumer reads them and then skips the missing ones unawares.
      await route.target.admin.deleteRecords([{ topic: topic.name, partition, before: copy.end }], route.target.limits);
      each.owner.wasOvertaken = true;
    }
    isEmpty ||= reason !== "repartition";
  }
  const lastEpoch = await requireSameTail(route, topic, { ...range, from: Math.max(original.start, copy.start) });
  each.onLocated({ endOffset: copy.end, offset: original.start, lastEpoch, leaderEpoch, isEmpty }, original.end);
}

export function truncatedText(sourceEnd: number, copyEnd: number): string {
  return `the source has lost records that were copied: it ends at offset ${sourceEnd}, and the copy at ${copyEnd}`;
}
