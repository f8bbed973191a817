import { ProtocolError } from "@ottla/client";
import { type Clock, delay, doublingMs, type Host, messageOf } from "@ottla/host";
import type { Telemetry } from "@ottla/client/internal";
import type { Windowed } from "../record.ts";
import type { DropReason, Stores } from "../program/step.ts";
import type { Table } from "../dsl/table.ts";
import type { QueryListener } from "../queries/listener.ts";
import type { LocalTasks } from "../queries/local-part.ts";
import { Queries } from "../queries/queries.ts";
import type { TableView, WindowView } from "../queries/store-view.ts";
import { DamagedStateError } from "../state/damage.ts";
import type { LevelState } from "../state/level-state.ts";
import { Store } from "../state/store.ts";
import type { WaitingResult } from "../time/waiting-results.ts";
import { DroppedRecords } from "./dropped.ts";
import { ChangedTopicError, LostTopicError, MissingTopicError } from "../errors.ts";
import type { GlobalTables } from "./global-tables.ts";
import { type TopicLayout, prepareTopics } from "../topics/layout.ts";
import { findLostTopic } from "../topics/lost-topics.ts";
import { warnUser } from "./warnings.ts";
import { RecordLimits } from "./record-limits.ts";
import { isNameTaken, isRecoverable, isTopicError } from "./recoverable.ts";
import { markProgramEnded } from "./same-id.ts";
import { Session } from "./session.ts";
import { type StalledPartition, StallWatch } from "./stall-watch.ts";
import { StepCounts } from "../task/step-counts.ts";
import { CodecWaitError, type TopicCodecs } from "../program/topic-codecs.ts";
import { WorkStatistics } from "./work-statistics.ts";
import type { ProcessParts } from "../task/process-parts.ts";

const FIRST_RETRY_MS = 200;
const MAX_RETRY_MS = 10_000;
/** The program fails after this many consecutive transaction timeouts, because its steps evidently always take too long. */
const MAX_SLOW_TRANSACTIONS = 3;
/** How long the search for a deleted topic after a failed session waits without progress. */
const FIND_TOPIC_SILENCE_MS = 5_000;

interface AppDependencies extends Pick<ProcessParts, "ottla" | "logger" | "settings" | "plan" | "layout"> {
  readonly host: Host;
  /** Whether `run` has created the host. Its network is then closed with the program. */
  readonly ownsHost: boolean;
  /** The local copy of the state stores, in LevelDB. */
  readonly state: LevelState;
  readonly globals: GlobalTables;
  readonly codecs: TopicCodecs;
  /** The HTTP server for queries; null without the option `listen`. */
  readonly listener: QueryListener | null;
  readonly telemetry: Telemetry | null;
}

export interface AppStatus {
  readonly state: "running" | "recovering" | "closed" | "failed";
  /** The input partitions of this process, each with the offset of the next record to process and the number of unprocessed offsets. */
  readonly partitions: readonly { readonly topic: string; readonly partition: number; readonly position: number; readonly lag: number }[];
  /**
   * The store partitions that are being restored from their changelogs, with the next offset to read and the end offset. Their tasks start
   * once the restore is complete.
   */
  readonly restoring: readonly { readonly store: string; readonly partition: number; readonly position: number; readonly end: number }[];
  /** Standby copies of the state of other processes, with their lag in changelog offsets; Infinity while the lag is not known. */
  readonly standbys: readonly { readonly stores: readonly string[]; readonly partition: number; readonly lag: number }[];
  /** How many records this process has dropped, by reason. */
  readonly dropped: Readonly<Partial<Record<DropReason, number>>>;
  /**
   * The steps that hold results, such as open windows or alarms, in partitions that have had no records for a second or more. The results
   * are emitted when later records or the option `idleAfter` advance stream time.
   */
  readonly waiting: readonly WaitingResult[];
  /** The input partitions that have records to process, and whose tasks have made no progress for 30 s, with the reason. */
  readonly stalled: readonly StalledPartition[];
}

