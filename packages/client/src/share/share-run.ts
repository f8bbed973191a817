import { abortable, forwardAbort, type Timer } from "@ottla/runtime";
import { pb } from "@ottla/protocol";
import type { CallbackScope } from "../callback-scope.ts";
import type { ClientContext } from "../client-context.ts";
import type { Cluster } from "../connection/cluster.ts";
import type { RawRecord } from "../consumer/partitions/partition.ts";
import { SentBackTopics } from "../consumer/sent-back-topics.ts";
import { MissingTopicsWatch } from "../consumer/group/missing-watch.ts";
import { ShareFetcher } from "./fetching.ts";
import type { HeldRecord } from "./held-record.ts";
import { LockRenewer } from "./locks.ts";
import { Membership } from "./membership.ts";
import type { ShareSettings, ShareRunSettings } from "./options.ts";
import { Acknowledger } from "./outcomes.ts";
import { MAX_WAIT_MS, Prefetch } from "./prefetch.ts";
import { RecordProcessor } from "./processing.ts";
import { RateWindow } from "./rate-limit.ts";
import { Reclaimer } from "./reclaimer.ts";
import { StartedRecords } from "./started-records.ts";
import { ThreadMembership } from "./thread-membership.ts";

/** Besides the running ones, the list of started records has room for this many whose acknowledgement is pending. */
const MAX_UNCONFIRMED = 4_096;
/** A worker that is closing logs an error when it has waited this long for its callbacks. */
const SLOW_CLOSE_MS = 30_000;

/** One call of `ShareConsumer.run`: runs up to `concurrency` callbacks at a time, and fetches records for them. */
export class ShareRun {
  readonly #client: ClientContext;
  readonly #cluster: Cluster;
  readonly #subscription: ShareSettings;
  readonly #concurrency: number;
  readonly #prefetch: Prefetch;
  readonly #rate: RateWindow | null;
  readonly #membership: Membership;
  readonly #acknowledger: Acknowledger;
  readonly #locks: LockRenewer;
  readonly #reclaimer: Reclaimer;
  readonly #fetcher: ShareFetcher;
  readonly #processor: RecordProcessor;
  /** Records that the broker has locked for this member, and that wait for a callback. */
  readonly #queue: HeldRecord[] = [];
  readonly #running = new Set<Promise<void>>();
  readonly #started: StartedRecords;
  /** The epoch in which the queued records were fetched. While `#started` has a later one, nothing is started or fetched. */
  #epoch = 0;
  #thread: ThreadMembership | null = null;
  /** The timer that releases the queued records if none of them is started within `MAX_WAIT_MS`. */
  #stallCheck: Timer | null = null;
  readonly #ending = new AbortController();
  #failure: unknown = null;
  /**
   * Whether a suspect is being processed: a possible poison pill, which may crash the process. No other record is started meanwhile,
   * because the crash would cost that record a delivery attempt too.
   */
  #isProcessingSuspect = false;
  /** Resolves when the brokers have answered the last release of queued records. */
  #released: Promise<unknown> = Promise.resolve();
  /** How many records wait for `#released`. The rate limit has not counted them yet. */
  #awaitingReleaseCount = 0;

