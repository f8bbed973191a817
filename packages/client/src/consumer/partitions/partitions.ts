import { abortable, messageOf } from "@ottla/runtime";
import type { ErrorName } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { ConsumeError } from "../../errors.ts";
import type { TopicPartition } from "../../records.ts";
import type { TopicCodecs } from "../../topic/topic-codecs.ts";
import type { BatchOptions } from "../api.ts";
import { BatchFill } from "../deliver/batch-fill.ts";
import type { RecordBudget } from "../deliver/delivery-tracker.ts";
import { DroppedRecords } from "../offsets/dropped-records.ts";
import { Fetcher } from "../fetch/fetcher.ts";
import { resolveSeekTargets, resetOffset, type PartitionTarget } from "./locate.ts";
import type { LogChange } from "../fetch/log-identity.ts";
import { MissedTombstones } from "../fetch/missed-tombstones.ts";
import type { Cursor, Partition } from "./partition.ts";
import { ReadyPartitions } from "../deliver/ready-partitions.ts";
import { type ConsumerSettings, offsetResetOf } from "../settings.ts";

export interface PartitionsOptions {
  readonly cluster: Cluster;
  readonly topicCodecs: TopicCodecs;
  readonly settings: ConsumerSettings;
  /** Aborts when the consumer closes. */
  readonly signal: AbortSignal;
}

const MAX_REMOVED_LABELS = 10_000;

/**
 * The partitions that a consumer reads at present. Prefetches their records, and delivers them round-robin to the reader (the application's
 * loop or `run` callback). A partition's `generation` rises with each seek and with its removal; work that began under an older generation
 * is discarded. The methods of a partition that discard fetched records (`clearPosition`, `seek`, `rewind`, `reset`) return the bytes
 * freed, which are reported to the fetcher.
 */
export class Partitions {
  readonly #options: PartitionsOptions;
  readonly #fetcher: Fetcher;
  readonly #missedTombstones: MissedTombstones;
  /** The partitions that may have records or an error to deliver. It picks the next one and decodes its records. */
  readonly #ready: ReadyPartitions;
  #all: Partition[] = [];
  #lostInProgress: Partition[] = [];
  #allPaused = false;
  /**
   * Whether each partition that the application has named in `pause` or `resume` is paused, by label (`orders-0`). An entry is kept even
   * while its partition is assigned to another consumer.
   */
  readonly #pausedByLabel = new Map<string, boolean>();
  /** The labels of the partitions that were removed last. A callback may pause its partition without knowing that it has been lost. */
  readonly #removedLabels = new Set<string>();
  readonly droppedRecords: DroppedRecords;
  /** Whether the consumer has a dead-letter topic, so that dead letters may come back to it. */
  readsSentBack = false;
  #failure: Error | null = null;
  /** By label, the partitions that the consumer had when it finished reading, until the partitions that replace them have started. */
  #predecessors: Map<string, Partition> | null = null;
  /** Ends the wait of `next` or `waitForWake`. */
  #wake: () => void = () => {};
  /** Called when partitions are resumed, and when partitions were removed. */
  onChange: () => void = () => {};

  constructor(options: PartitionsOptions) {
    this.#options = options;
    const { cluster, settings, signal } = options;
    this.droppedRecords = new DroppedRecords(settings.group ?? "", cluster.logger);
    this.#missedTombstones = new MissedTombstones(settings, cluster.logger);
    this.#fetcher = new Fetcher({
      cluster,
      settings,
      missedTombstones: this.#missedTombstones,
      onPartitionReady: (partition) => {
        this.#ready.add(partition);
        // Wakes the reader only in the next turn of the event loop, so that the next fetch is sent before the reader occupies the thread.
        cluster.host.clock.soon(() => this.#wake());
      },
      onOutOfRange: (partition) => void this.#reset(partition),
      onDiverged: (partition, offset) => this.#truncated(partition, offset),
      onLogChanged: (partition, change, logStartOffset) => this.#onLogChanged(partition, change, logStartOffset),
      onFailed: (partition, error) => this.#fail(partition, error),
      needsMore: (partition) => this.#ready.fill?.needsMore(partition) === true,
    });
    this.#ready = new ReadyPartitions(options, this.#fetcher, (partition) => this.markReady(partition));
    const close = (): void => {
      this.#fetcher.close();
      for (const partition of this.#all) partition.codecWait?.cancel();
      this.#wake();
    };
    signal.addEventListener("abort", close, { once: true });
  }

