import { setMaxListeners } from "node:events";
import type { Consumer, GroupOffset, TopicPartition, TopicPartitionOffset } from "@ottla/client";
import { originalTopicOf, type pb } from "@ottla/protocol";
import type { UnreadBatch } from "@ottla/client/internal";
import type { Stage } from "../program/plan.ts";
import { MEMBER_ID_SUFFIX } from "../time/note-log.ts";
import { sharedCall } from "./shared-call.ts";
import { SharedTime } from "./shared-time.ts";
import { type WaitingResult, WaitingResults } from "../time/waiting-results.ts";
import { Assignments } from "./assignments.ts";
import { batchesFrom } from "./batches-from.ts";
import { classicTaskAssignor } from "./classic-assignor.ts";
import { requireNoSuccessor } from "./successor.ts";
import { Committer } from "./committer.ts";
import { atLeastOnce, type Delivery, exactlyOnce } from "./delivery.ts";
import { ChangedTopicError } from "../errors.ts";
import { IdleTimeAdvancer } from "./idle-time.ts";
import { type Input, withOriginals } from "../task/input.ts";
import { growableTopics, watchForGrowth } from "../topics/grown-topics.ts";
import { watchOwnTopics } from "../topics/lost-topics.ts";
import { watchSentBack } from "../topics/sent-back.ts";
import { BacklogWait } from "./old-records.ts";
import { Outbox } from "../task/outbox.ts";
import { PausedInputs } from "./paused-inputs.ts";
import { type PendingInput, pendingInputs } from "./pending-inputs.ts";
import { RepartitionPurger } from "./purge.ts";
import type { RunningTask } from "../task/running-task.ts";
import { SavedOffsets } from "./saved-offsets.ts";
import { Standbys } from "./standbys.ts";
import type { StoreRestorer } from "./store-restorer.ts";
import { withStuckTopicErrors } from "./stuck-topics.ts";
import { TableWaits } from "./table-waits.ts";
import type { Task } from "../task/task.ts";
import { WriterQueues } from "../task/writer-queues.ts";
import { TaskOpener, type TaskOpenerOptions } from "./task-opener.ts";
import { hasPartialTask, positionOf, Tasks } from "./tasks.ts";
import { warnOfSavedOffsets, warnUser } from "./warnings.ts";
import type { ProcessParts } from "../task/process-parts.ts";

/**
 * How often to check whether records have arrived for inputs that are behind: their buffer is empty, but more records are to be fetched.
 */
const BEHIND_CHECK_MS = 20;
/**
 * The longest time that all tasks wait for inputs that are behind, whose records may have earlier timestamps. It is bounded so that a
 * leaderless partition does not stall the others.
 */
const MAX_HELD_BACK_MS = 1_000;
/**
 * The group reassigns the partitions of a killed process after this long. A process that has only lost its connection must reconnect to a
 * broker within this time.
 */
const DISCONNECT_TIMEOUT_MS = 1_000;

/** What the tasks need, without the parts that each session creates for itself. */
export type SessionOptions = Omit<TaskOpenerOptions, "standbys" | "outbox" | "heldTopics" | "signal"> & Pick<ProcessParts, "logger">;

/**
 * One membership of this process in the consumer group of a streams program. It reads the assigned partitions, processes their records in
 * transactions, and ends with the first error. `App` then starts another session, which continues after the last commit.
 */
export class Session implements AsyncDisposable {
  readonly #options: SessionOptions;
  readonly #consumer: Consumer<UnreadBatch>;
  readonly #tasks: Tasks;
  readonly #opener: TaskOpener;
  readonly #fetchOffsets: (inputs: readonly TopicPartition[]) => Promise<GroupOffset[]>;
  readonly #assignments: Assignments;
  readonly #paused: PausedInputs;
  readonly #standbys: Standbys;
  /**
   * Exchanges stream times with the other processes, so that tasks that read repartition topics do not run ahead of the tasks that write
   * them.
   */
  readonly #time: SharedTime;
  /** Advances the stream time of idle tasks with the clock (the option `idleAfter`). */
  readonly #idle: IdleTimeAdvancer;
  readonly #waiting: WaitingResults;
  readonly #tableWaits: TableWaits;
  /** While records with old timestamps are processed, makes the other inputs wait briefly for an input that has run empty. */
  readonly #oldRecords: BacklogWait;
  /** Commits output, state changes and offsets, exactly once or at least once. */
  readonly #delivery: Delivery;
  readonly #committer: Committer;
  /** null if the program has only run over gRPC, where the offsets do not expire. */
  readonly #savedOffsets: SavedOffsets | null;
  /** Deletes processed records from the repartition topics. */
  readonly #purge: RepartitionPurger;
  readonly #ending = new AbortController();
  #hasJoined = false;
  #isClosing = false;
  /** Resolves when the transaction in progress has ended. */
  #transaction: Promise<readonly TopicPartitionOffset[]> = Promise.resolve([]);

