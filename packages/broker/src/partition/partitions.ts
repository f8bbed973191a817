import { type Clock, type Logger, Limiter } from "@ottla/host";
import type { ClusterImage, ImageChange, Topic } from "@ottla/metadata";
import { type pb, ProtocolError, type Uuid, uuidToText } from "@ottla/protocol";
import { type NodeConfig, topicSettings, type TopicSettings } from "@ottla/settings";
import { withoutStackTracesIfMany } from "../bulk.ts";
import { TopicClients } from "./topic-clients.ts";
import { TopicMetrics } from "./topic-metrics.ts";
import { damagedReplica } from "./damaged-replica.ts";
import { FailedLogs } from "./failed-logs.ts";
import { HighWatermarks } from "./high-watermarks.ts";
import { type LocalTopic, LocalTopics } from "./local-topics.ts";
import { Partition } from "./partition.ts";
import type { ProducerLimit } from "./producers/producer-limit.ts";
import { RefusedBatches } from "./producers/refused-batches.ts";
import { LogRemovals } from "./removals.ts";
import { Reviews } from "./reviews.ts";
import { logName, parseLogName, type PartitionEnvironment } from "./environment.ts";

/** Limit on the logs that are opened concurrently: enough to keep the disk busy. */
const CONCURRENT_OPENS_MAX = 32;

/** What every background task that goes through this broker's partitions needs. */
export interface PartitionTaskOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly image: ClusterImage;
  readonly partitions: Partitions;
}

/**
 * The partitions that this broker holds, kept up to date with the metadata image. A `record` in this file is a partition's metadata in the
 * image: its leader, replicas and ISR.
 */
export class Partitions {
  /** Remembers which batches of producers were refused, so that their later batches are not accepted out of order. */
  readonly refusedBatches: RefusedBatches;
  readonly clients: TopicClients;
  readonly #environment: PartitionEnvironment;
  readonly #config: NodeConfig;
  readonly #image: ClusterImage;
  readonly #logger: Logger;
  /** By topic id and partition index. */
  readonly #open = new Map<Uuid, Map<number, Partition>>();
  /** All open partitions as one list; null when it must be rebuilt. */
  #all: readonly Partition[] | null = null;
  /** The logs that are being opened, by {@link logName}. */
  readonly #opening = new Map<string, Promise<void>>();
  /** The logs whose last attempt to open has failed, by {@link logName}. */
  readonly #unopened = new Set<string>();
  readonly #topics: LocalTopics;
  /** A semaphore that limits concurrent disk work. */
  readonly #ioSlots = new Limiter(CONCURRENT_OPENS_MAX);
  /** After a call of `scheduleReopen`, periodically tries to reopen failed logs and to open missing ones. */
  readonly #failedLogs: FailedLogs;
  /** Deletes the logs of deleted topics and of reassigned partitions. */
  readonly #removals: LogRemovals;
  /** Saves the high watermarks to disk, and restores them after a restart. */
  readonly #highWatermarks: HighWatermarks;
  readonly #reviews: Reviews;
  /** With an even load all partitions are due for a snapshot at the same time, and their syncs would hold up those of the records. */
  readonly #snapshotSlots = new Limiter(1);
  #brokerEpoch = -1;
  /**
   * Whether the image includes this broker's registration. Until then, a partition that the image assigns to this node may be meant for an
   * earlier process of this node.
   */
  #caughtUp = false;
  /** Why no requests are served any more; null while they are. */
  #closed: ProtocolError | null = null;

