import type { OffsetQuery, Ottla, TopicPartition } from "@ottla/client";
import { findTailOffsets } from "./last-records.ts";
import type { Position } from "./position.ts";
import { type Isolation, offsetsAt } from "./end-offsets.ts";
import { offsetsAtTime } from "./time-offsets.ts";

/** The offset where reading begins in each partition, in the order of `partitions`.
 * @param warn called for each partition that does not hold the requested offset */
export async function findStartOffsets(
  ottla: Ottla,
  partitions: readonly TopicPartition[],
  from: Position,
  { signal, isolation }: { signal: AbortSignal; isolation: Isolation },
  warn: (text: string) => void,
): Promise<number[]> {
  const admin = ottla.admin();
  const list = async (at: OffsetQuery["at"], options: { isolation?: Isolation } = {}): Promise<number[]> =>
    (await offsetsAt(admin, partitions, at, { signal, ...options })).map(({ offset }) => offset);
  switch (from.kind) {
    case "beginning":
      return list("earliest");
    case "end":
      return list("latest", { isolation });
    case "offset": {
      const [starts, ends] = await Promise.all([list("earliest"), list("latest")]);
      return partitions.map(({ topic, partition }, at) => {
        const [start, end] = [starts[at] ?? 0, ends[at] ?? 0];
        if (from.offset > end)
          warn(`Partition ${topic}/${partition} ends at ${end}, before --from ${from.offset}; reading starts at its end`);
        if (from.offset < start)
          warn(`Partition ${topic}/${partition} begins at ${start}, after --from ${from.offset}; reading starts there`);
        return Math.min(Math.max(from.offset, start), end);
      });
    }
    case "last":
      return findTailOffsets(ottla, partitions, from.count, { signal, isolation });
    case "time": {
      const ends = await offsetsAt(admin, partitions, "latest", { signal });
      return (await offsetsAtTime(ottla, ends, from.timestamp, { signal, isolation })).map(({ offset }) => offset);
    }
  }
}