  constructor(options: SessionOptions) {
    const { ottla, clock, logger, settings, plan, layout, state } = options;
    const { id, instanceId, sessionTimeoutMs, commitMs, idleMs } = settings;
    const name = instanceId ?? state.name;
    const { signal } = this.#ending;
    const skipOffsetGaps = (input: Input): Promise<void> => this.#skipOffsetGaps(input);
    const fail = (error: unknown): void => this.#fail(error);
    setMaxListeners(0, signal); // each pending call adds an abort listener
    this.#options = options;

    this.#consumer = ottla
      .consumer({
        group: id,
        topics: [...layout.inputs.keys()],
        autoCommit: false,
        failsOnLostRecords: true,
        ...settings.inputLimits,
        assignor: "range",
        instanceId: name,
        // With the option `instanceId`, the partitions stay reserved for this process after it closes or disconnects.
        returns: instanceId !== null,
        ...(instanceId === null && { disconnectTimeoutMs: DISCONNECT_TIMEOUT_MS }),
        ...(sessionTimeoutMs !== null && { sessionTimeoutMs }),
        onAssigned: (partitions) => this.#assignments.assign(partitions),
        onRevoked: (partitions) => this.#assignments.revoke(partitions),
        onLost: (partitions) => this.#assignments.onPartitionsLost(partitions),
        streamMember: {
          tasks: () => this.#tasksForGroup(),
          classicAssignor: classicTaskAssignor(() => this.#tasksForGroup()),
          idSuffix: () => (this.#time.heldTopics.size > 0 ? MEMBER_ID_SUFFIX : ""),
        },
      })
      .unread(); // yields batches whose records are not decoded yet
    // The state never expires, so the committed offsets must not either. Without them the program would apply all records to the state a
    // second time.
    this.#consumer.keepOffsets();
    const savedOffsets = layout.savesOffsets ? new SavedOffsets({ ottla, clock, id, layout }) : null;
    if (savedOffsets !== null)
      this.#consumer.startUncommittedAt(async (partitions, limit) => {
        const found = await savedOffsets.find(partitions, logger, limit);
        if (found.length > 0) warnOfSavedOffsets(found, id, logger);
        return found;
      });
    this.#savedOffsets = savedOffsets;
    if (options.telemetry !== null) this.#consumer.reportLag(options.telemetry);
    this.#tasks = new Tasks({
      layout,
      open: (stage, partition) => this.#openTask(stage, partition),
      onInput: (input) => this.#setUp(input),
    });
    this.#paused = new PausedInputs(this.#consumer, this.#tasks);
    this.#standbys = new Standbys({
      ottla,
      clock,
      logger,
      settings,
      layout,
      state,
      name,
      isOwn: (task) => this.#tasks.has(task),
      // Only a new standby can change the assignment.
      onReadyChanged: (hasNew) => this.#consumer.onTasksChanged({ rebalances: hasNew }),
    });

    this.#idle = new IdleTimeAdvancer(clock, idleMs);
    // With `idleAfter` the results come by themselves, so there is nothing to warn of.
    this.#waiting = new WaitingResults(clock, idleMs < Infinity ? null : (result) => options.dropped.warnOfWaiting(result));
    this.#oldRecords = new BacklogWait(clock);
    this.#tableWaits = new TableWaits({ ottla, clock, id, layout, signal, onAdmitted: () => this.#tasks.wake(), onFailed: fail });
    this.#time = new SharedTime({
      ottla,
      clock,
      id,
      layout,
      plan,
      signal,
      skipOffsetGaps,
      onProgress: () => this.#tasks.wake(),
      onFailed: fail,
    });

    const { exactlyOnce: isExactlyOnce } = settings;
    // An at-least-once program needs a transactional id only if it has state. The empty string stands for none.
    const transactionalId = isExactlyOnce || plan.stages.some(({ stores }) => stores.length > 0) ? `${id}-${name}` : "";
    const { roundTripMs } = ottla.context.cluster.progress;
    const delivery = (isExactlyOnce ? exactlyOnce : atLeastOnce)({
      ottla,
      consumer: this.#consumer,
      transactionalId,
      commitMs,
      roundTripMs,
    });
    this.#delivery = withStuckTopicErrors(delivery, id, clock, logger, layout.traits);
    const outbox = new Outbox();
    this.#committer = new Committer({
      clock,
      commitMs,
      layout,
      state,
      outbox,
      codecs: options.codecs,
      savedOffsets,
      skipOffsetGaps,
      delivery: this.#delivery,
      idle: this.#idle,
      oldRecords: this.#oldRecords,
      time: this.#time,
      resumeReading: () => this.#paused.resume(),
    });
    this.#purge = new RepartitionPurger(ottla, clock, layout, (text) => warnUser(logger, id, {}, text));

    // A task that reads one of these repartition topics does not advance its stream time past that of the tasks that write the topic.
    const { heldTopics } = this.#time;
    this.#opener = new TaskOpener({ ...options, standbys: this.#standbys, outbox, heldTopics, signal });
    this.#fetchOffsets = sharedCall((inputs) => ottla.admin().fetchGroupOffsets(id, inputs, { signal }));
    this.#assignments = new Assignments({
      ottla,
      clock,
      skipOffsetGaps,
      logger,
      id,
      layout,
      signal,
      fail,
      tasks: this.#tasks,
      paused: this.#paused,
      consumer: this.#consumer,
      finishTransaction: () => this.#finishTransaction(),
    });
  }

  get hasCommitted(): boolean {
    return this.#committer.hasCommitted;
  }

  get tasks(): readonly RunningTask[] {
    return this.#tasks.all;
  }

  /** The store partitions that are being restored. */
  get restoring(): readonly StoreRestorer[] {
    return this.#opener.restoring;
  }

  get waiting(): readonly WaitingResult[] {
    return this.#waiting.of(this.#tasks.all);
  }

  get pending(): readonly PendingInput[] {
    return pendingInputs(this.#tasks, this.restoring, this.#consumer);
  }

  get standbys(): Standbys["all"] {
    return this.#standbys.all;
  }

  /** Joins the group. Resolves once the tasks of the first assigned partitions are open. */
  async join(): Promise<void> {
    const { transactionalId } = this.#delivery;
    // A previous process with this name may have left a transaction open. Committing an empty transaction aborts that one and fences the
    // process.
    if (transactionalId !== "") await this.#delivery.commit(() => Promise.resolve([]));
    await this.#time.open();
    await this.#savedOffsets?.open();
    // `takeOver` replaces the previous group member with this name without waiting for its session to expire. That is safe in two cases:
    // - With a transactional id, the previous process was fenced above.
    // - Without the option `instanceId`, the name comes from the state directory. This process has locked that directory, so the previous
    //   one has ended.
    if (transactionalId !== "" || this.#options.settings.instanceId === null) this.#consumer.takeOver(transactionalId);
    const partitions = await this.#consumer.assignment();
    this.#hasJoined = true;
    // A classic group gives a static member the assignment of its former process, whose version may have had other stages.
    if (hasPartialTask(partitions, this.#options.layout)) this.#consumer.onTasksChanged({ rebalances: true });
    this.#standbys.start();
    if (partitions.length > 0) await this.#assignments.firstTasksOpened;
  }

  /** Processes records until {@link close}.
   * @throws ProcessError of a record that fails; errors of the cluster */
  async run(): Promise<void> {
    this.#watchOwnTopics();
    this.#watchForGrowth();
    const { layout, settings } = this.#options;
    if (typeof settings.onError === "object" || layout.sentBack.all.length > 0)
      watchSentBack(layout, (error) => this.#fail(error), this.#ending.signal);
    const reading = this.#read();
    try {
      await Promise.all([reading, this.#work()]);
    } catch (error) {
      // When the group evicts this process, the first error only says that partitions were lost. `reading` fails right afterwards with the
      // actual reason. So throw the error of `reading` if it fails before the next turn of the event loop, and otherwise the first error.
      const reason = reading.then(
        () => error,
        (readError: unknown) => readError,
      );
      const noReason = new Promise((resolve) => this.#options.clock.soon(() => resolve(error)));
      throw await Promise.race([reason, noReason]);
    } finally {
      this.#ending.abort(new Error("the session has ended"));
    }
  }

  /** Finishes the transaction in progress and leaves the group. */
  async close(): Promise<void> {
    this.#isClosing = true;
    this.#committer.shouldCommitSoon = true;
    await this.#standbys[Symbol.asyncDispose]();
    await this.#consumer.close();
    this.#ending.abort(new Error("the program was closed"));
    this.#tasks.wake();
    await this.#transaction.catch(() => {}); // `run` throws the error
    await this.#delivery[Symbol.asyncDispose]();
    await this.#time[Symbol.asyncDispose]();
  }

  /** Called after {@link close}, before a new session begins.
   * @throws GroupError if another process has taken over the option `instanceId` */
  async requireNoSuccessor(signal: AbortSignal): Promise<void> {
    const { ottla, clock, settings, layout } = this.#options;
    const { id: group, instanceId } = settings;
    // Before the join, a member with this name may be a predecessor.
    if (instanceId === null || !this.#hasJoined || !layout.traits.hasClassicGroups) return;
    const { memberId, fencedError } = this.#consumer;
    if (fencedError !== null) throw fencedError;
    if (memberId !== "") await requireNoSuccessor(ottla, clock, { group, instanceId, memberId }, signal);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #watchOwnTopics(): void {
    const { ottla, clock, logger, settings, layout } = this.#options;
    if (layout.ownTopicIds.size === 0) return;
    watchOwnTopics({ admin: ottla.admin(), clock, logger, id: settings.id }, layout.ownTopicIds, this.#ending.signal).then(
      (error) => this.#fail(error),
      () => {}, // the session has ended
    );
  }

  #watchForGrowth(): void {
    const { ottla, clock, layout } = this.#options;
    const { signal } = this.#ending;
    if (this.#time.heldTopics.size === 0 || growableTopics(layout).length === 0) return;
    watchForGrowth(ottla.admin(), clock, layout, signal).catch((error: unknown) => (signal.aborted ? undefined : this.#fail(error)));
  }

  /** Makes an input wait for the schemas of its records. */
  #setUp(input: Input): void {
    const { codecs } = this.#options;
    const { signal } = this.#ending;
    if (!codecs.needsPreparing(originalTopicOf(input.topic) ?? input.topic)) return;
    input.prepare = (record) => {
      const waiting = codecs.prepare(record, signal);
      waiting?.then(
        () => this.#tasks.wake(),
        (error: unknown) => (signal.aborted ? undefined : this.#fail(error)),
      );
      return waiting;
    };
  }

  /** Restores the state of a task, and what was committed with its offsets: source times, and the progress in sorted topics. */
  async #openTask(stage: Stage, partition: number): Promise<Task> {
    const { ottla, layout } = this.#options;
    const { signal } = this.#ending;
    const timed = new Set(stage.timing.sources.flatMap(({ reads }) => reads?.name ?? []));
    const inputs = [...layout.inputs].flatMap(([topic, read]) => {
      const isRestored = read.stage === stage && !read.isSentBack && (read.isInternal || timed.has(topic));
      const input = isRestored ? this.#tasks.find({ topic, partition }) : undefined;
      return input === undefined ? [] : { ...read, input };
    });
    const task = await this.#opener.open(stage, partition);
    if (inputs.length === 0) return task;
    const committed = await this.#fetchOffsets(inputs.map(({ input }) => ({ topic: input.topic, partition })));
    for (const { input, name, isInternal } of inputs) {
      const { topic } = input;
      const found = committed.find((each) => each.topic === topic && each.partition === partition);
      const metadata = found?.metadata ?? this.#savedOffsets?.metadataOf(input) ?? "";
      if (!isInternal) task.time.sources.restore(topic, metadata);
      // An earlier version of the program may have sorted a topic that this one does not.
      else if (stage.sortedTopics.has(name) || WriterQueues.hasProcessedRecords(metadata))
        input.sort({
          queues: new WriterQueues(input.position, metadata),
          readFrom: (offset) => batchesFrom(ottla, [{ topic, partition, offset }], signal),
          onFailed: (error) => (signal.aborted || this.#tasks.find(input) !== input ? undefined : this.#fail(error)),
        });
    }
    return task;
  }

  async #read(): Promise<void> {
    for await (const batch of this.#consumer.batches()) {
      const isBufferFull = this.#tasks.add(this.#options.layout.inputs.get(batch.topic)?.isSentBack ? withOriginals(batch) : batch);
      if (isBufferFull) this.#paused.pause(batch);
    }
    this.#ending.abort(new Error("the consumer was closed"));
    this.#tasks.wake();
  }

  /** Runs transactions back to back while there is work, and waits otherwise. */
  async #work(): Promise<void> {
    const { clock } = this.#options;
    /** The monotonic time since which at least one input has been behind; null if no input is behind. */
    let behindSinceMs: number | null = null;
    // Transactions that begin during `close` would be empty and wait for nothing, so they would keep the event loop from finishing it.
    while (!this.#ending.signal.aborted && !this.#isClosing) {
      if (this.#committer.failure !== null) throw this.#committer.failure.error;
      if (this.#tasks.grownTopic !== null) throw new ChangedTopicError(this.#tasks.grownTopic, "has got more partitions");
      const tasks = this.#tasks.all;
      await this.#waiting.update(tasks, (task) => this.#tasks.all.includes(task));
      await this.#time.exchange(tasks);
      // The group may have revoked a task during that wait: a revocation waits only for a transaction that has begun. A revoked task must
      // not run again, because its partitions may already have a new task, here or in another process. `all` is a new array after each
      // change.
      if (tasks !== this.#tasks.all) continue;
      this.#oldRecords.update(tasks);
      this.#tableWaits.update(tasks);
      const behind = tasks.flatMap((task) => task.laggingInputs);
      const nowMs = clock.monotonicMs();
      this.#idle.update(tasks);
      const idleInMs = this.#idle.waitMs(tasks, nowMs);
      const isIdleTimeDue = idleInMs <= 0; // the stream time of an idle task must be advanced now
      behindSinceMs = behind.length === 0 ? null : (behindSinceMs ?? nowMs);
      const isHeldBack = behindSinceMs !== null && nowMs - behindSinceMs < MAX_HELD_BACK_MS;
      if (!isHeldBack && (isIdleTimeDue || tasks.some(hasWork))) {
        // Normally the transaction pauses whenever an input falls behind. But an input that is behind here has already been waited for
        // MAX_HELD_BACK_MS, so the transaction then runs without pausing.
        const waitsForInputs = behind.length === 0;
        this.#transaction = this.#committer.commit(tasks, waitsForInputs);
        this.#purge.onCommitted(await this.#transaction);
      } else if (behind.length > 0) {
        // An input may only seem to be behind, because its remaining offsets hold no records.
        for (const input of behind) await this.#skipOffsetGaps(input);
        if (tasks.some(({ isBehind }) => isBehind)) await this.#tasks.waitForWork(clock, BEHIND_CHECK_MS);
      } else await this.#tasks.waitForWork(clock, Math.min(idleInMs, this.#time.sleepMs, this.#waiting.sleepMs));
    }
  }

  /** Moves the position of an empty input past offsets that have no records for it, such as transaction markers. */
  async #skipOffsetGaps(input: Input): Promise<void> {
    const { arrivalCount } = input;
    const position = await positionOf(input, this.#consumer);
    if (position === null) return;
    // The consumer may have returned records from before `position` that `#read` has not buffered yet, and these must not be skipped. So
    // wait one turn of the event loop, in which `#read` buffers them, and move the input only if no records have arrived.
    await new Promise<void>((resolve) => this.#options.clock.soon(resolve));
    if (input.isEmpty && !input.isPreparing && input.arrivalCount === arrivalCount) input.skipTo(position);
  }

  /** Which topics belong to one stage, and which tasks this process could take over at once. */
  #tasksForGroup(): pb.Tasks {
    const { plan, layout, settings } = this.#options;
    const inputs = [...layout.inputs];
    const stages = plan.stages.map((stage) => {
      const stageInputs = inputs.filter(([, input]) => input.stage === stage);
      const count = Math.max(0, ...stageInputs.map(([, { partitions }]) => partitions));
      // With standbys, the group moves a task only to a process that is prepared for it. A stateless task needs no copy, so all processes
      // are prepared for it.
      const allPrepared = settings.standbys > 0 && stage.stores.length === 0;
      const prepared = allPrepared ? Array.from({ length: count }, (_, partition) => partition) : this.#standbys.readyPartitionsOf(stage);
      return { topics: stageInputs.map(([name]) => name), prepared };
    });
    return { stages, keepsCopies: settings.standbys > 0 };
  }

  /** Makes the transaction in progress end soon, and waits for it. */
  async #finishTransaction(): Promise<void> {
    this.#committer.shouldCommitSoon = true;
    await this.#transaction.catch(() => {}); // `run` throws the error
    this.#committer.shouldCommitSoon = this.#ending.signal.aborted;
  }

  /** Ends the session: {@link run} throws the error. */
  #fail(error: unknown): void {
    this.#committer.failure ??= { error };
    this.#tasks.wake();
  }
}

/**
 * Whether a task has work for the next transaction. That is so in three cases:
 * - Its stream time has advanced, so windows may have closed.
 * - It has a record to process (`nextMs` is that record's timestamp), and is not paused to wait for slower tasks (`isAhead`).
 * - This process has not yet committed the position of one of its inputs. The first commit includes even inputs without records:
 *   {@link Input.committed}.
 */
function hasWork({ task, inputs, isAhead, nextMs }: RunningTask): boolean {
  const needsFirstCommit = inputs.some(({ input }) => input.committed < 0);
  return task.time.hasAdvanced || (!isAhead && nextMs < Infinity) || needsFirstCommit;
}