  constructor(environment: PartitionEnvironment, config: NodeConfig, image: ClusterImage) {
    this.refusedBatches = new RefusedBatches(environment.clock);
    this.clients = new TopicClients(image, environment.clock.wallMs());
    this.#environment = environment;
    this.#config = config;
    this.#image = image;
    this.#logger = environment.logger;
    this.#topics = new LocalTopics(config, image);
    this.#failedLogs = new FailedLogs(
      environment,
      this.#ioSlots,
      () => this.all(),
      () => this.#openMissing(),
    );
    this.#removals = new LogRemovals(environment);
    this.#highWatermarks = new HighWatermarks(environment, () => this.all());
    this.#reviews = new Reviews(environment, () => this.all());
  }

  get(topicId: Uuid, index: number): Partition | undefined {
    return this.#open.get(topicId)?.get(index);
  }

  all(): readonly Partition[] {
    this.#all ??= [...this.#open.values()].flatMap((partitions) => [...partitions.values()]);
    return this.#all;
  }

  /** The number of logs that cannot be opened, or that reject writes because one has failed. */
  get failedLogCount(): number {
    return this.#unopened.size + this.all().filter(({ failed }) => failed).length;
  }

  get producerLimit(): ProducerLimit {
    return this.#environment.producerLimit;
  }

  get isCaughtUp(): boolean {
    return this.#caughtUp;
  }

  /** The metrics of each topic. */
  metrics(): Iterable<TopicMetrics> {
    return this.#topics.metrics();
  }

  /** Opens all logs on the disk. Done before the broker registers, because the registration reports damaged logs. */
  async openExisting(): Promise<pb.DamagedReplica[]> {
    await this.#highWatermarks.open();
    const settings = topicSettings(this.#config, new Map());
    const found = this.#environment.directory.names().flatMap((name) => {
      const id = parseLogName(name);
      if (id === null)
        this.#logger.warn(
          { name, path: this.#environment.directory.path },
          `Ignoring directory ${name} among the logs: its name is not that of a partition`,
        );
      return id ?? [];
    });
    // The topics are not known yet, so a log starts with default settings, and "with id …" stands in for its topic's name.
    const opened = await Promise.allSettled(
      found.map(({ topicId, index }) =>
        this.#ioSlots.run(() => this.#openOne(topicId, index, `with id ${uuidToText(topicId)}`, settings, new TopicMetrics(""))),
      ),
    );
    // After an error the caller closes the log directory, so throw only once every log has been opened or has failed.
    for (const result of opened) if (result.status === "rejected") throw result.reason;
    this.#highWatermarks.start();
    const unclean = this.#environment.directory.cleanShutdown === null;
    return this.all().flatMap((partition) => damagedReplica(partition, unclean) ?? []);
  }

  /** Set when the broker is registered. From then on the broker takes the roles that the image assigns to it under this broker epoch. */
  set brokerEpoch(epoch: number) {
    this.#brokerEpoch = epoch;
    // A broker epoch is the index of the broker's registration in the controllers' log, so it can be compared with the image's index.
    this.#caughtUp = this.#image.index >= epoch;
    for (const topic of this.#image.topics()) for (const record of topic.partitions) this.#updateRole(topic, record);
  }

  /** Opens, reconfigures and closes partitions according to a change of the image, and gives them their roles.
   * @returns a promise that resolves when the partitions are open and, where this broker leads them, accept requests */
  async applyChange(change: ImageChange): Promise<void> {
    // An older deletion may be that of an earlier mirror with the same id. If it is not, `remove` follows.
    if (this.#caughtUp) for (const id of change.deleted) this.#closeTopic(id);
    const hasJustCaughtUp = !this.#caughtUp && this.#brokerEpoch >= 0 && this.#image.index >= this.#brokerEpoch;
    this.#caughtUp ||= hasJustCaughtUp;
    // A change of broker settings or topic defaults may affect every topic.
    const topics =
      change.configs || hasJustCaughtUp ? [...this.#image.topics()] : [...change.topics].flatMap((id) => this.#image.topic(id) ?? []);
    // Each role that ends makes an error for its producers.
    const count = topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
    const opened = withoutStackTracesIfMany(count, () => topics.flatMap((topic) => this.#applyTopic(topic)));
    // Tells replication that the image has changed, and passes the ids of the brokers whose registration has changed.
    this.#environment.peers.onImageChanged(change.brokers);
    await Promise.all(opened);
  }

  /**
   * The stray partitions: their topics neither exist in the cluster nor are being deleted. Their logs are kept, because only an explicit
   * deletion of the topic deletes a log.
   */
  strayPartitions(): Partition[] {
    return this.all().filter(({ topicId }) => this.#image.topic(topicId) === undefined && !this.#image.deletedTopics.has(topicId));
  }

  /** Removes all logs of a deleted topic, including those that are being opened. */
  async remove(topicId: Uuid): Promise<void> {
    this.#closeTopic(topicId);
    // A log that is being opened joins the open partitions when it is done, so the topic is closed again after the wait.
    await Promise.all([...this.#opening].flatMap(([name, opened]) => (parseLogName(name)?.topicId === topicId ? opened : [])));
    this.#closeTopic(topicId);
    await this.#removals.removeTopic(topicId);
  }

  /** Stops serving requests, because the broker has had a fatal error. */
  fail(reason: ProtocolError): void {
    this.#closed = reason;
    this.#reviews.stop();
    this.#failedLogs.stop();
    for (const partition of this.all()) partition.close(reason);
  }

  /**
   * Serves no more requests, and saves what the next start needs unless the broker has failed. The logs stay open for `LogDirectory.close`.
   */
  async close(reason: ProtocolError): Promise<void> {
    const hasFailed = this.#closed !== null;
    this.#closed ??= reason;
    this.#reviews.stop();
    await Promise.all([...this.#opening.values(), this.#removals.whenIdle(), this.#failedLogs.close()]);
    for (const partition of this.all()) partition.close(reason);
    const savesHighWatermarks = !hasFailed;
    await this.#highWatermarks.close(savesHighWatermarks);
    if (hasFailed) return;
    await Promise.all(
      this.all().map((partition) =>
        this.#ioSlots
          .run(() => partition.saveProducers())
          .catch((error: unknown) =>
            this.#logger.warn(
              { topic: partition.topicName, partition: partition.index, err: error },
              "Cannot write a producer snapshot; the next start reads more of the log",
            ),
          ),
      ),
    );
  }

  /** Updates the topic's open partitions, and starts to open the missing ones.
   * @returns a promise for each partition that is being opened */
  #applyTopic(topic: Topic): Promise<void>[] {
    const local = this.#topics.getOrAdd(topic);
    const opening: Promise<void>[] = [];
    for (const record of topic.partitions) {
      const partition = this.get(topic.id, record.partition);
      // An open partition is updated even if this broker is no longer a replica: `#updateRole` then removes it.
      if (partition !== undefined) this.#update(partition, topic, record, local);
      else if (record.replicas.includes(this.#environment.nodeId)) opening.push(this.#startOpening(topic, record.partition, local));
    }
    return opening;
  }

  #openMissing(): Promise<unknown> {
    const opening = [...this.#image.topics()].flatMap((topic) => this.#applyTopic(topic));
    // A log that is not tried again belongs to a partition that has been deleted or moved away.
    for (const name of this.#unopened) if (!this.#opening.has(name)) this.#unopened.delete(name);
    return Promise.all(opening);
  }

  #startOpening(topic: Topic, index: number, local: LocalTopic): Promise<void> {
    const name = logName(topic.id, index);
    const running = this.#opening.get(name);
    if (running) return running;
    const opened = this.#ioSlots
      .run(async () => {
        // An earlier log of this partition may still be being deleted.
        await this.#removals.whenRemoved(name);
        await this.#openOne(topic.id, index, topic.name, local.settings, local.metrics);
        this.#unopened.delete(name);
      })
      .catch((error: unknown) => {
        this.#unopened.add(name);
        this.#logger.error(
          { topic: topic.name, partition: index, err: error },
          `Cannot open the log of partition ${index} of topic ${topic.name} yet; trying again`,
        );
        this.#failedLogs.scheduleReopen();
      })
      .finally(() => this.#opening.delete(name));
    this.#opening.set(name, opened);
    return opened;
  }

  async #openOne(topicId: Uuid, index: number, topicName: string, settings: TopicSettings, metrics: TopicMetrics): Promise<void> {
    const partition: Partition = await Partition.open(
      {
        topicId,
        index,
        topicName,
        settings,
        metrics,
        snapshotSlots: this.#snapshotSlots,
        onFailed: () => this.#failedLogs.scheduleReopen(),
        requestReview: () => this.#reviews.add(partition),
      },
      this.#environment,
    );
    this.#highWatermarks.restore(partition);
    let partitions = this.#open.get(topicId);
    if (partitions === undefined) this.#open.set(topicId, (partitions = new Map()));
    partitions.set(index, partition);
    this.#all = null;
    if (this.#closed) return partition.close(this.#closed);
    // The image may have changed while the log was opened.
    const topic = this.#image.topic(topicId);
    const record = topic?.partitions[index];
    if (topic && record) this.#update(partition, topic, record, this.#topics.getOrAdd(topic));
  }

  #update(partition: Partition, topic: Topic, record: pb.PartitionRecord, local: LocalTopic): void {
    if (partition.settings !== local.settings || partition.metrics !== local.metrics)
      partition.configure(topic.name, local.settings, local.metrics);
    this.#updateRole(topic, record);
  }

  #updateRole(topic: Topic, record: pb.PartitionRecord): void {
    const partition = this.get(topic.id, record.partition);
    if (partition === undefined || this.#closed || !this.#caughtUp) return;
    const { nodeId } = this.#environment;
    if (!record.replicas.includes(nodeId)) this.#removeReassigned(partition, record);
    // Lead only if elected under this process's broker epoch. If an earlier process of this node was elected, or there is no leader,
    // resign.
    else if (record.leader === nodeId && record.leaderBrokerEpoch === this.#brokerEpoch) partition.lead(record);
    else if (record.leader >= 0 && record.leader !== nodeId) {
      // Only a replica outside the ISR and the eligible leader replicas (ELR) may truncate a damaged log and fetch the rest again.
      const mayRefetch = !record.isr.includes(nodeId) && !record.elr.includes(nodeId);
      partition.follow(record, mayRefetch);
    } else partition.resign();
  }

  /** Removes a partition that was reassigned to other brokers, and its log. */
  #removeReassigned(partition: Partition, record: pb.PartitionRecord): void {
    this.#open.get(partition.topicId)?.delete(partition.index);
    this.#all = null;
    this.#removals.removeReassigned(partition, record.replicas);
  }

  /** Closes the open partitions of a deleted topic. */
  #closeTopic(topicId: Uuid): void {
    const name = this.#topics.delete(topicId);
    // Refused batches are kept under the topic's name or under its id, whichever the producer sent.
    if (name !== undefined) this.refusedBatches.forgetTopic(name);
    this.refusedBatches.forgetTopic(topicId);
    this.clients.forgetTopic(topicId);
    const partitions = this.#open.get(topicId);
    if (partitions === undefined) return;
    this.#open.delete(topicId);
    this.#all = null;
    for (const partition of partitions.values()) {
      partition.close(
        new ProtocolError("UNKNOWN_TOPIC_ID", `Topic ${partition.topicName} (id ${uuidToText(topicId)}) was deleted: refresh the metadata`),
      );
    }
  }
}
