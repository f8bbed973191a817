import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { batches, ProtocolError } from "@ottla/protocol";
import type { FinalRead, ReplicaDump } from "@ottla/simulator";

/** What the replicas of one topic hold, read from the files of nodes that have been stopped.
 * @param topicId 32 hex digits, which name the directories of its partitions
 * @param flippedBits how many replicas may be damaged in a place that nobody has read since: a node finds it when it serves it. Such a
 * replica is compared up to there */
export async function dumpReplicas(
  dataDirs: readonly string[],
  topicId: string,
  drains: readonly FinalRead[],
  flippedBits: number,
): Promise<ReplicaDump[]> {
  let damageLeft = flippedBits;
  const dumps: ReplicaDump[] = [];
  for (const dataDir of dataDirs)
    for (const { partition, endOffset } of drains) {
      const directory = join(dataDir, "log", `${topicId}-${partition}`);
      const files = (await readdir(directory).catch(() => [])).filter((name) => name.endsWith(".log")).toSorted();
      if (files.length === 0) continue;
      const held: { baseOffset: number; lastOffset: number; hash: string }[] = [];
      // All replicas were in sync before the end: each had reached the end that the drain saw.
      let highWatermark = endOffset;
      try {
        for (const file of files)
          for (const { header } of batches(await readFile(join(directory, file))))
            held.push({ baseOffset: header.baseOffset, lastOffset: header.lastOffset, hash: `${header.leaderEpoch}/${header.crc}` });
      } catch (error) {
        if (!(error instanceof ProtocolError) || damageLeft === 0) throw error;
        damageLeft -= 1;
        highWatermark = (held.at(-1)?.lastOffset ?? -1) + 1;
      }
      // A segment is named after its first offset.
      dumps.push({ node: dataDir, partition, highWatermark, startOffset: Number.parseInt(files[0] ?? "0", 10), batches: held });
    }
  return dumps;
}
