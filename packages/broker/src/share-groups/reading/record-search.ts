import { ProtocolError } from "@ottla/protocol";
import { DownloadPendingError } from "../../partition/reading/download-errors.ts";
import { readableEnd } from "../../partition/reading/readable.ts";
import type { Deliveries } from "../jobs/deliveries.ts";
import { isRemoteError } from "./record-reading.ts";
import type { ShareSource, ShareComponents } from "../share-components.ts";
import type { UnopenedBatch } from "./unopened-batch.ts";

/**
 * Limit on the unfinished records (read from the log, but not yet accepted, dead-lettered or dropped) of a group in one partition. At the
 * limit the log is not scanned further. Usually it is reached only when many records wait for their delivery time.
 */
const UNFINISHED_MAX = 100_000;
/** Limit on the unfinished records that an earlier leader can have had. Its last scan may have gone beyond `UNFINISHED_MAX`. */
const INHERITED_MAX = 2 * UNFINISHED_MAX;
const WARN_EVERY_MS = 600_000;
/**
 * The shortest interval between two logged errors about intact batches that the broker cannot open. A broker that lacks a compression codec
 * could otherwise log an error for every batch of a partition.
 */
const REPORT_UNOPENED_EVERY_MS = 10_000;

/** Scans a partition's log for the records that a share group has not seen yet, and adds them to the group's {@link Deliveries}. */
export class RecordSearch {
  readonly #components: ShareComponents;
  readonly #group: string;
  /** The partition, and the group's settings for reading it. */
  readonly #source: ShareSource;
  /** The group's unfinished records. */
  readonly #deliveries: Deliveries;
  /** Throws once the share partition is closed. */
  readonly #requireOpen: () => void;
  #runningScan: Promise<void> | null = null;
  /** If the last scan stopped at a download from tiered storage, the next is due when the partition's `downloadsEnded` has reached this. */
  #awaitedDownload = 0;
  /** The log start offset that {@link forgetRemoved} saw last. */
  #logStart = 0;
  #warnedMs = -Infinity;
  /** The base offset of the last unopened batch that was logged, and the time at which an unopened but intact batch was last logged. */
  #reportedOffset = -1;
  #reportedMs = -Infinity;

  constructor(components: ShareComponents, group: string, source: ShareSource, deliveries: Deliveries, requireOpen: () => void) {
    this.#components = components;
    this.#group = group;
    this.#source = source;
    this.#deliveries = deliveries;
    this.#requireOpen = requireOpen;
  }

  /**
   * Whether {@link findUntil} may find new records. While this is true, a fetch tries again instead of waiting. So it must be false
   * wherever `findUntil` stops, for example at an open transaction, or the fetch would spin.
   */
  get mayFindMore(): boolean {
    const { partition, isolation } = this.#source;
    const { hasDueBacklog, firstUnseenOffset } = this.#deliveries;
    if (partition.downloadsEnded < this.#awaitedDownload) return false;
    return !this.#isFull && (hasDueBacklog || firstUnseenOffset < readableEnd(partition, isolation));
  }

  get #isFull(): boolean {
    const { size } = this.#deliveries.jobs;
    return size >= UNFINISHED_MAX || this.#components.unfinishedLimit.roomFor(size) === 0;
  }

