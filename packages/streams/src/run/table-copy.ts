import type { Ottla, TopicPartitionOffset } from "@ottla/client";
import { delay } from "@ottla/host";
import type { Input } from "../task/input.ts";
import type { ProcessParts } from "../task/process-parts.ts";

const POLL_MS = 100;
/** After this long without progress, checks whether only markers and aborted records are left, whose offsets may never be committed. */
const STALLED_MS = 3_000;

export interface TableCopyOptions extends Pick<ProcessParts, "ottla" | "clock" | "id"> {
  /** The table's topic. */
  readonly source: { readonly topic: string; readonly partitions: number };
  /** A partition of the internal topic to which the program copies the table's records. */
  readonly input: Input;
  readonly signal: AbortSignal;
}

/**
 * Makes a task's other inputs wait until the records that a table's topic has now have passed through its internal topic. Otherwise a
 * stream would be joined with a table that is not loaded yet.
 */
export async function awaitTableCopy({ ottla, clock, id, source, input, signal }: TableCopyOptions): Promise<void> {
  input.isBeingFilled = true;
  const admin = ottla.admin();
  const partitions = Array.from({ length: source.partitions }, (_, partition) => ({ topic: source.topic, partition }));
  const ends = await admin.listOffsets(
    partitions.map((partition) => ({ ...partition, at: "latest" })),
    { isolation: "read_committed", signal },
  );
  let [fewestLeft, progressMs] = [Infinity, 0];
  for (;;) {
    const committed = new Map(
      (await admin.fetchGroupOffsets(id, partitions, { signal })).map(({ partition, offset }) => [partition, offset]),
    );
    const left = ends.reduce((sum, { partition, offset }) => sum + Math.max(0, offset - (committed.get(partition) ?? 0)), 0);
    if (left < fewestLeft) [fewestLeft, progressMs] = [left, clock.monotonicMs()];
    if (left === 0) break;
    if (clock.monotonicMs() - progressMs >= STALLED_MS) {
      const positions = partitions.map((each) => ({ ...each, offset: Math.max(0, committed.get(each.partition) ?? 0) }));
      if (!(await hasRecordsFrom(ottla, positions))) break;
      progressMs = clock.monotonicMs();
    }
    await delay(clock, POLL_MS, signal);
  }
  for (const { offset } of await admin.listOffsets([{ topic: input.topic, partition: input.partition, at: "latest" }], { signal }))
    input.endOffset = Math.max(input.endOffset, offset);
  input.isBeingFilled = false;
}

async function hasRecordsFrom(ottla: Ottla, positions: TopicPartitionOffset[]): Promise<boolean> {
  await using consumer = ottla.consumer({
    assign: positions,
    until: "end",
    expectsOpenTransactions: true,
    expectsDeletedRecords: true,
    includesSentBack: true,
  });
  for await (const { records } of consumer.batches()) if (records.length > 0) return true;
  return false;
}