/** A running program, or the part of it that runs in this process. Made by `run`. */
export class App implements AsyncDisposable {
  /** Resolves when the program was closed. Rejects with the error that has ended it, such as a `ProcessError`. */
  readonly finished: Promise<void>;
  readonly #dependencies: AppDependencies;
  readonly #clock: Clock;
  readonly #closing = new AbortController();
  readonly #dropped: DroppedRecords;
  readonly #counts = new StepCounts();
  readonly #limits: RecordLimits;
  readonly #statistics: WorkStatistics;
  readonly #stalls: StallWatch;
  /** The message of the error that has ended the latest session; null while a session runs, and before the first. */
  #lastError: string | null = null;
  /** Settles {@link finished}. */
  #finish: (outcome: Promise<void>) => void = () => {};
  /** Resolves when the first session has joined the group. */
  readonly #joined: Promise<void>;
  #resolveJoined: () => void = () => {};
  #state: AppStatus["state"] = "recovering";
  /** The current topic layout; looked up again when an input topic changes. */
  #layout: TopicLayout;
  /** The current session, which is one membership in the consumer group. A new session replaces it after a recoverable error. */
  #session: Session;
  readonly #queries: Queries;
  #closed: Promise<void> | null = null;

  /** @internal */
  constructor(dependencies: AppDependencies) {
    this.#dependencies = dependencies;
    this.#clock = dependencies.host.clock;
    this.#dropped = new DroppedRecords({ program: dependencies.settings.id, clock: this.#clock, logger: dependencies.logger });
    this.finished = new Promise((resolve) => (this.#finish = resolve));
    this.#joined = new Promise((resolve) => (this.#resolveJoined = resolve));
    this.#layout = dependencies.layout;
    this.#limits = new RecordLimits(dependencies.ottla.admin(), this.#clock, dependencies.layout.traits);
    this.#session = this.#newSession();
    this.#queries = new Queries({ ...dependencies, clock: this.#clock, local: this.#localTasks() });
    this.#statistics = new WorkStatistics({ ...dependencies, clock: this.#clock, counts: this.#counts, tasks: () => this.#session.tasks });
    this.#stalls = new StallWatch({
      id: dependencies.settings.id,
      telemetry: dependencies.telemetry,
      clock: this.#clock,
      pending: () =>
        this.#lastError === null || this.#session.restoring.length > 0
          ? this.#session.pending
          : { reason: `the program is recovering from: ${this.#lastError}` },
      onStalled: (text) => warnUser(dependencies.logger, dependencies.settings.id, {}, text),
    });
  }

  /** Where this process answers queries, as `host:port`; null without the option `listen`. */
  get address(): string | null {
    return this.#dependencies.listener?.address ?? null;
  }