  /**
   * A message that says why the group gets no later records, and how to fix that. Undefined unless a limit of unfinished records keeps the
   * scan from reaching further records in the log.
   */
  get blockedReason(): string | undefined {
    const { partition, isolation } = this.#source;
    const { jobs, firstUnseenOffset } = this.#deliveries;
    const { size, waitingCount, delayedCount, pausedCount } = jobs;
    if (!this.#isFull || firstUnseenOffset >= readableEnd(partition, isolation)) return undefined;
    // If only the broker's limit is reached and no record waits, the group is slowed down but not blocked: each record that it finishes
    // makes room for another.
    if (size < UNFINISHED_MAX && waitingCount === 0) return undefined;
    const { count, max, reserve } = this.#components.unfinishedLimit;
    // The message suggests more partitions only if `UNFINISHED_MAX` is reached, because they do not help against the broker's limit.
    const [until, whereToDelay] =
      size < UNFINISHED_MAX
        ? [
            `${reserve} are left, or the broker has room. All share groups on the broker have ${count} unfinished records, and the limit is ${max}. To make room, start or delete groups that have no workers, or raise group.share.max.unfinished.records. Of the records in this partition,`,
            "a separate topic",
          ]
        : [`${UNFINISHED_MAX} are left.`, "a separate topic with enough partitions"];
    const causes = [
      [delayedCount - pausedCount, `wait for their delivery time: send delayed records to ${whereToDelay}.`],
      [pausedCount, "wait for a retry: the workers' logs say why."],
      [size - delayedCount, "are in progress, or wait for a worker, an earlier record with their key or the dead-letter topic."],
    ] as const;
    return [
      `Share group "${this.#group}" has ${size} unfinished records in partition ${partition.index} of topic "${partition.topicName}".`,
      `It gets no records from offset ${firstUnseenOffset} on until fewer than ${until}`,
      ...causes.flatMap(([count, cause]) => (count === 0 ? [] : `${count} ${cause}`)),
      "If the workers cannot read them, start one that can, or skip them with ottla group reset-offsets",
    ].join(" ");
  }

  /** Scans the log until `wanted` records are available or its end is reached. Concurrent fetches share one scan. */
  async findUntil(wanted: number): Promise<void> {
    const { downloadsEnded } = this.#source.partition;
    try {
      await this.#scanUntil(wanted);
      // Clear this only after the scan has succeeded. If it were cleared before, concurrent fetches would each see that there may be
      // records, retry without waiting, and block the event loop.
      this.#awaitedDownload = 0;
    } catch (error) {
      if (!(error instanceof DownloadPendingError)) throw error;
      this.#awaitedDownload = downloadsEnded + 1;
    }
  }

  async #scanUntil(wanted: number): Promise<void> {
    const { available } = this.#deliveries.jobs;
    for (;;) {
      this.#requireOpen();
      this.#takeDueBacklog(() => this.#isFull);
      const { firstUnseenOffset } = this.#deliveries;
      // The limit of unfinished records stops the scan. The broker warns of that even if some records are available for delivery: records
      // that no worker can read are released and become available again and again, so the group may still be blocked.
      if (this.#isFull) return this.#warnOfLimit();
      if (available.size === 0 && this.#source.isolation === "read_committed")
        this.#source.partition.leader?.requireBeforeInDoubt(firstUnseenOffset);
      if (available.size >= wanted || firstUnseenOffset >= this.#readableEnd()) return;
      this.#runningScan ??= this.#findNext(wanted, 1).finally(() => (this.#runningScan = null));
      try {
        await this.#runningScan;
      } catch (error) {
        // Deliver the records that were found so far, instead of making them wait for the object store or for a repair of the log.
        const isUnreadable = isRemoteError(error) || (error instanceof ProtocolError && error.error === "KAFKA_STORAGE_ERROR");
        if (isUnreadable && available.size > 0) return;
        throw error;
      }
    }
  }

  /**
   * Scans the log up to and including an offset, unless its end or the limit of unfinished records comes first.
   * @param options.ignoresLimit true to apply only `INHERITED_MAX`. This is for records that an earlier leader has delivered: that leader
   *   had room for them, even if this broker has none.
   */
  async findThrough(offset: number, { ignoresLimit }: { readonly ignoresLimit: boolean }): Promise<void> {
    const isFull = (): boolean => (ignoresLimit ? this.#deliveries.jobs.size >= INHERITED_MAX : this.#isFull);
    for (;;) {
      this.#requireOpen();
      this.#takeDueBacklog(isFull);
      const { firstUnseenOffset } = this.#deliveries;
      if (firstUnseenOffset > offset || isFull() || firstUnseenOffset >= this.#readableEnd()) return;
      const wanted = offset + 1 - firstUnseenOffset;
      await (this.#runningScan ??= this.#findNext(wanted, ignoresLimit ? wanted : 1).finally(() => (this.#runningScan = null)));
    }
  }

  /** Marks as finished the records that retention or an administrator has removed since the last call.
   * @returns whether the start of the log has moved */
  forgetRemoved(): boolean {
    const { startOffset } = this.#source.partition;
    if (startOffset <= this.#logStart) return false;
    this.#logStart = startOffset;
    this.#deliveries.finishRemovedBelow(startOffset);
    return true;
  }

  #takeDueBacklog(isFull: () => boolean): void {
    while (this.#deliveries.hasDueBacklog && !isFull()) this.#addCounted(() => this.#deliveries.takeFromBacklog());
  }

  #warnOfLimit(): void {
    const { clock, logger } = this.#components;
    if (clock.monotonicMs() - this.#warnedMs < WARN_EVERY_MS) return;
    const { blockedReason } = this;
    if (blockedReason === undefined) return;
    this.#warnedMs = clock.monotonicMs();
    const { topicName: topic, index: partition } = this.#source.partition;
    logger.warn({ group: this.#group, topic, partition, offset: this.#deliveries.firstUnseenOffset }, blockedReason);
  }

  #reportUnopened({ header: { baseOffset, lastOffset }, isCorrupt, reason }: UnopenedBatch): void {
    const { clock, logger } = this.#components;
    if (baseOffset === this.#reportedOffset) return;
    this.#reportedOffset = baseOffset;
    const { topicName: topic, index: partition } = this.#source.partition;
    const fields = { group: this.#group, topic, partition, offset: baseOffset, lastOffset, isCorrupt };
    const records = `offsets ${baseOffset} to ${lastOffset} of partition ${partition} of topic "${topic}"`;
    if (isCorrupt)
      return logger.error(fields, `Share group "${this.#group}" cannot deliver ${records}, because their batch is corrupt: ${reason}`);
    if (clock.monotonicMs() - this.#reportedMs < REPORT_UNOPENED_EVERY_MS) return;
    this.#reportedMs = clock.monotonicMs();
    logger.error(
      fields,
      `This broker cannot open the batch with ${records}: ${reason}. Share group "${this.#group}" gets the batch as it is stored, without regard to the order of keys or to delivery times. Its records stay unfinished until a member can read them`,
    );
  }

  /** Scans the next part of the log, and adds its records to the deliveries.
   * @param minKept how many records are added even if the broker has no room for them */
  async #findNext(wanted: number, minKept: number): Promise<void> {
    const { partition, isolation, keepsOrder } = this.#source;
    this.forgetRemoved();
    const from = this.#deliveries.firstUnseenOffset;
    const end = this.#readableEnd();
    if (from >= end) return;
    const { records, until, unopened } = await this.#components.records.find(this.#group, partition, isolation, from, end);
    for (const batch of unopened) this.#reportUnopened(batch);
    const wallMs = this.#components.clock.wallMs();
    // Keep no more records than are wanted or fit into the share partition's reserve, whichever is more. Otherwise groups with a large lag
    // would use up the broker's limit with records that nobody has asked for yet. A scan that includes an unopened batch is kept whole,
    // because the rest of that batch is added to the `Backlog` below, from the offset at which the scan stopped.
    const { unfinishedLimit } = this.#components;
    const room = Math.min(unfinishedLimit.roomFor(this.#deliveries.jobs.size), Math.max(wanted, unfinishedLimit.reserve));
    const keptCount = unopened.length > 0 ? records.length : Math.max(minKept, room);
    const found = records.slice(0, keptCount).map(({ offset, key, notBeforeMs }) => ({
      offset,
      key: keepsOrder ? key : null,
      notBeforeMs: notBeforeMs > wallMs ? notBeforeMs : 0,
    }));
    // Advance by at least one offset, so that the loop in `findUntil` ends.
    this.#addCounted(() => this.#deliveries.addScanned(found, Math.max(records[keptCount]?.offset ?? until, from + 1)));
    // The scan may have stopped inside a batch that this broker cannot open. Unless that batch is corrupt, the rest of it goes to the
    // `Backlog`.
    const last = unopened.at(-1);
    if (last?.isCorrupt === false) this.#deliveries.addToBacklog(Math.min(end, last.header.lastOffset + 1));
  }

  /** Counts the records that `add` adds toward the broker's limit. */
  #addCounted(add: () => void): void {
    const before = this.#deliveries.jobs.size;
    add();
    this.#components.unfinishedLimit.add(this.#deliveries.jobs.size - before);
  }

  /** The offset at which a scan stops. Throws if this broker does not lead the partition. */
  #readableEnd(): number {
    const { partition, isolation } = this.#source;
    // The leader's `startOffset` is the log end at the start of its epoch.
    const { startOffset: epochStartOffset } = partition.requireLeader();
    // A new leader's high watermark may be outdated until it reaches the start of the epoch. A group at or beyond that high watermark stays
    // where it is.
    if (partition.highWatermark < epochStartOffset && this.#deliveries.firstUnseenOffset >= partition.highWatermark)
      return this.#deliveries.firstUnseenOffset;
    return readableEnd(partition, isolation);
  }
}
