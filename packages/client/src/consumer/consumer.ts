import { abortable, deadline, explainTimeout, messageOf, onAbort } from "@ottla/runtime";
import { uuidFromBytes, uuidToText } from "@ottla/protocol";
import type { CallbackScope } from "../callback-scope.ts";
import type { ClientContext } from "../client-context.ts";
import type { Cluster } from "../connection/cluster.ts";
import type { ProducerTransaction } from "../producer/api.ts";
import { ClosedError, GroupError, OptionError } from "../errors.ts";
import type { ConsumerBatch, TopicPartition, TopicPartitionOffset } from "../records.ts";
import type { PartitionValue } from "../telemetry/partition-gauge.ts";
import type { Telemetry } from "../telemetry/telemetry.ts";
import { LATEST_TIMESTAMP } from "../transport/timestamps.ts";
import type { Topic } from "../topic/topic.ts";
import type { ConsumerLag, ConsumerStall, ExactlyOnceOptions, RunOptions, SeekTarget } from "./api.ts";
import { measureLag } from "./measure-lag.ts";
import type { ConsumerOptions, GroupConsumerOptions } from "./options.ts";
import { Commits, type OffsetToStore } from "./offsets/commits.ts";
import type { DatabaseRunOptions } from "./database.ts";
import { AssignedPartitions } from "./assign/assigned-partitions.ts";
import { AutoCommit } from "./offsets/auto-commit.ts";
import { AutoStop } from "./auto-stop.ts";
import { GroupPartitions } from "./group/group-partitions.ts";
import { offsetsAt } from "./partitions/locate.ts";
import type { Partition } from "./partitions/partition.ts";
import type { Partitions } from "./partitions/partitions.ts";
import { Reader } from "./deliver/reader.ts";
import { RestartableSource } from "./restartable-source.ts";
import { checkTarget, consumerSettings, type ConsumerSettings } from "./settings.ts";
import { StallWatch } from "./stall-watch.ts";
import type { UnreadBatch } from "./decode/unread-batch.ts";

const CALLBACK_TIMEOUT_MS = 30_000;
const CENTURY_MS = 100 * 365 * 86_400_000;

/**
 * Reads the records of its partitions: either those in the option `assign`, or with the option `topics` those that its group assigns to it.
 * Created by `Ottla.consumer`.
 *
 * Read with `for await (const record of consumer)`, `for await (const batch of consumer.batches())` or `run`, one at a time. Reading waits
 * for new records until `close`, unless `until` or `count` end it earlier, and continues after brokers were down. Leaving a loop does not
 * close the consumer: the next one continues after the last record that was delivered.
 *
 * A consumer that has reached `until: "end"` or `count` commits, leaves its group and needs no `close`. With `autoCommit: false`, a member
 * leaves once the delivered records are committed.
 */
export class Consumer<R> implements AsyncDisposable, AsyncIterable<R> {
  readonly #client: ClientContext;
  readonly #cluster: Cluster;
  readonly #settings: ConsumerSettings;
  readonly #commits: Commits | null;
  /** Provides the partitions to read: those that the group assigns, or those in the option `assign`. */
  readonly #source: RestartableSource;
  /** Delivers the records to the application's loop or `run` callback. */
  readonly #reader: Reader<R>;
  /** null without the option `autoCommit`. */
  readonly #autoCommit: AutoCommit | null;
  readonly #autoStop: AutoStop;
  readonly #stallWatch: StallWatch;
  /** `onAssigned`, `onRevoked` and `onLost`. */
  readonly #rebalanceScope: CallbackScope;
  readonly #closing = new AbortController();
  /** The option `signal`. */
  readonly #signal: AbortSignal | undefined;
  /** Makes the client forget this consumer. */
  readonly #onClosed: () => void;
  #closed: Promise<void> | null = null;
  /** Settles once the last record is committed and the consumer has left its group. */
  #finished: Promise<void> = Promise.resolve();