  get status(): AppStatus {
    const partitions = this.#session.tasks.flatMap(({ inputs }) =>
      inputs.map(({ input: { topic, partition, position, endOffset } }) => ({
        topic,
        partition,
        position,
        lag: Math.max(0, endOffset - position),
      })),
    );
    const restoring = this.#session.restoring.map(({ part, offset, end }) => ({ ...part, position: offset, end }));
    const standbys = this.#session.standbys.map(({ copies, partition, lag }) => ({
      stores: copies.map(({ part }) => part.store),
      partition,
      lag,
    }));
    const [{ waiting }, { stalled }] = [this.#session, this.#stalls];
    return { state: this.#state, partitions, restoring, standbys, dropped: this.#dropped.counts, waiting, stalled };
  }

  /**
   * Returns the present values of a table, as in `await app.store(counts).get("DE")`, or for windows
   * `await app.store(perMinute).get("DE", { from: "-10m" })`.
   */
  store<V, K>(table: Table<V, Windowed<K>>): WindowView<V, K>;
  store<V, K>(table: Table<V, K>): TableView<V, K>;
  store(table: Table<unknown, unknown>): TableView<unknown, unknown> | WindowView<unknown, unknown> {
    return this.#queries.view(table);
  }

  /** Starts processing. Resolves once this process has joined the group.
   * @internal */
  async begin(signal: AbortSignal | undefined): Promise<void> {
    const running = this.#run();
    // An error that ends the program before the first join rejects this call, and so `run`; a later one rejects `finished`.
    await Promise.race([this.#joined, running]);
    this.#finish(running);
    this.finished.catch(() => {}); // no unhandled rejection in a program that does not use `finished`
    const close = (): void => void this.close();
    if (signal?.aborted === true) close();
    else signal?.addEventListener("abort", close, { once: true });
  }

  /** Shuts down gracefully: finishes the transaction in progress and leaves the group, so that other processes take over the partitions. */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Gives queries access to the topics and the committed state of the tasks in this process. */
  #localTasks(): LocalTasks {
    return {
      topicsOf: (stage) => [...this.#layout.inputs].flatMap(([topic, input]) => (input.stage === stage ? [{ ...input, name: topic }] : [])),
      storesOf: (stage) =>
        new Map(
          this.#session.tasks.flatMap(({ task: { stage: taskStage, partition } }) => {
            const store: Stores["store"] = (definition) =>
              new Store(definition, this.#dependencies.state.committedEntries({ store: definition.name, partition }));
            return taskStage === stage ? [[partition, { store }]] : [];
          }),
        ),
    };
  }

  #newSession(): Session {
    const { globals } = this.#dependencies;
    const own = { layout: this.#layout, clock: this.#clock, dropped: this.#dropped, counts: this.#counts, limits: this.#limits };
    return new Session({ ...this.#dependencies, ...own, globals: globals.values });
  }

  async #run(): Promise<void> {
    const { logger, settings } = this.#dependencies;
    try {
      await this.#runSessions();
    } catch (error) {
      this.#state = "failed";
      this.#dependencies.codecs.close();
      this.#stalls[Symbol.dispose]();
      void this.#statistics[Symbol.asyncDispose]();
      void this.#limits[Symbol.asyncDispose]();
      logger.error({ program: settings.id, error: messageOf(error) }, `the program has ended: ${messageOf(error)}`);
      throw error;
    }
  }

  /** Runs sessions until the program is closed, starting a new one with backoff after each recoverable error. Throws any other error. */
  async #runSessions(): Promise<void> {
    const { ottla, settings } = this.#dependencies;
    const { instanceId, onError } = settings;
    let failures = 0;
    let slowTransactions = 0;
    while (!this.#closing.signal.aborted) {
      try {
        // Each session checks this, because the last one may have failed when somebody deleted the topic to clear it.
        if (typeof onError === "object") await ottla.context.ensureDeadLetterTopic(onError.deadLetterTopic, this.#closing.signal);
        await this.#session.join();
        this.#lastError = null;
        this.#state = "running";
        this.#resolveJoined();
        // `failed` and `damaged` never resolve. They reject when a global table cannot be read, or the local state turns out to be damaged.
        return await Promise.race([this.#session.run(), this.#dependencies.globals.failed, this.#dependencies.state.damaged]);
      } catch (error) {
        if (!this.#closing.signal.aborted) this.#stalls.check(); // a session can fail between two checks
        this.#lastError = messageOf(error);
        await this.#session.close().catch(() => {}); // keep the original error, which says more than one from closing
        if (this.#closing.signal.aborted) return;
        // A session that has committed made progress, so the backoff and the count of consecutive timeouts start over.
        if (this.#session.hasCommitted) {
          failures = 0;
          slowTransactions = 0;
        }
        // An error about a missing or recreated topic is recoverable, unless the topic is an internal one or a changelog, whose records are
        // then lost.
        const lostTopic = isTopicError(error) ? await this.#findLostTopic() : null;
        if (lostTopic !== null) throw lostTopic;
        const isBadRecord = await this.#limits.learnFrom(error);
        if (this.#closing.signal.aborted) return;
        // A transaction is also aborted for other reasons, such as a restore, but only a timeout recurs in session after session.
        if (!isBadRecord && error instanceof ProtocolError && error.error === "TRANSACTION_ABORTABLE") slowTransactions++;
        if (!(isBadRecord || isRecoverable(error, instanceId)) || slowTransactions === MAX_SLOW_TRANSACTIONS) throw error;
        this.#state = "recovering";
        await this.#repairState(error);
        if (error instanceof CodecWaitError) await this.#waitForCodec(error);
        await delay(this.#clock, doublingMs(++failures, { firstMs: FIRST_RETRY_MS, maxMs: MAX_RETRY_MS }), this.#closing.signal).catch(
          () => {},
        );
        if (error instanceof ChangedTopicError) await this.#updateLayout();
        await this.#session.requireNoSuccessor(this.#closing.signal);
        if (!this.#closing.signal.aborted) this.#session = this.#newSession();
      }
    }
  }

  /**
   * Rebuilds the local state if it is damaged, and renames this process if another process uses its name. Logs why the program is
   * recovering.
   */
  async #repairState(error: unknown): Promise<void> {
    const { host, logger, settings, state } = this.#dependencies;
    if (error instanceof DamagedStateError) {
      warnUser(logger, settings.id, {}, `${error.message}. The whole state is restored from the cluster`);
      await state.rebuild();
    }
    const needsNewName = isNameTaken(error, settings.instanceId);
    if (needsNewName) await state.rename(newProcessName(host));
    const why = needsNewName ? ", under a new name: another process has a copy of its state directory" : "";
    const level = error instanceof ChangedTopicError ? "info" : "warn";
    logger[level]({ program: settings.id, error: messageOf(error) }, `the program resumes from its last transaction${why}`);
  }

  /** Waits outside the group, so that no transaction is open meanwhile and other processes can take the partitions. */
  async #waitForCodec({ step, topic }: CodecWaitError): Promise<void> {
    try {
      await this.#dependencies.codecs.run(step, topic);
    } catch (error) {
      if (!this.#closing.signal.aborted) throw error;
    }
  }

  /** Refreshes the topic layout. Retries while the cluster is unavailable, or a deleted input topic has not been recreated yet. */
  async #updateLayout(): Promise<void> {
    const { ottla, plan, settings } = this.#dependencies;
    const { ownTopicIds: formerIds } = this.#layout;
    while (!this.#closing.signal.aborted)
      try {
        this.#layout = await prepareTopics(ottla, this.#clock, plan, settings.id);
        // A topic whose id has changed was deleted and recreated, and its records are lost.
        for (const [name, topicId] of this.#layout.ownTopicIds)
          if (formerIds.get(name) !== topicId) throw new LostTopicError(name, settings.id);
        return;
      } catch (error) {
        if (!(error instanceof MissingTopicError) && !isRecoverable(error, settings.instanceId)) throw error;
        await delay(this.#clock, FIRST_RETRY_MS, this.#closing.signal).catch(() => {});
      }
  }

  /**
   * Checks whether an internal topic or changelog was deleted.
   * @returns null if none is missing. Also null if the check itself fails, which is harmless: a missing topic fails the next session too,
   * and the check then runs again.
   */
  async #findLostTopic(): Promise<LostTopicError | null> {
    const { ottla, settings } = this.#dependencies;
    const options = { silenceMs: FIND_TOPIC_SILENCE_MS, signal: this.#closing.signal };
    const admin = ottla.admin();
    const present = await admin.describeTopics(undefined, options).catch(() => null);
    return present && findLostTopic(present, this.#layout.ownTopicIds, settings.id);
  }

  async #close(): Promise<void> {
    const { ottla, host, ownsHost, state, settings } = this.#dependencies;
    this.#closing.abort(new Error("the program was closed"));
    this.#dependencies.codecs.close();
    this.#stalls[Symbol.dispose]();
    await this.#queries[Symbol.asyncDispose]();
    await this.#limits[Symbol.asyncDispose]();
    await this.#session.close();
    await this.#statistics[Symbol.asyncDispose]();
    await this.finished.catch(() => {}); // callers that await `finished` get the error
    if (this.#state !== "failed") this.#state = "closed";
    // At startup a program waits for different programs with its id to end. Tell later ones in this Node.js process that this one has
    // ended.
    markProgramEnded(settings.instanceId ?? state.name);
    await ottla.close();
    await state[Symbol.asyncDispose]();
    if (ownsHost) await host.network.close();
  }
}

/** A random name with which a process joins the group. It is kept in the state directory. */
export function newProcessName({ random }: Pick<Host, "random">): string {
  return Buffer.from(random.uuid()).toString("base64url");
}
