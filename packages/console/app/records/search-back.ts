import { type SearchProgress, readRecords, type DisplayRecord } from "./record-store.ts";

/** How many of the newest records of each partition are shown, and searched first. */
export const NEWEST_COUNT = 50;

/** Searches a topic from its newest records back to its first: the last 50 of each partition, then ten times as many, and so on.
 * @param path the URL path of the topic's records
 * @param conditions which records are wanted, as parameters of the HTTP API
 * @param onProgress receives how many offsets were searched, out of (`of`) those in the ranges that were requested so far
 * @throws Error when the node refuses, or the connection breaks */
export async function* searchBack(
  path: string,
  conditions: URLSearchParams,
  signal: AbortSignal,
  onProgress: (progress: SearchProgress) => void,
): AsyncGenerator<DisplayRecord[]> {
  /** The lowest offset of a match in each partition. */
  const lowestOffsets = new Map<number, number>();
  let searched = 0;
  // `from` and `until` count back from the end of each partition: the ranges are 50 to 0, 500 to 50, and so on, until one is empty.
  for (let [until, from] = [0, NEWEST_COUNT]; ; [until, from] = [from, from * 10]) {
    const range = new URLSearchParams({ from: `-${from}`, ...(until === 0 ? {} : { until: `-${until}` }), progress: "true" });
    let rangeSize = 0;
    const onRangeProgress = (part: SearchProgress): void => {
      rangeSize = part.of;
      onProgress({ searched: searched + part.searched, of: searched + part.of });
    };
    const lowestBeforeRange = new Map(lowestOffsets);
    for await (const records of readRecords(`${path}?${range.toString()}&${conditions.toString()}`, signal, onRangeProgress)) {
      // The range is relative to the end of the partition, so new records shift it, and it may include records that were searched before.
      const unseen = records.filter(({ partition, offset }) => offset < (lowestBeforeRange.get(partition) ?? Infinity));
      for (const { partition, offset } of unseen) lowestOffsets.set(partition, Math.min(offset, lowestOffsets.get(partition) ?? Infinity));
      if (unseen.length > 0) yield unseen;
    }
    if (rangeSize === 0) return;
    searched += rangeSize;
  }
}