  get all(): readonly Partition[] {
    return this.#all;
  }

  /** The removed partitions whose callbacks still run, and occupy the reader. */
  get lostInProgress(): readonly Partition[] {
    return this.#lostInProgress.filter(({ processing }) => processing.isActive);
  }

  /** Makes the reader get batches that decode their records on demand. Called by `Consumer.unread`. */
  enableLazyDecoding(): void {
    this.#ready.decodesLazily = true;
  }

  /** Makes partitions start with the pauses, positions and end offsets that they had when the consumer finished reading. */
  continueFrom(previous: Partitions, partitions: readonly Partition[]): void {
    this.#predecessors = new Map(partitions.map((partition) => [partition.label, partition]));
    this.#allPaused = previous.#allPaused;
    this.readsSentBack = previous.readsSentBack;
    this.#missedTombstones.toldTo = previous.#missedTombstones.toldTo;
    for (const [label, paused] of previous.#pausedByLabel) this.#pausedByLabel.set(label, paused);
    for (const label of previous.#removedLabels) this.#removedLabels.add(label);
    this.#ready.decodesLazily = previous.#ready.decodesLazily;
  }

  /** Whether the consumer has finished reading before, see {@link continueFrom}. */
  get isContinuation(): boolean {
    return this.#predecessors !== null;
  }

  /** Gives the partition the end offset of its predecessor, which it returns only once. */
  #inherit(partition: Partition): Partition | undefined {
    const predecessor = this.#predecessors?.get(partition.label);
    this.#predecessors?.delete(partition.label);
    if (predecessor?.topic.id !== partition.topic.id) return undefined;
    partition.endOffset = predecessor.endOffset;
    return predecessor;
  }

  /** Makes {@link next} wait for batches as the option `batch` says, until {@link stopFilling}. */
  startFilling(batch: BatchOptions, budget: RecordBudget): void {
    const { cluster, settings } = this.#options;
    this.#ready.fill = new BatchFill({
      batch,
      budget,
      prefetchBytes: settings.prefetchBytes,
      clock: cluster.host.clock,
      firstUndecoded: (partition) => this.#ready.firstUndecoded(partition),
      wake: () => this.#wake(),
    });
    this.#fetcher.schedule();
  }

  stopFilling(): void {
    const { fill } = this.#ready;
    this.#ready.fill = null;
    fill?.end(this.#all);
  }

  /** @see BatchFill.deliverEarly */
  deliverEarly(partitions: readonly Partition[], onDone: () => void, withinMs?: number): boolean {
    return this.#ready.fill?.deliverEarly(partitions, onDone, withinMs) === true;
  }

  /** Whether every partition has been delivered up to its end offset (`until: "end"`). */
  get finished(): boolean {
    return this.#all.every((each) => each.finished);
  }

  /** @throws ConsumeError when the partition is not assigned */
  find({ topic, partition }: TopicPartition, among: readonly Partition[] = this.#all): Partition {
    const found = among.find((each) => each.isShownAs({ topic, partition }));
    if (found !== undefined) return found;
    const labels = among.map(({ label }) => label).join(", ");
    throw new ConsumeError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      topic,
      partition,
      `${topic}-${partition} is not assigned to this consumer: it has ${labels || "no partitions"}`,
    );
  }

  /** Adds partitions. Each is fetched once it has a position. */
  add(partitions: readonly Partition[]): void {
    this.#all.push(...partitions);
    for (const partition of partitions) {
      partition.paused ||= this.#pausedByLabel.get(partition.label) ?? this.#allPaused;
      partition.paused ||= this.#isLeftOut(partition);
      partition.boundCodecs = this.#options.topicCodecs.bindTopic(partition.codecs);
    }
    this.#fetcher.add(partitions);
  }

  /**
   * Makes the consumer read the dead letters that are sent back, and takes its own dead-letter topic out of its pattern. Partitions of that
   * topic which it holds stay paused until its group revokes them.
   */
  useDeadLetterTopic(deadLetterTopic: string | null | undefined): void {
    if (deadLetterTopic) this.readsSentBack = true;
    const expression = this.#options.settings.membership?.expression;
    if (!expression || !deadLetterTopic) return;
    expression.leaveOut(deadLetterTopic);
    for (const partition of this.#all) partition.paused ||= this.#isLeftOut(partition);
  }

  #isLeftOut({ topic }: Partition): boolean {
    return this.#options.settings.membership?.expression?.leftOut.has(topic.name) === true;
  }

  /** Removes partitions and discards their fetched records. */
  remove(partitions: readonly Partition[]): void {
    const removed = new Set(partitions);
    this.#all = this.#all.filter((partition) => !removed.has(partition));
    this.#fetcher.remove(removed);
    // With automatic commits, no transaction takes the offsets of delivered records.
    if (!this.#options.settings.autoCommit) this.droppedRecords.add(partitions);
    if (this.#removedLabels.size >= MAX_REMOVED_LABELS) this.#removedLabels.clear();
    for (const partition of partitions) {
      this.#removedLabels.add(partition.label);
      partition.revoke();
      this.#fetcher.onBufferFreed(partition.clearPosition());
    }
    this.#lostInProgress = [...this.#lostInProgress, ...partitions].filter(({ processing }) => processing.isActive);
    this.onChange();
    this.#wake();
  }

  /** Called when partitions have a position, or may be fetched again. */
  start(partitions: readonly Partition[]): void {
    for (const partition of partitions) {
      const predecessor = this.#inherit(partition);
      // If another member has committed meanwhile, the group's offset counts.
      const isUnmoved = this.#options.settings.membership === null || predecessor?.committed === partition.committed;
      if (predecessor !== undefined && predecessor.position >= 0 && isUnmoved)
        this.#fetcher.onBufferFreed(partition.seek(predecessor.position));
      // With `until: "end"`, a partition that starts beyond its end offset is still fetched once, to find out whether the log was
      // truncated.
      partition.startsBeyondEnd = partition.endOffset !== null && partition.fetchOffset > partition.endOffset;
      this.#ready.add(partition);
    }
    this.#fetcher.schedule();
    this.#wake();
  }

  /** Waits for the next records, from the partitions in turn. Returns null when `until: "end"` is reached, the consumer closes or `signal`
   * has aborted. An abort of `signal` does not end the wait by itself: call {@link wake} too.
   * A cursor holds decoded records of one partition and the index of the next one to deliver.
   * @throws ConsumeError when a partition cannot continue: `seek` may help */
  async next(signal?: AbortSignal): Promise<Cursor | null> {
    for (;;) {
      // This may abort either signal.
      this.#ready.fill?.finishEarlyDeliveries();
      if (this.#options.signal.aborted || signal?.aborted) return null;
      this.#ready.fill?.update(this.#all, this.#failure !== null);
      const decoding = this.#ready.next(this.#all);
      if (decoding !== null) {
        const cursor = await decoding;
        // "obsolete": a seek has moved the partition meanwhile, or the batch held no records.
        if (cursor !== "obsolete") return cursor;
        continue;
      }
      if (this.#failure !== null) throw this.#failure;
      if (this.#options.settings.untilEnd && this.finished) return null;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** Like {@link next}, for a partition that `accepts` chooses, but does not wait for records and leaves errors to {@link next}. */
  async nextReady(accepts: (partition: Partition) => boolean): Promise<Cursor | null> {
    while (!this.#options.signal.aborted) {
      this.#ready.fill?.update(this.#all, this.#failure !== null);
      const cursor = await this.#ready.nextOf(this.#all, accepts);
      if (cursor !== "obsolete") return cursor;
    }
    return null;
  }

  /** Resolves when records arrive, the partitions change or {@link wake} is called, at the latest after `withinMs`. */
  async waitForWake(withinMs: number): Promise<void> {
    const { clock } = this.#options.cluster.host;
    await new Promise<void>((resolve) => {
      const timer = clock.after(withinMs, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  /** @returns whether the reader should call {@link next} although it still has records, because it is another partition's turn */
  tryEndTurn(): boolean {
    return this.#ready.tryEndTurn(this.#all);
  }

  /** Keeps records that were not delivered for the next reader. */
  giveBack(cursor: Cursor): void {
    const { partition } = cursor;
    if (cursor.generation !== partition.generation || cursor.index >= cursor.records.length) return;
    partition.undelivered = cursor;
    this.markReady(partition);
  }

  /** Like {@link giveBack}, for cursors that have not had their turn. They are delivered next, in this order. */
  giveBackFirst(cursors: readonly Cursor[]): void {
    for (const cursor of cursors) this.giveBack(cursor);
    this.#ready.putFirst(cursors.map(({ partition }) => partition));
  }

  /** Delivers the records of the partition again from `offset` on, because the reader did not process them. */
  rewind(partition: Partition, offset: number): void {
    this.#fetcher.onBufferFreed(partition.rewind(offset));
  }

  /** Called when the partition may have records to deliver. */
  markReady(partition: Partition): void {
    this.#ready.add(partition);
    // A blocked partition is not fetched.
    if (partition.fetchState.waiting !== null) this.#fetcher.schedule();
    this.#wake();
  }

  /** Makes a waiting {@link next} check its signal. */
  wake(): void {
    this.#wake();
  }

  /** Makes {@link next} throw this error once everything buffered is delivered; null clears the error. */
  setFailure(error: Error | null): void {
    this.#failure = error;
    this.#wake();
  }

  /** Pauses or resumes the chosen partitions, or all, including those that are added later.
   * @throws ConsumeError for a partition that was never assigned */
  pause(chosen: readonly TopicPartition[] | undefined, paused: boolean): void {
    const hasMoved = (label: string): boolean =>
      (this.#removedLabels.has(label) || this.#pausedByLabel.has(label)) && !this.#all.some((each) => each.label === label);
    const assigned = chosen?.filter(({ topic, partition }) => !hasMoved(`${topic}-${partition}`)).map((each) => this.find(each));
    if (chosen === undefined) {
      this.#allPaused = paused;
      this.#pausedByLabel.clear();
    }
    for (const { topic, partition } of chosen ?? []) this.#pausedByLabel.set(`${topic}-${partition}`, paused);
    for (const partition of assigned ?? this.#all) {
      partition.paused = paused || this.#isLeftOut(partition);
      if (!partition.paused) this.markReady(partition);
    }
    if (!paused) this.onChange();
    this.#fetcher.schedule();
  }

  /** Discards the fetched records of the partitions, and continues at the targets.
   * @throws ConsumeError */
  async seek(targets: readonly PartitionTarget[]): Promise<void> {
    for (const { partition } of targets) {
      this.#inherit(partition);
      partition.needsTombstonesFrom = null;
      this.#fetcher.onBufferFreed(partition.clearPosition());
    }
    await this.moveToTargets(targets);
  }

  /** Finds the offset of each target and continues there, unless another seek comes first.
   * @throws ConsumeError */
  async moveToTargets(targets: readonly PartitionTarget[]): Promise<void> {
    const generations = new Map(targets.map(({ partition }) => [partition, partition.generation]));
    const { cluster, settings, signal } = this.#options;
    for (const [partition, offset] of await resolveSeekTargets(cluster, targets, settings.isolation, signal)) {
      if (partition.generation !== generations.get(partition)) continue;
      this.#fetcher.onBufferFreed(partition.seek(offset));
      this.start([partition]);
    }
    this.#wake();
  }

  /** Called after each change of the metadata. */
  leadersMayHaveMoved(): void {
    this.#fetcher.leadersMayHaveMoved();
  }

  /** Stops the partition with an error. A seek clears it. */
  failPartition(partition: Partition, kind: ErrorName, error: unknown): void {
    const { topic, partition: number } = partition;
    this.#fail(partition, error instanceof ConsumeError ? error : new ConsumeError(kind, topic.name, number, messageOf(error), error));
  }

  /** Handles OFFSET_OUT_OF_RANGE from a fetch. */
  async #reset(partition: Partition): Promise<void> {
    const { cluster, settings, signal } = this.#options;
    const { generation, fetchOffset, topic, partition: number } = partition;
    partition.hasFetchOffset = false;
    try {
      const leaderAndEpoch = cluster.metadata.leadership(topic.id, number);
      const { leader = -1 } = cluster.metadata.partition(topic.id, number) ?? {};
      // The error may come from a stalled broker that does not know yet that it is no longer the leader. So first refresh the metadata from
      // another broker, if there is one. A failed refresh needs no handling, because the next request then fails too.
      await abortable(cluster.metadata.refreshWithout(leader), signal).catch(() => {});
      const offset = await resetOffset(cluster, partition, { ...settings, offsetReset: offsetResetOf(settings, partition) }, signal);
      if (partition.generation !== generation) return;
      this.#fetcher.onBufferFreed(partition.reset(offset));
      // If the offset is in range and the leader is unchanged, the fetch failed because the leader does not know the epoch of the last
      // fetched record. Stop sending that epoch, or the next fetch would fail too.
      if (offset === fetchOffset && cluster.metadata.leadership(topic.id, number) === leaderAndEpoch) partition.forgetEpochs();
      this.#wake();
    } catch (error) {
      if (signal.aborted || partition.generation !== generation) return;
      this.failPartition(partition, "OFFSET_OUT_OF_RANGE", error);
    }
  }

  /**
   * Called when the leader's log diverges from the fetched records, because it was truncated. Reads again from there: the offsets may hold
   * other records now.
   * @param offset the records from here on are lost; the next fetch shows whether earlier ones are too
   */
  #truncated(partition: Partition, offset: number): void {
    const { cluster, settings } = this.#options;
    const { topic, partition: number, label, fetchOffset: from } = partition;
    if (offset >= from) {
      // No record of the missing epoch was fetched. It may never have had one: some clients commit the leader's current epoch.
      if (partition.epochBefore(from) >= 0)
        cluster.logger.warn(
          { topic: topic.name, partition: number, from },
          "the log lacks the leader epoch of this offset, so an unclean election may have replaced records before it; seek back to read those",
        );
      return partition.forgetEpochs();
    }
    // A loss that is found before anything was fetched concerns only the start offset. Failing then would fail each new consumer too.
    if (settings.failsOnLostRecords && partition.acceptedInEpoch >= 0) {
      const why = `the cluster has lost records of ${label} that were already read, from offset ${offset} on`;
      return this.#fail(
        partition,
        new ConsumeError("OFFSET_OUT_OF_RANGE", topic.name, number, `Cannot continue at offset ${from}: ${why}`),
      );
    }
    if (settings.offsetReset === "none") {
      const why = `the cluster has lost records that were already read, from offset ${offset} on, and offsetReset is none`;
      const fix = `seek to offset ${offset} to read the records that replaced them, or set offsetReset to earliest or latest`;
      return this.#fail(
        partition,
        new ConsumeError("OFFSET_OUT_OF_RANGE", topic.name, number, `Cannot consume ${label} from offset ${from}: ${why}; ${fix}`),
      );
    }
    cluster.logger.warn(
      { topic: topic.name, partition: number, from, to: offset },
      "the cluster has lost records that were already read; continuing with the records that replaced them",
    );
    // This discards the buffered records. So as not to skip any, never go beyond `position`, the next offset to deliver.
    this.#fetcher.onBufferFreed(partition.truncate(Math.min(offset, partition.position)));
    this.#wake();
  }

  #onLogChanged(partition: Partition, change: LogChange, logStartOffset: number): void {
    const { cluster, settings } = this.#options;
    const { topic, partition: number, label, fetchOffset: from } = partition;
    if (change === "recreated" && settings.offsetReset !== "none" && !settings.failsOnLostRecords) {
      const fields = { topic: topic.name, partition: number, from };
      cluster.logger.warn(fields, "the topic was deleted and created again: it has other records; reading it from the beginning");
      this.#fetcher.onBufferFreed(partition.seek(Math.max(0, logStartOffset)));
      return this.#wake();
    }
    const cause = `the topic was deleted and created again${change === "replaced" ? ", or an unclean election has truncated it" : ""}`;
    const text = `Cannot consume ${label} from offset ${from}: it has other records than were read before that offset, because ${cause}. Seek to its beginning, or reset the group's offsets before you restart`;
    // The code is not retriable, because a new consumer would continue at the same offset and notice nothing.
    this.#fail(partition, new ConsumeError("INVALID_TOPIC_EXCEPTION", topic.name, number, text));
  }

  #fail(partition: Partition, error: ConsumeError): void {
    partition.hasFetchOffset = false;
    partition.failure = error;
    this.#ready.addFailed(partition);
    this.#wake();
  }
}