  /** @param onDone called for each record that was processed or dead-lettered, once the broker has confirmed its acknowledgement */
  constructor(
    client: ClientContext,
    subscription: ShareSettings,
    work: ShareRunSettings,
    callbacks: CallbackScope,
    onDone: (record: RawRecord) => void,
  ) {
    const { cluster } = client;
    this.#client = client;
    this.#cluster = cluster;
    this.#subscription = subscription;
    this.#concurrency = work.concurrency;
    this.#prefetch = new Prefetch(work.concurrency, cluster.host.clock, () => this.#fetcher.fetchIfNeeded());
    // A callback that blocks the event loop delays the acknowledgements of the records just before it, and each of them holds up its key.
    if (work.keepsOrder) this.#prefetch.keepSmall();
    this.#rate = work.rateLimit && new RateWindow(cluster.host.clock, work.rateLimit, () => this.#startNext());
    this.#membership = new Membership(cluster, subscription, work);
    this.#acknowledger = new Acknowledger(cluster, subscription.group, this.#membership.id);
    this.#started = StartedRecords.withCapacity(work.concurrency + MAX_UNCONFIRMED);
    this.#locks = new LockRenewer(cluster, this.#acknowledger, this.#started);
    this.#reclaimer = new Reclaimer(cluster, { group: subscription.group, memberId: this.#membership.id }, this.#locks);
    this.#processor = new RecordProcessor({
      client,
      subscription,
      runSettings: work,
      callbacks,
      ending: this.#ending.signal,
      onFatalError: (error) => {
        this.#failure ??= error;
        this.#ending.abort();
      },
      locks: this.#locks,
      onDone: (record) => {
        this.#prefetch.onConfirmed();
        onDone(record);
      },
    });
    this.#fetcher = new ShareFetcher({
      cluster,
      settings: subscription,
      memberId: this.#membership.id,
      deliveryLimit: work.deliveryLimit,
      acknowledger: this.#acknowledger,
      nodes: this.#locks.nodes,
      freeCapacity: () => this.#room(),
      onFetch: () => this.#beforeFetch(),
      onRecords: (records, lockMs, epoch) => this.#received(records, lockMs, epoch),
    });
  }

  /** Works until one of the signals aborts. No record is started after that, even if a callback has aborted it. */
  async runUntilStopped(closing: AbortSignal, stopped: AbortSignal | undefined): Promise<void> {
    using _closing = forwardAbort(closing, this.#ending);
    using _stopped = stopped && forwardAbort(stopped, this.#ending);
    const ending = this.#ending.signal;
    const { metadata } = this.#cluster;
    using thread = new ThreadMembership({
      client: this.#client,
      group: this.#subscription.group,
      memberId: this.#membership.id,
      topics: () => this.#membership.topics,
      started: this.#started,
      onTakeoverEnded: () => this.#takeoverEnded(),
      // Without the thread, nothing releases the records that wait behind a callback that blocks the event loop.
      onNoThread: () => this.#prefetch.keepSmall(),
    });
    this.#thread = thread;
    const { names, group } = this.#subscription;
    let unwatch = names.map((name) => metadata.watch(name));
    const sentBack = new SentBackTopics(this.#cluster, group);
    const subscribe = (): void => {
      const former = unwatch;
      this.#membership.topics = [...new Set([...names, ...sentBack.all.map(({ name }) => name)])];
      unwatch = this.#membership.topics.map((name) => metadata.watch(name));
      for (const stopWatching of former) stopWatching();
    };
    const stopListening = metadata.onChange(() => {
      this.#locks.dropLocksOfFormerLeaders();
      this.#reclaimer.update();
      this.#fetcher.fetchIfNeeded();
    });
    const stopRenewing = new AbortController();
    const renewing = this.#locks.renewUntilAborted(stopRenewing.signal);
    try {
      // If no broker responds, the heartbeats report it.
      await abortable(Promise.all([metadata.refresh(), sentBack.look(names, ending)]), ending).catch(() => {});
      if (ending.aborted) return;
      subscribe();
      void sentBack.watch(() => names, subscribe, ending);
      // Logs subscribed topics that do not exist. A share group subscribes by names only, so there is no regular `expression`.
      new MissingTopicsWatch(this.#cluster, { ...this.#subscription, expression: null }, ending).start();
      await this.#membership.heartbeatUntilAborted((topics) => {
        this.#fetcher.assign(topics);
        this.#reclaimer.assign(topics);
      }, ending);
    } finally {
      await this.#end();
      stopRenewing.abort();
      await renewing;
      stopListening();
      for (const stopWatching of unwatch) stopWatching();
      await this.#processor.close();
    }
    if (this.#failure !== null) throw this.#failure;
  }

  /** Releases the queued records, waits for the running callbacks, and leaves the group. */
  async #end(): Promise<void> {
    this.#ending.abort();
    this.#stallCheck?.cancel();
    this.#prefetch.endWait();
    this.#releaseQueued();
    const slowClose = this.#cluster.host.clock.after(SLOW_CLOSE_MS, () =>
      this.#cluster.logger.error(
        { group: this.#subscription.group, running: this.#running.size },
        "the worker is still waiting for its running jobs before it closes. If a job itself waits for close(), call close() there without waiting for it; otherwise the option timeoutMs of run limits how long a job may take",
      ),
    );
    const jobsEnded = new AbortController();
    const staying = this.#membership.stayUntilAborted(jobsEnded.signal);
    await Promise.all(this.#running);
    jobsEnded.abort();
    slowClose.cancel();
    this.#rate?.close();
    await Promise.all([this.#locks.flush(), staying]);
    this.#reclaimer.end();
    await this.#fetcher.end();
    // The last fetches may have returned records, which were released at once: those acknowledgements are flushed too.
    await this.#acknowledger.flush();
    await this.#membership.leave();
  }

  get #acceptsRecords(): boolean {
    return !this.#ending.signal.aborted && !this.#isProcessingSuspect;
  }

  get #startsLeft(): number {
    return (this.#rate?.available ?? Infinity) - this.#awaitingReleaseCount;
  }

  /** How many more records this consumer can accept now. */
  #room(): number {
    if (!this.#acceptsRecords || this.#started.epoch !== this.#epoch) return 0;
    const queuedCount = this.#queue.length;
    const room = this.#prefetch.room(this.#running.size + queuedCount, this.#locks.unconfirmedCount);
    return Math.min(room, this.#startsLeft - queuedCount);
  }

  /** @returns how many of the records were started or queued */
  #received(records: readonly HeldRecord[], lockMs: number, epoch: number): number {
    if (epoch !== this.#started.epoch) {
      for (const held of records) void this.#release(held);
      return 0;
    }
    this.#started.allowTakeover();
    if (records.length === 0) return 0;
    this.#locks.lockMs = lockMs;
    this.#thread?.update(lockMs, this.#locks.nodes);
    for (const held of records) this.#locks.add(held);
    this.#reclaimer.watch(records);
    this.#queue.push(...records);
    // A record of a worker that has crashed may crash this one too, so nothing is prefetched behind it. It goes first and may wait for a
    // callback, or a busy worker would release it again and again.
    const hasCrashed = records.some((held) => held.hasCrashed);
    if (hasCrashed) {
      this.#prefetch.reset();
      this.#queue.sort((one, other) => Number(other.hasCrashed) - Number(one.hasCrashed));
    }
    // More records can arrive than `#room` allows now, because several brokers are fetched from in parallel, or because callbacks have
    // become slow. Release the surplus, so that other members can start on it at once.
    const wantedCount = Math.max(this.#concurrency - this.#running.size + this.#prefetch.maxQueued, hasCrashed ? 1 : 0);
    const surplusCount = this.#releaseQueued(this.#acceptsRecords ? Math.min(wantedCount, this.#startsLeft) : 0);
    this.#startNext();
    this.#watchQueue();
    return Math.max(0, records.length - surplusCount);
  }

  /** Releases the records that wait behind slow callbacks, so that other members can process them. */
  #watchQueue(): void {
    const [first] = this.#queue;
    if (first === undefined || this.#stallCheck !== null) return;
    this.#stallCheck = this.#cluster.host.clock.after(MAX_WAIT_MS, () => {
      this.#stallCheck = null;
      if (this.#queue[0] !== first) return this.#watchQueue();
      this.#prefetch.reset();
      this.#releaseQueued();
    });
  }

  /** Returns the epoch of the fetch. */
  #beforeFetch(): number {
    this.#thread?.update(this.#locks.lockMs, this.#locks.nodes);
    // A takeover discards the fetches in flight. If other code blocks the event loop again and again, that must not keep an idle worker
    // from ever getting a record, so its next takeover is allowed only after a response.
    if (this.#running.size > 0 || this.#epoch === 0) this.#started.allowTakeover();
    return this.#epoch;
  }

  /** Continues in the new epoch. The queued records are released here too, because the thread may not have reached their broker. */
  #takeoverEnded(): void {
    const { epoch } = this.#started;
    if (epoch === this.#epoch || epoch % 2 !== 0) return;
    this.#epoch = epoch;
    this.#prefetch.reset();
    this.#releaseQueued();
    this.#fetcher.fetchIfNeeded();
  }

  #startNext(): void {
    while (this.#acceptsRecords && this.#running.size < this.#concurrency && this.#startsLeft > 0) {
      const held = this.#queue.shift();
      if (held === undefined) break;
      // A record is lost when this member no longer has its lock.
      if (held.isLost) continue;
      const running = this.#start(held).finally(() => {
        this.#running.delete(running);
        this.#startNext();
      });
      this.#running.add(running);
    }
    // Fetches more records if there is room for them.
    this.#fetcher.fetchIfNeeded();
  }

  #start(held: HeldRecord): Promise<void> {
    if (this.#processor.mayBePoisonPill(held)) return this.#processSuspect(held);
    return held.hasCrashed ? this.#processAfterRelease(held) : this.#process(held, this.#epoch);
  }

  async #process(held: HeldRecord, epoch: number): Promise<void> {
    if (!this.#started.tryStart(held, epoch)) return await this.#release(held);
    const { clock } = this.#cluster.host;
    const startedMs = clock.monotonicMs();
    this.#rate?.countStart();
    await this.#processor.process(held);
    this.#prefetch.onCallbackEnded(clock.monotonicMs() - startedMs);
    // The whole queue is released, because the next callback might block the event loop before the release has been sent.
    if (this.#prefetch.isTooMany(this.#queue.length)) this.#releaseQueued();
  }

  /** Processes a possible poison pill, and starts no other record meanwhile. */
  async #processSuspect(held: HeldRecord): Promise<void> {
    this.#isProcessingSuspect = true;
    this.#releaseQueued();
    await this.#processAfterRelease(held);
    this.#isProcessingSuspect = false;
  }

  /** Processes a record once the brokers have taken back the released ones, so that a crash does not use up their delivery attempts. */
  async #processAfterRelease(held: HeldRecord): Promise<void> {
    const epoch = this.#epoch;
    this.#awaitingReleaseCount++;
    await this.#released;
    this.#awaitingReleaseCount--;
    if (this.#ending.signal.aborted) await this.#release(held);
    else if (!held.isLost) await this.#process(held, epoch);
  }

  /** Releases the queued records but the first `keptCount`, and returns how many it has released. */
  #releaseQueued(keptCount = 0): number {
    const records = this.#queue.splice(keptCount);
    if (records.length > 0) this.#released = Promise.all(records.map((held) => this.#release(held)));
    return records.length;
  }

  async #release(held: HeldRecord): Promise<void> {
    // This member may have got the record again from a new leader, and the release would end that lock.
    if (held.isLost) return;
    // No callback has seen the record, so this delivery does not count as an attempt.
    await this.#locks.acknowledge(held, { kind: pb.ShareOutcome_Kind.RELEASE, untouched: true });
  }
}
