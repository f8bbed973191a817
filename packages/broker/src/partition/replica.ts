import type { Log } from "@ottla/log";
import type { pb, Uuid } from "@ottla/protocol";
import type { TopicSettings } from "@ottla/settings";
import type { TopicMetrics } from "./topic-metrics.ts";
import type { ProducerAccount } from "./producers/producer-limit.ts";
import type { ProducerStateManager } from "./producers/producer-state-manager.ts";
import type { PartitionOptions, PartitionEnvironment, WaitingFetch } from "./environment.ts";

/**
 * The state of one partition on this broker that the leader role and the follower role share: its log, the state of its producers, and its
 * high watermark.
 */
export class Replica {
  readonly topicId: Uuid;
  readonly index: number;
  readonly log: Log;
  readonly producers: ProducerStateManager;
  readonly producerAccount: ProducerAccount;
  /** The services and settings that all partitions of the broker share. */
  readonly environment: PartitionEnvironment;
  /** The fetches that wait for records. */
  readonly waitingFetches = new Set<WaitingFetch>();
  readonly requestReview: PartitionOptions["requestReview"];
  /** Where the log ended when this process opened it. */
  readonly openedEndOffset: number;
  topicName: string;
  settings: TopicSettings;
  metrics: TopicMetrics;
  /** How many downloads from tiered storage that readers waited for have ended. */
  downloadsEnded = 0;
  #highWatermark: number;

  constructor(
    options: PartitionOptions,
    environment: PartitionEnvironment,
    log: Log,
    producers: ProducerStateManager,
    producerAccount: ProducerAccount,
  ) {
    this.topicId = options.topicId;
    this.index = options.index;
    this.log = log;
    this.producers = producers;
    this.producerAccount = producerAccount;
    this.environment = environment;
    this.requestReview = options.requestReview;
    this.openedEndOffset = log.endOffset;
    this.topicName = options.topicName;
    this.settings = options.settings;
    this.metrics = options.metrics;
    // Only committed records are ever deleted, so the log start is a safe initial value. A follower learns the real one from its leader,
    // and a leader from its followers.
    this.#highWatermark = log.startOffset;
  }

  /** The partition's name in messages. */
  get name(): string {
    return `partition ${this.index} of topic ${this.topicName}`;
  }

  get remoteLog(): pb.RemoteLogRecord | undefined {
    return this.environment.tiering.remoteLog(this.topicId, this.index);
  }

  /** Whether the records below the start of `log` are read from the object store. The metadata decide that, not the topic's settings. */
  get isTiered(): boolean {
    return this.remoteLog?.tiered === true;
  }

  /** The log start offset that clients see. */
  get startOffset(): number {
    const { remoteLog, log } = this;
    return remoteLog?.tiered === true ? Math.min(remoteLog.startOffset, log.endOffset) : log.startOffset;
  }

  /**
   * The offset below which records are known to be committed. It falls only when the log is truncated below it, which loses committed
   * records.
   */
  get highWatermark(): number {
    return this.#highWatermark;
  }

  /** @returns whether it rose */
  raiseHighWatermark(offset: number): boolean {
    if (offset <= this.#highWatermark) return false;
    this.#highWatermark = offset;
    this.producers.onHighWatermarkRaised(offset);
    return true;
  }

  /** Clamps the high watermark to the log's range of offsets, after the log was truncated. */
  clampHighWatermark(): void {
    const { startOffset, endOffset } = this.log;
    this.#highWatermark = Math.max(startOffset, Math.min(this.#highWatermark, endOffset));
  }

  /**
   * The offset up to which this replica has stored its log as durably as the flush policy requires: synced (`durableOffset`), or only
   * written to the file (`writtenOffset`). Written suffices only if the policy does not sync before each commit, and the log is marked for
   * `relaxedDurability`.
   */
  get heldOffset(): number {
    const { durableOffset, writtenOffset, relaxedDurability: relaxed } = this.log;
    return this.settings.flushPolicy.kind === "commit" || !relaxed ? durableOffset : writtenOffset;
  }

  /** Whether the log accepts no records at present, because a write has failed or the disk is full. */
  get refusesWrites(): boolean {
    return this.log.failure !== null || this.environment.directory.freeSpace.full;
  }

  onDownloadEnded(): void {
    this.downloadsEnded++;
    this.wakeReaders();
  }

  /** Wakes all waiting fetches, so that they check the partition again. */
  wakeReaders(): void {
    for (const reader of this.waitingFetches) reader.onPartitionChanged();
  }
}