  /** @internal
   * @param onRestart makes the client hold this consumer again; returns false if the client is closed. Without it, only `close` calls
   *   `onClosed` */
  constructor(
    client: ClientContext,
    options: ConsumerOptions | GroupConsumerOptions<string | Topic<unknown, unknown>>,
    onClosed: (consumer: Consumer<R>) => void,
    onRestart?: (consumer: Consumer<R>) => boolean,
  ) {
    const { cluster } = client;
    this.#client = client;
    this.#cluster = cluster;
    this.#settings = consumerSettings(options);
    // A codec that cannot work with this client says so now, and not in the middle of a rebalance.
    for (const { codecs } of this.#settings.assignments) client.topicCodecs.bindTopic(codecs);
    for (const codecs of this.#settings.membership?.codecs.values() ?? []) client.topicCodecs.bindTopic(codecs);
    this.#commits = this.#settings.group === null ? null : new Commits(cluster, this.#settings.group);
    this.#rebalanceScope = client.callbacks.child();
    const { group } = this.#settings;
    this.#source = new RestartableSource((signal) => this.#createSource(signal), this.#closing.signal);
    this.#autoCommit = this.#settings.autoCommit && this.#commits !== null ? new AutoCommit(cluster, this.#commits, this.#source) : null;
    this.#stallWatch = new StallWatch(cluster, this.#settings, this.#source);
    this.#reader = new Reader({
      client,
      group,
      source: this.#source,
      count: this.#settings.count,
      commitsManually: group !== null && !this.#settings.autoCommit,
      onDecodeError: this.#settings.onDecodeError,
      closing: this.#closing.signal,
      signal: options.signal,
      beforeBegin: () => this.#autoStop.beforeReading(),
      onActiveChange: (isActive) => {
        if (isActive) this.#commits?.onReaderBegun();
        if (isActive && this.#source.stopped === null) this.#autoStop.onUnfinished();
        this.#groupPartitions?.setReaderActive(isActive);
        if (isActive && !this.#source.signal.aborted) this.#stallWatch.start();
        else this.#stallWatch.stop();
      },
      // `runExactlyOnce` calls this once every former process with the same transactional id is fenced.
      onFenced: (transactionalId) => this.#groupPartitions?.takeOver(transactionalId),
      // The reader calls this after `close`, once the last record is processed, to get that record committed. A group member commits it
      // when it leaves the group, so the reader only waits for that.
      finishClose: () => (this.#groupPartitions === null ? this.#commitLast() : this.#finished),
      afterEnd: () => this.#autoStop.afterReading(),
    });
    this.#signal = options.signal;
    this.#onClosed = () => onClosed(this);
    this.#autoStop = new AutoStop({
      cluster,
      settings: this.#settings,
      source: this.#source,
      reader: this.#reader,
      autoCommit: this.#autoCommit,
      rebalanceScope: this.#rebalanceScope,
      isClosed: () => this.#closed !== null,
      close: () => this.close(),
      onStopped: onRestart === undefined ? () => {} : this.#onClosed,
      tryRestart: () => this.#signal?.aborted !== true && onRestart?.(this) !== false,
      onRestarted: () => this.#attach(),
    });
    this.#attach();
  }

  /** @param signal aborts when the source stops, or the consumer closes */
  #createSource(signal: AbortSignal): AssignedPartitions | GroupPartitions {
    const source = { cluster: this.#cluster, topicCodecs: this.#client.topicCodecs, settings: this.#settings, signal };
    const { membership: group } = this.#settings;
    const commits = this.#commits;
    if (group === null || commits === null) return new AssignedPartitions({ ...source, commits });
    const onLeftIdle = (): void => void this.#autoStop.stopIfFinished();
    return new GroupPartitions({ ...source, commits, group, consumer: this, rebalanceScope: this.#rebalanceScope, onLeftIdle });
  }

  /** Starts the timer and the listeners that last until the source stops. */
  #attach(): void {
    const signal = this.#signal;
    if (signal !== undefined) {
      const explaining = explainTimeout(signal, () => this.#lastFetchError());
      const stopListening = onAbort(signal, () => void this.close());
      onAbort(this.#source.signal, () => {
        explaining[Symbol.dispose]();
        stopListening();
      });
    }
    this.#autoCommit?.start(this.#settings.autoCommitIntervalMs, () => void this.#autoStop.stopIfFinished());
    if (this.#client.telemetry !== null) this.reportLag(this.#client.telemetry);
    if (signal?.aborted) void this.close();
  }

  /** null unless the consumer is a group member. */
  get #groupPartitions(): GroupPartitions | null {
    return this.#source.group;
  }

  /** Reads one record at a time. Requesting the next one marks the last one as processed.
   * @throws ConsumeError, RecordDecodeError: `seek` past the record and continue */
  [Symbol.asyncIterator](): AsyncIterator<R> {
    return this.#reader.records();
  }

  /** Reads many records of one partition at a time, which is faster. */
  batches(): AsyncIterable<ConsumerBatch<R>> {
    return { [Symbol.asyncIterator]: () => this.#reader.batches() };
  }

  /**
   * Calls a function for each record or batch, one at a time unless `concurrency` says otherwise. Resolves at the end, or after `signal`
   * aborts and the running callbacks have finished. If a callback throws, `run` rejects with that error, and the record is delivered again
   * by the next reader.
   * @throws GroupError when the cluster refuses to let the consumer join its group
   */
  run(options: RunOptions<R>): Promise<void> {
    return this.#reader.run(options);
  }

  /**
   * Calls a function for each record or batch in a transaction of a SQL database, which also stores the offsets. What the callback writes
   * with `tx` takes effect exactly once. The stored offsets decide where reading continues, whatever the group or `seek` say.
   * @throws the error of the callback; SqlError of `@ottla/sql`
   */
  runExactlyOnce<Tx>(options: DatabaseRunOptions<R, Tx>): Promise<void>;
  /**
   * Calls a function for each record or batch, with a transaction that commits the records that it sends together with the offset of the
   * processed record: the results of each record are written exactly once, even if programs and brokers die. If the callback throws,
   * `runExactlyOnce` rejects with its error, and the next call begins with the same record. What the callback does elsewhere, such as in a
   * database, may happen twice. With an `instanceId`, a program that is started again after a kill takes over at once.
   *
   * ```ts
   * await consumer.runExactlyOnce({
   *   eachRecord: ({ key, value }, tx) => tx.send("payments", { key, value: price(value) }),
   * });
   * ```
   * @throws TransactionError when another process uses the same `instanceId`, or a record takes longer than `transactionTimeoutMs`;
   *   ProduceError for a record that cannot be sent
   */
  runExactlyOnce(options: ExactlyOnceOptions<R>): Promise<void>;
  async runExactlyOnce<Tx>(options: ExactlyOnceOptions<R> | DatabaseRunOptions<R, Tx>): Promise<void> {
    const commits = this.#requireCommits("run exactly once");
    const { isolation, membership, assignments } = this.#settings;
    // Isolation 1 is read_committed.
    if (isolation !== 1)
      throw new OptionError(
        "isolation",
        'Cannot run exactly once with isolation: "read_uncommitted": it would also process records of aborted transactions',
      );
    if ("database" in options) {
      // The database may have other offsets by now.
      if (this.#source.stopped !== null) await this.#autoStop.restart();
      return await this.#reader.runIntoDatabase(options, commits, this.#settings);
    }
    const { random } = this.#cluster.host;
    // The transactional id is the group id, followed by this suffix.
    const idSuffix =
      membership === null
        ? // With `assign`, programs that read the same partitions have the same id, so that the last one fences the others.
          assignments.map(({ name, partition }) => (partition === null ? name : `${name}-${partition}`)).join("+")
        : (membership.instanceId ?? uuidToText(uuidFromBytes(random.uuid())));
    await this.#reader.runExactlyOnce(options, commits, idSuffix);
  }

  /** For `@ottla/kafkajs`, whose programs decide themselves what counts as processed, and may commit any offset.
   * @internal */
  get parts(): { readonly partitions: Partitions; readonly commits: Commits } {
    return { partitions: this.#source.partitions, commits: this.#requireCommits("commit") };
  }

  /** Set once a broker has said that another process has taken the `instanceId`.
   * @internal */
  get fencedError(): GroupError | null {
    return this.#groupPartitions?.fencedError ?? null;
  }

  /** The member id of this consumer in its group; empty for a consumer with `assign`.
   * @internal */
  get memberId(): string {
    return this.#groupPartitions?.memberId ?? "";
  }

  /**
   * Lets this consumer replace a former process with the same `instanceId` in the group, without waiting for that process's session to
   * expire. Call it only once the former process is fenced or has ended.
   * @internal
   */
  takeOver(transactionalId = ""): void {
    this.#groupPartitions?.takeOver(transactionalId);
  }

  /**
   * Checks that this consumer is still a member of its group. Resolves at once if a heartbeat has succeeded recently. If none has, the
   * group may have reassigned the partitions, so it waits until a heartbeat succeeds.
   * @internal
   * @throws GroupError when it is no longer a member
   */
  async confirmMembership(): Promise<void> {
    await this.#groupPartitions?.confirmMembership();
  }

  /** Tells the group that the tasks of the option `streamMember` have changed.
   * @internal */
  onTasksChanged(change: { readonly rebalances: boolean }): void {
    this.#groupPartitions?.onTasksChanged(change);
  }

  /** Makes the cluster keep the offsets that are committed from now on until the group is deleted, even if it has no members for long.
   * @internal */
  keepOffsets(): void {
    this.#requireCommits("keep committed offsets").requests.retentionMs = CENTURY_MS;
  }

  /** Whether the partition waits only for records that are on their way, as they may be for minutes on a slow link.
   * @internal */
  isReceiving(partition: TopicPartition): boolean {
    return this.#stallWatch.isReceiving(partition);
  }

  /** Lets a group member start where `find` says in partitions without a committed offset.
   * @internal */
  startUncommittedAt(find: (partitions: readonly TopicPartition[], signal: AbortSignal) => Promise<readonly TopicPartitionOffset[]>): void {
    this.#requireCommits("find start offsets").findUncommitted = find;
  }

  /**
   * Switches this consumer to lazy decoding and returns it: {@link batches} then contain {@link UnreadBatch}es instead of records, and the
   * caller decodes each record when it needs it. Must be called before reading begins; the topics must have no codecs.
   * @internal
   */
  unread(): Consumer<UnreadBatch> {
    this.#source.partitions.enableLazyDecoding();
    return this as unknown as Consumer<UnreadBatch>;
  }

  /** The partitions that the consumer reads. For a group member they may change with each rebalance. */
  async assignment(): Promise<TopicPartition[]> {
    return (await this.#assigned()).map(({ shown }) => ({ ...shown }));
  }

  /** The offset of the next record to be delivered; -1 while no broker can say where the partition begins. */
  async position(partition: TopicPartition): Promise<number> {
    const all = await this.#assigned();
    return this.#source.partitions.find(partition, all).position;
  }

  /** How many records are not processed yet, in each partition that the consumer reads.
   * @throws ConsumeError when the leader of a partition does not answer in time */
  async lag(): Promise<ConsumerLag> {
    const all = await this.#assigned();
    using _ = await this.#watchTopicsIfStopped();
    const requests = all.map((partition) => ({ partition, timestamp: LATEST_TIMESTAMP }));
    const ends = await offsetsAt(this.#cluster, requests, this.#settings.isolation, this.#closing.signal);
    const partitions = [...ends].map(([{ shown, processed }, end]) => ({
      ...shown,
      lag: Math.max(0, end - Math.max(0, processed)),
    }));
    return { total: partitions.reduce((sum, { lag }) => sum + lag, 0), partitions };
  }

  /** Reports the lag and the stalls of this consumer as metrics until it is closed.
   * @internal */
  reportLag(telemetry: Telemetry): void {
    const { group, isolation } = this.#settings;
    const { signal } = this.#source;
    const partitions = (): readonly Partition[] => (this.#source.hasStarted ? this.#source.partitions.all : []);
    onAbort(signal, telemetry.lag.add({ group, measure: () => measureLag(this.#cluster, partitions(), isolation, signal) }));
    const stalled = async (): Promise<PartitionValue[]> => this.stalls().map((stall) => ({ ...stall, value: stall.stalledMs / 1000 }));
    onAbort(signal, telemetry.stalled.add({ group, measure: stalled }));
  }

  /** The committed offsets of the group for the assigned partitions; partitions without one are left out. */
  async committed(): Promise<TopicPartitionOffset[]> {
    const commits = this.#requireCommits("read committed offsets");
    using _ = await this.#watchTopicsIfStopped();
    const offsets = await commits.fetchCommitted(await this.#assigned());
    return [...offsets].map(([{ shown }, offset]) => ({ ...shown, offset }));
  }

  /**
   * Commits the given offsets (each the next one to read), or all records that were delivered, including the one being processed. While
   * `run` processes several at a time, it commits only those before the first unfinished one.
   * @throws GroupError when the group has given the partitions to others; OptionError for an offset beyond the delivered records;
   *   AdminError naming each offset that was refused
   */
  async commit(offsets?: readonly TopicPartitionOffset[]): Promise<void> {
    const commits = this.#requireCommits("commit");
    if (commits.inTransaction)
      throw new OptionError(
        "offsets",
        "Cannot commit while runExactlyOnce processes records: it commits their offsets with its transaction",
      );
    await this.#autoStop.stopAfter(() => this.#commit(commits, offsets));
  }

  async #commit(commits: Commits, offsets: readonly TopicPartitionOffset[] | undefined): Promise<void> {
    const offsetsToStore = await this.#offsetsToStore(offsets);
    using _ = offsetsToStore.length > 0 && this.#source.stopped !== null ? await this.#watchTopicsIfStopped() : null;
    this.#source.partitions.droppedRecords.onCommit();
    for (const each of offsetsToStore) this.#warnOfSkippedRecords(each);
    // Set before the commit is sent, so that an automatic commit that begins meanwhile does not overwrite it with an older offset.
    for (const { partition, offset } of offsetsToStore) partition.onProcessed(offset);
    await commits.commitOffsets(offsetsToStore);
  }

  /** With kafkajs, this is how a batch is ended early. Here the application may also just be committing later than it reads. */
  #warnOfSkippedRecords({ partition: { openBatch, paused, topic }, offset }: OffsetToStore): void {
    if (!paused || !openBatch.isSplitBy(offset)) return;
    this.#cluster.warnOnce(
      { group: this.#settings.group, topic: topic.name },
      `a part of a batch of topic "${topic.name}" was committed while its partition was paused. The rest of that batch is not delivered again unless you call consumer.redeliver(record)`,
    );
  }

  /** Commits as {@link commit} does, with a transaction.
   * @internal
   * @returns whether there was anything to commit */
  async commitWithin(transaction: ProducerTransaction, offsets?: readonly TopicPartitionOffset[]): Promise<boolean> {
    const commits = this.#requireCommits("commit in a transaction");
    if (this.#settings.autoCommit)
      throw new OptionError(
        "autoCommit",
        "Cannot commit offsets in a transaction: the automatic commits of this consumer could overwrite them; create it with autoCommit: false",
      );
    commits.renewal.useProducer(transaction.producer, { mayOutlast: true });
    // With `assign`, an application passes no offsets just to name its producer before it reads. That call must not start the consumer,
    // which would fail if a topic does not exist yet, or if the transaction of a fenced process still has pending offsets.
    if (offsets?.length === 0 && this.#groupPartitions === null) return false;
    if (offsets === undefined && this.#reader.isConcurrent)
      this.#cluster.warnOnce(
        { group: this.#settings.group },
        'with concurrency or order: "key", tx.commitOffsets(consumer) commits only up to the first unfinished record, so the results of later ones are written again after a restart. Use runExactlyOnce, or remove these options',
      );
    this.#groupPartitions?.requirePositions();
    const offsetsToStore = await this.#offsetsToStore(offsets);
    if (offsets === undefined && this.#source.partitions.all.some((partition) => this.#groupPartitions?.isBusyBesideOnRevoked(partition)))
      this.#cluster.warnOnce(
        { group: this.#settings.group },
        "in onRevoked, tx.commitOffsets(consumer) leaves out a record that is still being processed. Pass the offsets if the transaction has its results, or they are written again after a crash",
      );
    // A program that chooses its offsets and listens to rebalances keeps track of moved partitions itself.
    const named = this.#settings.membership?.callbacks.onRevoked ? [] : offsetsToStore.map(({ partition }) => partition);
    this.#source.partitions.droppedRecords.check(transaction, offsets === undefined ? undefined : named);
    if (offsetsToStore.length === 0) return false;
    using _ = this.#source.stopped === null ? null : await this.#watchTopicsIfStopped();
    await commits.storeInTransaction(transaction, offsetsToStore);
    transaction.endListeners.push((outcome) => {
      if (outcome === "committed") void this.#autoStop.stopIfFinished();
    });
    return true;
  }

  async #offsetsToStore(offsets: readonly TopicPartitionOffset[] | undefined): Promise<OffsetToStore[]> {
    const { stopped } = this.#source;
    if (stopped !== null && this.#groupPartitions !== null && this.#closed === null) {
      if (areCommitted(stopped.partitions, offsets)) return [];
      // Only a member may commit.
      await this.#autoStop.restart();
    }
    // Joining again waits for `onRevoked`, which may be waiting for this commit.
    const partitions = this.#groupPartitions?.isReleasing === true ? this.#source.partitions : await this.#startedPartitions();
    const chosen = offsets?.map(({ topic, partition, offset, metadata }): OffsetToStore => {
      const found = partitions.find({ topic, partition });
      if (Number.isSafeInteger(offset) && offset >= 0 && offset <= found.position) return { partition: found, offset, metadata };
      throw new OptionError(
        "offset",
        `Cannot commit offset ${offset} of ${found.label}: records up to ${found.position} (exclusive) have been delivered`,
      );
    });
    const { lostPartition } = this.#reader;
    if (offsets === undefined && lostPartition !== null) throw partitionLostError(this.#settings.group ?? "", lostPartition.label);
    const offsetOf = (partition: Partition): number => {
      if (this.#groupPartitions?.isBusyBesideOnRevoked(partition) !== true) return this.#reader.offsetToCommit(partition);
      // The reader may commit its record in a transaction, which an older offset must not undo.
      const { processed, committed, transaction } = partition.offsets;
      return processed <= committed.offset || processed < (transaction?.offset ?? -1) ? -1 : processed;
    };
    return chosen ?? partitions.all.map((partition) => ({ partition, offset: offsetOf(partition) })).filter(({ offset }) => offset >= 0);
  }

  /** Stops delivering records of these partitions (all by default) until {@link resume}, also if a partition goes to another consumer
   * and comes back meanwhile.
   * @throws ConsumeError for a partition that was never assigned */
  pause(partitions?: readonly TopicPartition[]): void {
    this.#source.pause(partitions, true);
  }

  resume(partitions?: readonly TopicPartition[]): void {
    this.#source.pause(partitions, false);
  }

  /**
   * Ends the batch in progress early: this record and the later ones of its batch do not count as processed, and are delivered again. Call
   * it in `eachBatch` or a loop over {@link batches}, and then return. To wait before they come again, {@link pause} the partition too.
   * @throws OptionError if the record is not in a batch that is being processed
   */
  redeliver({ topic, partition: number, offset }: TopicPartitionOffset): void {
    const partition = this.#source.partitions.all.find((each) => each.isShownAs({ topic, partition: number }));
    if (partition === undefined || !partition.openBatch.redeliver(offset)) return;
    if (partition.committed > offset)
      this.#cluster.warnOnce(
        { group: this.#settings.group, topic },
        `redeliver was called for a record of topic "${topic}" that is already committed, so it is lost if the consumer stops before its next commit. Call redeliver before commit`,
      );
  }

  /** The partitions that have made no progress for 30 s although they are not paused, with the reason. The consumer logs them too. */
  stalls(): ConsumerStall[] {
    return this.#stallWatch.stalls;
  }

  /** Continues the partition at the target. If this rejects because no broker finds the target, the partition waits for another seek. */
  async seek(partition: TopicPartition, target: SeekTarget): Promise<void> {
    checkTarget(target);
    const partitions = await this.#partitionsToSeek();
    await partitions.seek([{ partition: partitions.find(partition), target }]);
  }

  /** {@link seek} for every assigned partition, except those of dead letters that were sent back. */
  async seekAll(target: SeekTarget): Promise<void> {
    checkTarget(target);
    const partitions = await this.#partitionsToSeek();
    await partitions.seek(partitions.all.flatMap((partition) => (partition.isSentBack ? [] : { partition, target })));
  }

  async #partitionsToSeek(): Promise<Partitions> {
    this.#autoStop.onUnfinished();
    if (this.#source.stopped !== null) await this.#autoStop.restart();
    this.#groupPartitions?.allowRejoin();
    return await this.#startedPartitions();
  }

  /** The partitions that the consumer reads, or that it had when it stopped. */
  async #assigned(): Promise<readonly Partition[]> {
    return this.#source.stopped?.partitions ?? (await this.#startedPartitions()).all;
  }

  /** The client keeps the metadata of a topic only while somebody watches it, which a source that has stopped does not. */
  async #watchTopicsIfStopped(): Promise<Disposable> {
    const { metadata } = this.#cluster;
    const names = [...new Set(this.#source.stopped?.partitions.map(({ topic }) => topic.name))];
    const unwatchers = names.map((name) => metadata.watch(name));
    // The request that follows reports a topic that is gone.
    await Promise.allSettled(names.map((name) => metadata.resolve(name, this.#closing.signal)));
    return { [Symbol.dispose]: () => unwatchers.forEach((unwatch) => unwatch()) };
  }

  /**
   * Ends reading, commits the processed records with `autoCommit`, and leaves the group, so that its other members get the partitions at
   * once. Does not wait for the record that is being processed, because its callback may be what calls `close`. Once that callback has
   * finished, and before the loop or `run` ends, the consumer commits the record and leaves the group. The same applies to the records
   * that wait because of the option `batch`, which the callback still gets.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#rebalanceScope.waitUnlessAwaitedByCallback(this.#closed);
  }

  /** Closes the consumer like {@link close}, and waits up to 30 s for its running callbacks. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { logger } = this.#cluster;
    // Without this error, a program that forgot to await `run` would end silently: `await using` closes the consumer at the end of the
    // block.
    if (this.#reader.isActive && !this.#source.hasStarted)
      logger.error(
        { group: this.#settings.group },
        "the consumer was closed before it had begun to read. If that was not intended, await run or runExactlyOnce, or finish the for await loop, before closing it",
      );
    await (this.#closed ??= this.#close());
    const silence = new AbortController();
    const { shutdown } = this.#client;
    using _ = shutdown.limitSilence(
      (reason) => silence.abort(reason),
      () => shutdown.mayWaitForSend,
    );
    const limit = deadline(this.#cluster.host.clock, CALLBACK_TIMEOUT_MS, "The callback of run", silence.signal);
    try {
      await abortable(this.#callbacksEnded(), limit.signal);
    } catch (error) {
      logger.error({ error: messageOf(error) }, "the consumer was closed while its callback was still running");
    } finally {
      limit.cancel();
    }
  }

  #lastFetchError(): unknown {
    const failing = this.#source.partitions.all.find(({ fetchState }) => fetchState.lastError !== null);
    if (failing !== undefined) return `${failing.label} cannot be fetched: ${failing.fetchState.lastError}`;
    return this.#cluster.connectionErrors ?? this.#cluster.metadata.lastError();
  }

  async #close(): Promise<void> {
    this.#autoCommit?.stop();
    this.#stallWatch.stop();
    const { partitions } = this.#source;
    // The records that wait for their batch to fill count as being processed: the run gets them before reading ends.
    const deliversEarly = partitions.deliverEarly(partitions.all, () => void this.#endReading());
    const committed = deliversEarly ? this.#commitLast() : this.#endReading();
    const isProcessing = deliversEarly || partitions.all.some(({ processing }) => processing.isActive);
    // Leaving the group waits for the record being processed, whose callback may be awaiting this `close`. Avoid that deadlock: await only
    // the commit.
    await (isProcessing ? committed : this.#finished);
    // `#onClosed` makes the client forget this consumer. Call it only after the callbacks have finished, so that the client's `close` waits
    // too.
    this.#callbacksEnded().then(this.#onClosed, this.#onClosed);
  }

  /** Ends the reader, commits and leaves the group.
   * @returns the commit, which never rejects */
  #endReading(): Promise<void> {
    this.#closing.abort(new ClosedError("go on consuming", "this consumer"));
    const committed = this.#commitLast();
    this.#finished = committed.then(() => this.#source.leave());
    return committed;
  }

  async #callbacksEnded(): Promise<void> {
    await this.#reader.runEnded.catch(() => {}); // the caller of `run` gets the error
    await this.#finished;
    await this.#groupPartitions?.callbacksEnded;
  }

  #commitLast(): Promise<void> {
    return this.#autoCommit?.commitLast() ?? Promise.resolve();
  }

  #requireCommits(action: string): Commits {
    if (this.#commits === null)
      throw new OptionError("group", `Cannot ${action}: this consumer has no group; name one: consumer({ group: "…", … })`);
    return this.#commits;
  }

  async #startedPartitions(): Promise<Partitions> {
    await this.#source.start();
    return this.#source.partitions;
  }
}

/** Whether a commit of the offsets, or else of the positions, would change nothing. */
function areCommitted(partitions: readonly Partition[], offsets: readonly TopicPartitionOffset[] | undefined): boolean {
  if (offsets === undefined) return partitions.every(({ position, committed }) => position < 0 || position === committed);
  return offsets.every(
    ({ topic, partition, offset, metadata }) =>
      metadata === undefined && partitions.some((each) => each.isShownAs({ topic, partition }) && each.committed === offset),
  );
}

function partitionLostError(group: string, partition: string): GroupError {
  const why = "the group reassigned the partition while the record was being processed; another member will get the record";
  return new GroupError("UNKNOWN_MEMBER_ID", group, `Cannot commit ${partition} for group "${group}": ${why}`);
}
