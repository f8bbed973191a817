// A cluster does not tell whether a silent producer has stopped or only pauses. The finish judges that by the pauses between a topic's last
// records.
import { listOffsets, type PartitionRequest } from "@ottla/client/internal";
import { ProtocolError } from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import { recordsOf } from "../records/decode.ts";
import { type Range, readRange } from "../records/read.ts";
import { offsetIn, partitionsOf, type Side, type Topic } from "../side.ts";

/** A producer that writes less often than this is unlikely to write during a deploy. */
const HISTORY_MS = 3 * 3_600_000;
const OFFSETS_PER_TOPIC = 512;
const OFFSETS_PER_PARTITION_MIN = 16;
const PROBES = 120;
const PROBE_INTERVAL_MS = 5_000;
const REQUESTS_AT_ONCE = 8;
/** A producer counts as stopped once it has been silent for this many times its longest pause. */
export const PAUSES_UNTIL_STOPPED = 2;
/** A longer pause counts only if there is a second one, because it may have been an outage. */
export const SHORT_PAUSE_MS = 30_000;

export interface Pace {
  /** The longest pause of the producers that do not count as stopped yet; 0 if there are none. */
  readonly pauseMs: number;
  /** The wall time at which they all count as stopped, if the topic still has the {@link endOffsets}. */
  readonly stoppedMs: number;
  readonly endOffsets: readonly number[];
}

interface Write {
  readonly producerId: number;
  readonly timestamp: number;
  /** The write's partition may have records before this time that were not read. 0 if it has none. */
  readonly completeFromMs: number;
}

/** @returns by the topic's name
 * @throws ProtocolError */
export async function findPaces(source: Side, topics: readonly Topic[]): Promise<Map<string, Pace>> {
  const nowMs = source.clock.wallMs();
  const partitions = topics.flatMap(partitionsOf);
  const ends = await source.offsets(partitions, "end");
  const writes = await lastWrites(source, partitions, nowMs);
  const busy = topics.filter(({ name }) => writes.get(name)?.some(({ completeFromMs }) => completeFromMs > 0));
  const probed = await probePauses(source, busy, nowMs);
  return new Map(
    topics.map((topic) => {
      const all = writes.get(topic.name) ?? [];
      // A fast producer hides the pauses of a slow one, so each is judged alone. Short-lived producers show their pauses only together.
      const running = [all, ...Map.groupBy(all, ({ producerId }) => producerId).values()]
        .map((own) => {
          const fromMs = own.reduce((latest, { completeFromMs }) => Math.max(latest, completeFromMs), 0);
          const times = own.flatMap(({ timestamp }) => (timestamp < fromMs ? [] : timestamp)).sort((a, b) => a - b);
          const pauses = times.map((timeMs, at) => timeMs - (times[at - 1] ?? timeMs));
          const pauseMs = Math.max(longestOf(pauses), own === all ? longestOf(probed.get(topic.name) ?? []) : 0);
          return { pauseMs, stoppedMs: Math.min(nowMs, times.at(-1) ?? 0) + PAUSES_UNTIL_STOPPED * pauseMs };
        })
        .filter(({ stoppedMs }) => stoppedMs > nowMs);
      const pace = {
        pauseMs: Math.max(0, ...running.map(({ pauseMs }) => pauseMs)),
        stoppedMs: Math.max(0, ...running.map(({ stoppedMs }) => stoppedMs)),
        endOffsets: partitionsOf(topic).map((partition) => offsetIn(ends, partition)),
      };
      return [topic.name, pace];
    }),
  );
}

function longestOf(pausesMs: readonly number[]): number {
  const [longest = 0, second = 0] = pausesMs.toSorted((a, b) => b - a);
  return longest <= SHORT_PAUSE_MS ? longest : second;
}

/** @returns by the topic's name */
async function lastWrites(source: Side, partitions: readonly PartitionRequest[], nowMs: number): Promise<Map<string, Write[]>> {
  const stable = await source.offsets(partitions, "stable");
  const found = new Map<string, Write[]>();
  await forEachConcurrently(await firstRecordsFrom(source, partitions, nowMs - HISTORY_MS), REQUESTS_AT_ONCE, async (first) => {
    const { topic, partition } = first;
    const until = offsetIn(stable, first);
    const from = Math.max(
      first.offset,
      until - Math.max(OFFSETS_PER_PARTITION_MIN, Math.ceil(OFFSETS_PER_TOPIC / topic.partitions.length)),
    );
    const writes = await Array.fromAsync(writesIn(source, { topic, partition, from, until }));
    const completeFromMs = from > first.offset ? Math.min(...writes.map(({ timestamp }) => timestamp)) : 0;
    found.getOrInsert(topic.name, []).push(...writes.map((write) => ({ ...write, completeFromMs })));
  });
  return found;
}

async function* writesIn(source: Side, range: Range): AsyncGenerator<Omit<Write, "completeFromMs">> {
  for await (const batch of readRange(source, range)) {
    const { producerId, maxTimestamp } = batch.header;
    try {
      for (const { timestamp } of await recordsOf(batch, range, source.cluster.host.codecs)) yield { producerId, timestamp };
    } catch (error) {
      // The mirror also copies batches that it cannot decode.
      if (!(error instanceof ProtocolError)) throw error;
      yield { producerId, timestamp: maxTimestamp };
    }
  }
}

/** The last records of a busy topic may all belong to one burst. So this asks, for many times in the past, when the next record came.
 * @returns the pauses by the topic's name, each too short by up to one interval */
async function probePauses(source: Side, topics: readonly Topic[], nowMs: number): Promise<Map<string, number[]>> {
  const partitions = topics.flatMap(partitionsOf);
  const probes = Array.from({ length: PROBES }, (_, at) => ({
    timeMs: nowMs - (PROBES - at) * PROBE_INTERVAL_MS,
    nextMs: new Map<string, number>(),
  }));
  await forEachConcurrently(probes, REQUESTS_AT_ONCE, async ({ timeMs, nextMs }) => {
    for (const { topic, timestamp } of await firstRecordsFrom(source, partitions, timeMs))
      nextMs.set(topic.name, Math.min(timestamp, nextMs.get(topic.name) ?? Infinity));
  });
  const pausesOf = (name: string): number[] =>
    probes.flatMap(({ timeMs, nextMs }, at) => {
      // A pause begins where the previous probe has found an earlier record.
      const [previous, next] = [probes[at - 1]?.nextMs.get(name), nextMs.get(name)];
      return previous === undefined || next === undefined || previous === next ? [] : next - timeMs;
    });
  return new Map(topics.map(({ name }) => [name, pausesOf(name)]));
}

/** Leaves out the partitions without a record from that time on. */
async function firstRecordsFrom(
  { cluster, callLimits }: Side,
  partitions: readonly PartitionRequest[],
  timeMs: number,
): Promise<(PartitionRequest & { readonly offset: number; readonly timestamp: number })[]> {
  const requests = partitions.map((partition) => ({ ...partition, timestamp: timeMs }));
  return [...(await listOffsets(cluster, requests, 1, callLimits))].flatMap(([request, found]) => {
    if (found instanceof ProtocolError) throw found;
    return found.offset < 0 ? [] : { ...request, offset: found.offset, timestamp: found.timestamp };
  });
}
