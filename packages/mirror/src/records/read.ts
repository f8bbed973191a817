// Reads committed batches without decoding them.
import { AbortedRecords, errorOfResponse, type PartitionRequest, requestFromLeaders } from "@ottla/client/internal";
import { assert, batches, detachBatch, type ImportedBatch, isGapMarker, type pb, ProtocolError } from "@ottla/protocol";
import { type AdaptiveWindow, createChildSignal, delay } from "@ottla/runtime";
import { isCompacted, type Side, type Topic } from "../side.ts";

const READ_COMMITTED = 1;
/** How long a broker may be silent during a fetch. */
const FETCH_TIMEOUT_MS = 30_000;
const MIN_FETCH_BYTES = 64 << 10;
export const MAX_FETCH_BYTES = 4 << 20;
const MAX_WAIT_MS = 250;
const EMPTY_FETCHES_OF_GAP = 12;
/** Matches the names of topic settings that only brokers with another storage engine than Apache Kafka's have. */
const OF_OTHER_STORAGE = /^(?:redpanda|warpstream|automq|confluent\.tier)\./;
/** Topic settings by which we recognize Apache Kafka before 3.6, where `remote.storage.enable` is not listed. */
const OF_OLD_KAFKA = ["message.format.version", "preallocate"];

export interface Position extends PartitionRequest {
  readonly offset: number;
  /** The leader epoch of the batch before the offset, by which the leader notices a truncation (KIP-320). */
  readonly lastEpoch: number | undefined;
}

export interface ReadBatch extends ImportedBatch {
  /**
   * False for an aborted batch, a transaction marker or an empty batch. If it is true, `bytes` is ready for the target: its producer id has
   * been cleared, although `header` still has the id.
   */
  readonly hasRecords: boolean;
  /** Whether compaction has removed records from this batch, or from the offsets just before it. */
  readonly followsCompaction: boolean;
}

/**
 * The size of the next fetch: the free room in the window, which limits the bytes in flight to what the link can carry, but at least enough
 * to be worth a request.
 */
export function nextFetchBytes(window: AdaptiveWindow): number {
  return Math.max(MIN_FETCH_BYTES, window.roomBytes);
}

/**
 * Sends one fetch to the given broker, without retries.
 * @throws ProtocolError
 */
export async function fetchFrom(
  { cluster }: Side,
  node: number,
  positions: readonly Position[],
  { maxBytes, signal }: { readonly maxBytes: number; readonly signal: AbortSignal | undefined },
): Promise<pb.FetchedPartition[]> {
  const connection = cluster.connection(node);
  if (connection === undefined) throw new ProtocolError("LEADER_NOT_AVAILABLE", "the partition has no reachable leader");
  const partitions = positions.map(({ topic, partition, offset, lastEpoch }) => {
    const leaderEpoch = cluster.metadata.partition(topic.id, partition)?.leaderEpoch ?? -1;
    return { topicId: topic.idBytes, partition, fetchOffset: offset, maxBytes, leaderEpoch, lastEpoch, fromLeader: true };
  });
  const request = { maxWaitMs: MAX_WAIT_MS, minBytes: 1, maxBytes, isolation: READ_COMMITTED, rack: "", partitions };
  using child = createChildSignal(signal);
  const limits = { what: "Fetch", timeoutMs: FETCH_TIMEOUT_MS, suspectAfterMs: 10 * MAX_WAIT_MS, signal: child.signal };
  const response = await connection.transport.fetch(() => request, limits);
  if (response.errorCode !== 0) throw errorOfResponse(response);
  return response.partitions;
}

/**
 * Fetches from the partition's leader, with retries. It asks for less than `maxBytes` if the link is slow.
 * @throws ProtocolError
 */
export async function fetchAt(
  side: Side,
  { topic, partition }: PartitionRequest,
  offset: number,
  maxBytes: number,
): Promise<pb.FetchedPartition> {
  const send = async (
    positions: readonly Position[],
    { node = -1, signal }: { node?: number; signal?: AbortSignal | undefined },
  ): Promise<pb.FetchedPartition[]> => {
    const { clock, fetchWindow: window } = side;
    const transfer = window.begin(Math.min(maxBytes, nextFetchBytes(window)), clock.monotonicMs());
    let fetched: pb.FetchedPartition[] = [];
    try {
      fetched = await fetchFrom(side, node, positions, { maxBytes: transfer.bytes, signal });
    } finally {
      const bytes = fetched[0]?.records.length ?? 0;
      if (bytes > 0) window.complete(transfer, clock.monotonicMs(), bytes);
      else window.abandon(transfer);
    }
    if (fetched.length === 0) throw new ProtocolError("REQUEST_TIMED_OUT", "the broker throttles this client");
    return fetched;
  };
  const [found] = (
    await requestFromLeaders(side.cluster, [{ topic, partition, offset, lastEpoch: undefined }], send, side.limits)
  ).values();
  assert(found !== undefined, "each request has a result");
  if (found instanceof ProtocolError) throw found;
  return found;
}

