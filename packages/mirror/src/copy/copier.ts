import { errorOfResponse } from "@ottla/client/internal";
import { assert, type pb } from "@ottla/protocol";
import { AdaptiveWindow, backoffMs, delay, getOrCreate } from "@ottla/runtime";
import { MirrorError } from "../errors.ts";
import { DivergedError, type Import, planImport } from "../records/plan-import.ts";
import { batchesOf, endsInGap, fetchFrom, MAX_FETCH_BYTES, nextFetchBytes } from "../records/read.ts";
import type { Route } from "../route.ts";
import { keyOf, keyOfResponse, offsetIn } from "../side.ts";
import { importBatches, requireImportable } from "./import.ts";
import { locate } from "./locate.ts";
import type { Located, PartitionCopy } from "./partition-copy.ts";

/**
 * The most transfers (see {@link Copier}) that run at once for one broker of the source. With three, the first can import its records while
 * the second fetches, and the third waits for new records of idle partitions.
 */
const TRANSFERS_PER_BROKER = 3;
/**
 * The most bytes of records that all transfers hold together, whatever the number of brokers and partitions. A larger batch is still
 * fetched whole.
 */
const BUFFER_BYTES = 12 << 20;
const PARTITIONS_PER_REQUEST = 5_000;
/** After this many empty fetches in a row, which take about half a minute, the partition is reported as stalled. */
const EMPTY_FETCHES_OF_STALL = 120;
/**
 * The most partitions with a backlog that one fetch asks for. A few such partitions fill a response, so asking for more only costs time.
 */
const BACKLOGS_PER_FETCH = 64;
/**
 * After this many responses that only other partitions have filled, a partition is fetched without those other partitions. That shows
 * whether the source has any records for it.
 */
const MAX_PASSED_OVER = 100;
const RETRY = { firstMs: 50, maxMs: 2_000 };

interface PlannedImport extends Import {
  readonly from: Located;
}

/** The transfers from one broker of the source. */
interface Lane {
  running: number;
  /**
   * Limits the bytes in flight for partitions with a backlog. A transfer counts from the start of its fetch to the end of its import, so
   * the window adapts to the slower of the links to the source and the target. Fetches without a backlog do not count, because they may
   * wait for new records.
   */
  readonly window: AdaptiveWindow;
}

/**
 * Copies the batches of all partitions. A "transfer" is one fetch from a broker of the source, followed by the import of the fetched
 * batches: the request that appends them to the target at their original offsets.
 */
export class Copier {
  copiedBytes = 0;
  readonly #route: Route;
  readonly #bytesPerSecond: number;
  /** The partitions that are not being transferred, located or delayed after a failure. The longest waiting one comes first. */
  readonly #ready = new Set<PartitionCopy>();

  /** By the id of the source's broker. */
  readonly #lanes = new Map<number, Lane>();
  #isLocating = false;
  #isScheduled = false;
  /** The monotonic time until which the next transfer must wait, so that the copy stays within `bytesPerSecond`. */
  #throttledUntilMs = 0;

  /** The copier works until the source's abort signal fires. */
  constructor(route: Route, bytesPerSecond: number) {
    this.#route = route;
    this.#bytesPerSecond = bytesPerSecond;
  }

