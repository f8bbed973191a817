// A read_committed reader cannot get past an open transaction, not even to the acknowledged records of other producers. A read that ends
// therefore waits a moment for such transactions, and says so if one stays open.
import { type Clock, delay, errorLogger } from "@ottla/runtime";
import type { TopicPartitionOffset } from "../../records.ts";
import { LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import type { AssignmentOptions } from "../assign/assignment.ts";
import { offsetsAt } from "./locate.ts";
import type { Partition } from "./partition.ts";

/** The pauses between the requests, half a second in all. The first one repeats at once, because the log may merely have grown. */
const PAUSES_MS = [0, 20, 40, 80, 160, 200];
const NAMED_PARTITIONS_MAX = 3;

/** Lists the last stable offsets until each has reached its wanted offset, or the wait is over.
 * @param list returns the offsets in the order of `wanted`
 * @returns the last listing, and those of its offsets at which an open transaction still holds the read back */
export async function waitForStableEnds<T extends { readonly offset: number }>(
  clock: Clock,
  wanted: readonly T[] | Promise<readonly T[]>,
  list: () => Promise<readonly T[]>,
  signal: AbortSignal,
): Promise<{ ends: readonly T[]; heldBack: T[] }> {
  const [targets, first] = await Promise.all([wanted, list()]);
  const isHeldBack = ({ offset }: T, at: number): boolean => offset < (targets[at]?.offset ?? 0);
  let ends = first;
  for (const pauseMs of PAUSES_MS) {
    if (!ends.some(isHeldBack)) break;
    await delay(clock, pauseMs, signal);
    ends = await list();
  }
  return { ends, heldBack: ends.filter(isHeldBack) };
}

/** What every interface tells a reader whom open transactions hold back; null if there are none.
 * @param heldBack the last stable offsets of the partitions concerned */
export function openTransactionNotice(heldBack: readonly TopicPartitionOffset[]): string | null {
  if (heldBack.length === 0) return null;
  const named = heldBack
    .slice(0, NAMED_PARTITIONS_MAX)
    .map(({ topic, partition, offset }) => `${topic}/${partition} from offset ${offset}`);
  const others = heldBack.length > named.length ? `, and ${heldBack.length - named.length} more` : "";
  return `Records that wait for the end of an open transaction are not read: ${named.join(", ")}${others}. ottla transaction list --open shows it`;
}

/** The offsets at which a consumer with `until: "end"` stops.
 * @throws ConsumeError */
export async function findReadEnds(
  { cluster, settings }: Pick<AssignmentOptions, "cluster" | "settings">,
  partitions: readonly Partition[],
  signal: AbortSignal,
): Promise<Map<Partition, number>> {
  const requests = partitions.map((partition) => ({ partition, timestamp: LATEST_TIMESTAMP }));
  if (settings.isolation === 0 || settings.expectsOpenTransactions) return await offsetsAt(cluster, requests, settings.isolation, signal);
  const list = async (isolation: 0 | 1): Promise<{ source: Partition; offset: number }[]> => {
    const offsets = await offsetsAt(cluster, requests, isolation, signal);
    return partitions.map((source) => ({ source, offset: offsets.get(source) ?? 0 }));
  };
  const { ends, heldBack } = await waitForStableEnds(cluster.host.clock, list(0), () => list(1), signal);
  const notice = openTransactionNotice(
    heldBack.map(({ source, offset }) => ({ topic: source.topic.name, partition: source.partition, offset })),
  );
  // An open transaction is no fault. But the default logger shows only errors, as process warnings, and the reader must learn of the gap.
  const level = cluster.logger === errorLogger ? "error" : "info";
  if (notice !== null) cluster.logger[level]({ group: settings.group, code: "OPEN_TRANSACTION" }, notice);
  return new Map(ends.map(({ source, offset }) => [source, offset]));
}