/** @throws ProtocolError CORRUPT_MESSAGE */
export function* batchesOf(fetched: pb.FetchedPartition, from: number): Generator<ReadBatch> {
  const aborted = new AbortedRecords(fetched.aborted);
  let nextOffset = from;
  for (const { header, bytes } of batches(fetched.records)) {
    const isSkipped = aborted.has(header) || header.isControl;
    if (header.lastOffset < nextOffset) continue;
    // `detachBatch` checks the CRC, so it is called for skipped batches too. Otherwise a damaged header could make us skip committed
    // records.
    detachBatch(bytes, header);
    const followsCompaction =
      header.baseOffset > nextOffset || isGapMarker(header) || (!isSkipped && header.recordCount <= header.lastOffsetDelta);
    yield { header, bytes, hasRecords: !isSkipped && header.recordCount > 0, followsCompaction };
    nextOffset = header.lastOffset + 1;
  }
}

/**
 * Whether repeated empty fetches prove that a partition has no batch between the fetch offset and the last stable offset. That happens when
 * Kafka's log cleaner has removed the last batch (KAFKA-17076). The proof holds only for Apache Kafka without tiered storage, which sends
 * at least one batch if there is any. Other brokers may send nothing although they have batches.
 */
export function endsInGap({ cluster }: Side, topic: Topic | PartitionRequest["topic"], emptyFetches: number): boolean {
  if (emptyFetches < EMPTY_FETCHES_OF_GAP || !("settings" in topic)) return false;
  return !cluster.isOttla && isCompacted(topic) && isOnKafkasDisk(topic.settings);
}

export function isOnKafkasDisk(settings: Topic["settings"]): boolean {
  if ([...settings.keys()].some((name) => OF_OTHER_STORAGE.test(name))) return false;
  const tiering = settings.get("remote.storage.enable");
  return tiering === undefined ? OF_OLD_KAFKA.every((name) => settings.has(name)) : tiering === "false";
}

export interface Range extends PartitionRequest {
  readonly from: number;
  /** At most the last stable offset. */
  readonly until: number;
  readonly maxBytes?: number;
}

/**
 * Yields the batches that overlap the range. If no batch covers the range's last offsets, the next batch after them is yielded too.
 * @throws ProtocolError if a fetch fails, or if the leader sends no batch within the request timeout
 */
export async function* readRange(
  side: Side,
  { topic, partition, from, until, maxBytes = MAX_FETCH_BYTES }: Range,
): AsyncGenerator<ReadBatch> {
  const { cluster, clock, limits } = side;
  let progressMs = clock.monotonicMs();
  for (let offset = from, emptyFetches = 0; offset < until;) {
    const before = offset;
    const fetched = await fetchAt(side, { topic, partition }, offset, maxBytes);
    emptyFetches = fetched.records.length === 0 && fetched.lastStableOffset >= until ? emptyFetches + 1 : 0;
    if (endsInGap(side, topic, emptyFetches)) return;
    for (const batch of batchesOf(fetched, offset)) {
      if (offset >= until) return;
      yield batch;
      offset = batch.header.lastOffset + 1;
    }
    if (offset > before) progressMs = clock.monotonicMs();
    else if (clock.monotonicMs() - progressMs < cluster.requestTimeoutMs) await delay(clock, 10, limits.signal);
    else throw new ProtocolError("REQUEST_TIMED_OUT", `${topic.name}-${partition} sends no committed records from offset ${offset} on`);
  }
}

/** Whether compaction has removed records from the range, as far as its first `maxBytes` tell.
 * @throws ProtocolError */
export async function hasCompactedRecords(side: Side, range: Range, maxBytes: number): Promise<boolean> {
  let [offset, readBytes] = [range.from, 0];
  for await (const { header, bytes, followsCompaction } of readRange(side, range)) {
    if (followsCompaction) return true;
    readBytes += bytes.length;
    if (readBytes >= maxBytes) return false;
    offset = header.lastOffset + 1;
  }
  return offset < range.until;
}