  add(partition: PartitionCopy): void {
    this.#ready.add(partition);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#route.source.clock.soon(() => {
      this.#isScheduled = false;
      if (!this.#route.source.limits.signal.aborted) this.#startWork();
    });
  }

  #startWork(): void {
    const { metadata } = this.#route.source.cluster;
    for (const each of this.#ready) if (!each.owner.isActive) this.#ready.delete(each);
    const byLeader = Map.groupBy(this.#ready, ({ state, topic, partition }) =>
      state.kind === "unlocated" ? null : (metadata.partition(topic.id, partition)?.leader ?? -1),
    );
    for (const [node, all] of byLeader) {
      if (node === null ? this.#isLocating : isFull(this.#laneOf(node))) continue;
      const starved = node === null ? [] : all.filter(({ source }) => source.passedOver >= MAX_PASSED_OVER);
      if (starved.length > 0) this.#schedule();
      const due = starved.length > 0 ? starved : all;
      const partitions = due.slice(0, Math.min(PARTITIONS_PER_REQUEST, node === null ? due.length : this.#countToFetch(due)));
      for (const each of partitions) this.#ready.delete(each);
      void (node === null ? this.#locate(partitions) : this.#transfer(node, partitions));
    }
  }

  /**
   * How many of the partitions, counted from the first, go into the next fetch. The others do not wait long, because the source responds
   * immediately to a fetch that includes a partition with a backlog.
   */
  #countToFetch(partitions: readonly PartitionCopy[]): number {
    let backlogs = 0;
    for (const [at, each] of partitions.entries()) if (each.hasBacklog && ++backlogs === BACKLOGS_PER_FETCH) return at + 1;
    return partitions.length;
  }

  async #locate(partitions: readonly PartitionCopy[]): Promise<void> {
    this.#isLocating = true;
    await locate(this.#route, partitions, (each) => (each.state.kind === "unlocated" ? this.#addLater(each) : this.add(each))).catch(
      (error: unknown) => {
        for (const each of partitions) this.#retry(each, error);
      },
    );
    this.#isLocating = false;
    this.#schedule();
  }

  async #transfer(node: number, partitions: readonly PartitionCopy[]): Promise<void> {
    const { clock } = this.#route.source;
    const lane = this.#laneOf(node);
    const { window } = lane;
    const hasBacklog = partitions.some((each) => each.hasBacklog);
    const maxBytes = Math.min(nextFetchBytes(window), this.#maxFetchBytes(lane, hasBacklog));
    const transfer = hasBacklog ? window.begin(maxBytes, clock.monotonicMs()) : null;
    lane.running++;
    const importedBytes = await this.#import(await this.#fetch(node, partitions, maxBytes), window);
    lane.running--;
    if (transfer !== null && importedBytes > 0) window.complete(transfer, clock.monotonicMs(), importedBytes);
    else if (transfer !== null) window.abandon(transfer);
    this.#schedule();
  }

  #laneOf(node: number): Lane {
    return getOrCreate(this.#lanes, node, () => ({ running: 0, window: new AdaptiveWindow({ maxBytes: BUFFER_BYTES }) }));
  }

  /** Returns the planned imports. A partition that has nothing to import goes back into the queue. */
  async #fetch(node: number, partitions: readonly PartitionCopy[], maxBytes: number): Promise<Map<PartitionCopy, PlannedImport>> {
    const { source } = this.#route;
    const imports = new Map<PartitionCopy, PlannedImport>();
    const positions = partitions.map((each) => {
      const { topic, partition, state } = each;
      assert(state.kind === "located", "only a located partition is fetched");
      return { topic, partition, offset: state.offset, lastEpoch: state.lastEpoch, each, from: state };
    });
    let responses: Map<string, pb.FetchedPartition>;
    try {
      const fetched = await fetchFrom(source, node, positions, { ...source.limits, maxBytes });
      responses = new Map(fetched.map((each) => [keyOfResponse(each), each]));
      await this.#throttle(fetched.reduce((sum, { records }) => sum + records.length, 0));
    } catch (error) {
      for (const each of partitions) this.#retry(each, error);
      return imports;
    }
    const isEmpty = [...responses.values()].every(({ records }) => records.length === 0);
    for (const { each, from } of positions)
      try {
        // While Kafka throttles a client, its responses have no partitions. A missing partition is therefore just fetched again.
        const fetched = responses.get(keyOf(each));
        const planned = fetched === undefined ? null : this.#plan(each, from, fetched, isEmpty);
        if (planned === null) this.add(each);
        else imports.set(each, { ...planned, from });
      } catch (error) {
        this.#retry(each, error);
      }
    return imports;
  }

  #plan(each: PartitionCopy, from: Located, fetched: pb.FetchedPartition, hadRoom: boolean): Import | null {
    const { source, target } = this.#route;
    if (fetched.errorCode !== 0) {
      const error = errorOfResponse(fetched);
      if (error.error === "OFFSET_OUT_OF_RANGE") each.locateAgain();
      throw error;
    }
    // The logs diverge at `divergesAt` or earlier. After two unclean elections, `divergesAt` may even be beyond the copy's end, so the
    // message names the last copied offset at most.
    if (fetched.divergesAt !== undefined)
      throw new DivergedError(
        `the source has lost records that were copied, from offset ${Math.min(fetched.divergesAt, from.offset - 1)} or an earlier one on`,
      );
    // Without the epoch of the last copied batch, a new leader of the source cannot check that it has the copied records. So the two sides
    // are compared again.
    if (
      from.lastEpoch === undefined &&
      from.leaderEpoch !== source.cluster.metadata.partition(each.topic.id, each.partition)?.leaderEpoch
    ) {
      each.locateAgain();
      return null;
    }
    each.onFetched(from, fetched, hadRoom);
    const { emptyFetches } = each.source;
    // If the copy ends below the source's log start offset, we fill the offsets between them with empty batches. But the source's first
    // batch may begin below its log start offset, so we fill them only once we have that batch, or know that the source has no batch.
    const isGap = endsInGap(source, each.topic, emptyFetches);
    const emptyUntil = isGap || fetched.highWatermark === from.offset ? fetched.lastStableOffset : from.endOffset;
    if (fetched.records.length === 0 && emptyUntil <= from.endOffset) {
      if (emptyFetches > EMPTY_FETCHES_OF_STALL)
        throw new MirrorError(
          "INCOMPLETE",
          `the source sends no records from offset ${from.offset} on; if compaction has removed all of them, write one more record to this partition in the source`,
        );
      if (fetched.lastStableOffset <= from.offset) each.onIdle();
      return null;
    }
    const planned = planImport(batchesOf(fetched, from.offset), from.endOffset, emptyUntil);
    if (!from.isEmpty && (planned.missesRecords || isGap)) each.owner.requireTombstones(source.clock.wallMs());
    requireImportable(target, planned.bytes);
    return planned;
  }

  /** @returns the bytes that the target has accepted */
  async #import(imports: ReadonlyMap<PartitionCopy, PlannedImport>, window: AdaptiveWindow): Promise<number> {
    if (imports.size === 0) return 0;
    const requests = Array.from(imports, ([{ topic, partition }, { from, bytes }]) => ({
      topic,
      partition,
      expectedEndOffset: from.endOffset,
      batches: bytes,
    }));
    const bytes = requests.reduce((sum, { batches }) => sum + batches.length, 0);
    const imported = importBatches(this.#route.target, requests, window.transferMs(Math.max(bytes, window.inFlightBytes)));
    let importedBytes = 0;
    for (const [each, planned] of imports)
      try {
        // If the target reports another end offset, a second mirror was faster, or the target has lost records.
        if (offsetIn(await imported, each) === planned.endOffset) {
          this.copiedBytes += planned.bytes.length;
          importedBytes += planned.bytes.length;
          each.onImported(planned.from, planned);
        } else each.locateAgain();
        this.add(each);
      } catch (error) {
        each.locateAgain();
        this.#retry(each, error);
      }
    return importedBytes;
  }

  /**
   * The size limit of the next fetch, which is a share of BUFFER_BYTES. For a fetch with a backlog, the buffer is divided only among the
   * brokers that have a backlog, because a single partition needs large fetches on a link with high latency.
   */
  #maxFetchBytes(lane: Lane, hasBacklog: boolean): number {
    const { source, target } = this.#route;
    const allBrokers = Math.max(1, source.cluster.metadata.brokers.size);
    const busyBrokers = [...this.#lanes.values()].filter((each) => each === lane || each.window.inFlightBytes > 0).length;
    const brokerBytes = Math.min(BUFFER_BYTES / (hasBacklog ? busyBrokers : allBrokers), this.#bytesPerSecond / allBrokers);
    // A fetch gets only a third of the target's request limit, because the import may add an empty batch before each fetched batch.
    return Math.ceil(Math.min(MAX_FETCH_BYTES, brokerBytes / TRANSFERS_PER_BROKER, target.cluster.maxRequestBytes / 3));
  }

  async #throttle(bytes: number): Promise<void> {
    if (bytes === 0 || this.#bytesPerSecond === Infinity) return;
    const { clock, limits } = this.#route.source;
    const nowMs = clock.monotonicMs();
    const turnMs = Math.max(nowMs, this.#throttledUntilMs);
    this.#throttledUntilMs = turnMs + (1_000 * bytes) / this.#bytesPerSecond;
    await delay(clock, turnMs - nowMs, limits.signal);
  }

  #retry(each: PartitionCopy, error: unknown): void {
    const { cluster, limits } = this.#route.source;
    if (limits.signal.aborted) return;
    each.fail(error);
    cluster.metadata.requestRefresh();
    this.#addLater(each);
  }

  #addLater(each: PartitionCopy): void {
    const { clock, cluster, limits } = this.#route.source;
    delay(clock, backoffMs(cluster.host.random, Math.max(1, each.failureCount), RETRY), limits.signal).then(
      () => this.add(each),
      () => {},
    );
  }
}

function isFull({ running, window }: Lane): boolean {
  return running >= TRANSFERS_PER_BROKER || window.roomBytes <= 0;
}
