import {
  abortable,
  type Address,
  type Clock,
  createChildSignal,
  delay,
  explainTimeout,
  type Logger,
  messageOf,
  type Timer,
} from "@ottla/runtime";
import type { pb } from "@ottla/protocol";
import { ProtocolError, type Uuid } from "@ottla/protocol";
import { ConnectionError } from "../errors.ts";
import { isWholeClusterError } from "../transport/connect-errors.ts";
import type { Traits } from "../transport/traits.ts";
import { LeaderSearch } from "./leader-search.ts";
import { Topics, type PartitionInfo, type TopicInfo } from "./topics.ts";
import { WatchedTopics } from "./watched-topics.ts";

/** Refreshes are at least this far apart. */
const MIN_INTERVAL_MS = 100;

export interface MetadataOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly maxAgeMs: number;
  readonly traits: () => Traits;
  /** Aborts when the client closes. */
  readonly closing: AbortSignal;
  /** Whether the node cannot be reached, or does not answer. */
  readonly isSuspect: (nodeId: number) => boolean;
  /** Makes the next refresh ask a different broker than the last refresh did. */
  readonly switchBroker: () => void;
  /** Makes the next refresh avoid this broker, if there is another. */
  readonly avoidBroker: (nodeId: number) => void;
  /** Sends the request to any broker that answers. */
  readonly request: (call: pb.MetadataCall, onRetry: (error: ProtocolError) => void) => Promise<pb.MetadataAnswer>;
}

/**
 * The cached metadata of the cluster: brokers, topics and leaders. It is refreshed regularly while topics are watched, and whenever it
 * proves wrong.
 */
export class Metadata {
  /** The topics that no refresh may auto-create. */
  readonly neverCreated = new Set<string>();
  readonly #options: MetadataOptions;
  readonly #topics: Topics;
  readonly #watched = new WatchedTopics();
  readonly #listeners = new Set<() => void>();
  #brokers: ReadonlyMap<number, Address> = new Map();
  /** Repeats the refresh while a partition has no reachable leader. */
  readonly #leaderSearch: LeaderSearch;
  /** The next refresh, while it waits for the running one or for `#notBeforeMs`. All calls of `refresh` share it until it starts. */
  #queued: Promise<void> | null = null;
  #running: Promise<void> = Promise.resolve();
  /** The next refresh waits until this monotonic time. It is infinite during a refresh, unless a caller asks to skip the wait. */
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  /** Whether the next refresh asks a different broker than the last one did. */
  #shouldSwitchBroker = false;
  /** The nodes that the next refresh does not ask, if there are others. */
  readonly #avoided = new Set<number>();
  #ageTimer: Timer | null = null;
  #failure: unknown = null;
  /** The error of the last attempt of the running refresh. */
  #retriedError: ProtocolError | null = null;
  /**
   * How often the metadata has proved wrong or a connection has broken. While it stays the same, the client still talks to the same run of
   * the cluster.
   */
  invalidationCount = 0;

  constructor(options: MetadataOptions) {
    this.#options = options;
    this.#topics = new Topics(options.logger, options.traits);
    this.#leaderSearch = new LeaderSearch(options.clock, () => this.#refreshInBackground());
    const onClosing = (): void => {
      this.#ageTimer?.cancel();
      this.#leaderSearch.stop();
    };
    options.closing.addEventListener("abort", onClosing, { once: true });
  }

  get brokers(): ReadonlyMap<number, Address> {
    return this.#brokers;
  }

  /** The error of the last refresh; null if it succeeded. */
  get failure(): unknown {
    return this.#failure;
  }

  /** Why the metadata of the cluster, or of the given topic, has not arrived yet; null if nothing has failed. */
  lastError(topic?: string): unknown {
    return this.#failure ?? this.#retriedError ?? (topic === undefined ? null : this.#topics.lastError(topic));
  }

  topic(name: string): TopicInfo | undefined {
    return this.#topics.byName(name);
  }

  topicById(id: Uuid): TopicInfo | undefined {
    return this.#topics.byId(id);
  }

  partition(id: Uuid, partition: number): PartitionInfo | undefined {
    return this.#topics.byId(id)?.partitions[partition];
  }

  /** Identifies the leader of the partition together with its epoch; null while there is no leader. */
  leadership(id: Uuid, partition: number): string | null {
    const { leader = -1, leaderEpoch = -1 } = this.partition(id, partition) ?? {};
    return leader < 0 ? null : `${leader} since ${leaderEpoch}`;
  }

  /** Keeps the metadata of the topic up to date until the returned function is called.
   * @param shouldCreate called at each refresh; returns whether to auto-create the topic when it is missing, if the brokers allow that */
  watch(name: string, shouldCreate: () => boolean = () => false): () => void {
    // The minimum interval applies to repeated refreshes, not to the first one of a topic.
    if (!this.#watched.has(name)) this.#notBeforeMs = Number.NEGATIVE_INFINITY;
    const removeWatcher = this.#watched.add(name, () => !this.neverCreated.has(name) && shouldCreate());
    return () => {
      const wasLastWatcher = removeWatcher();
      if (wasLastWatcher) this.#topics.forget(name);
    };
  }

  /** Calls `listener` after each change of the metadata, until the returned function is called. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Applies the leader hint of an error response. If the hint is missing or outdated, or names an unknown broker, the metadata is
   * refreshed.
   */
  applyLeaderHint(id: Uuid, partition: number, hint: pb.LeaderHint | undefined): void {
    if (hint === undefined || !this.#topics.applyLeaderHint(id, partition, hint.nodeId, hint.leaderEpoch)) this.requestRefresh();
    else if (hint.nodeId >= 0 && !this.#brokers.has(hint.nodeId)) this.requestRefresh();
    else this.#notify();
  }

  /**
   * Called when a consumer has read records of this leader epoch. If the epoch is newer than the known one, the metadata is refreshed to
   * find its leader, because the former leader may still answer.
   */
  noteEpoch(id: Uuid, partition: number, leaderEpoch: number): void {
    if (this.#topics.noteEpoch(id, partition, leaderEpoch, this.#options.clock.monotonicMs())) this.requestRefresh();
  }

  /** Refreshes from a broker other than `nodeId`, if there is one: a leader may not know yet that it has been replaced. */
  async refreshWithout(nodeId: number): Promise<void> {
    this.#avoided.add(nodeId);
    await this.refresh();
  }

  /** Called when the metadata proved wrong. Starts a refresh and does not wait for it. */
  requestRefresh(): void {
    this.invalidationCount++;
    this.#leaderSearch.restart();
    this.#refreshInBackground();
  }

  /**
   * Refreshes from a different broker than last time, because a broker that is cut off from the other nodes keeps answering with the same
   * outdated metadata.
   */
  #refreshInBackground(): void {
    this.#shouldSwitchBroker = true;
    this.refresh().catch(() => {}); // #fetch logs the error and keeps it as `failure`
  }

  /** Resolves after a refresh that began after this call. Concurrent calls share one refresh. */
  refresh(): Promise<void> {
    this.#queued ??= this.#refreshNext();
    return this.#queued;
  }

  /** Returns the error of a topic that cannot be used, once it is certain that a retry does not help; else null. */
  topicError(name: string): ProtocolError | null {
    if (this.#topics.hasProblem(name)) return this.#topics.error(name, this.#options.clock.monotonicMs());
    const clusterError = this.#unusableClusterError();
    const isCached = this.#topics.byName(name) !== undefined;
    // A topic with cached metadata stays usable when refreshes fail, unless no broker will ever serve this client.
    return !isCached || (clusterError !== null && isWholeClusterError(clusterError.error)) ? clusterError : null;
  }

  /**
   * Returns fresh metadata of a watched topic: always refreshes, because another client may have changed the topic, and retries until the
   * topic is known.
   * @throws ProtocolError when the topic cannot be used; ClosedError; or the signal's reason
   */
  resolve(name: string, signal: AbortSignal): Promise<TopicInfo> {
    return this.refreshUntil(
      () => {
        const error = this.topicError(name);
        if (error !== null) throw error;
        return this.topic(name);
      },
      signal,
      name,
    );
  }

  /** Refreshes at least once, and until `find` has a result.
   * @param topic the topic that `find` waits for, if it is only one
   * @throws ClosedError, or the signal's reason */
  async refreshUntil<T>(find: () => T | undefined, callerSignal: AbortSignal, topic?: string): Promise<T> {
    const { clock, closing } = this.#options;
    // This call adds its listeners to a child signal, so that they do not pile up on a `callerSignal` that many calls share.
    using childSignal = createChildSignal(callerSignal);
    const { signal } = childSignal;
    using _ = explainTimeout(signal, () => this.lastError(topic));
    this.#notBeforeMs = Number.NEGATIVE_INFINITY; // the minimum interval does not apply to a caller's first refresh
    for (;;) {
      closing.throwIfAborted();
      callerSignal.throwIfAborted();
      await abortable(
        this.refresh().catch(() => delay(clock, MIN_INTERVAL_MS, signal)),
        signal,
      );
      const found = find();
      if (found !== undefined) return found;
    }
  }

  /** Returns the error of the last refresh if connecting failed in a way that no retry can fix; else null. */
  #unusableClusterError(): ProtocolError | null {
    if (!(this.#failure instanceof ConnectionError) || this.#failure.retriable) return null;
    return new ProtocolError(this.#failure.error, this.#failure.message, { notAppended: true, cause: this.#failure });
  }

  async #refreshNext(): Promise<void> {
    const { clock, closing } = this.#options;
    await this.#running.catch(() => {}); // its own caller gets the error
    const waitMs = this.#notBeforeMs - clock.monotonicMs();
    if (waitMs > 0) await delay(clock, waitMs, closing);
    this.#queued = null;
    this.#notBeforeMs = Number.POSITIVE_INFINITY;
    this.#running = this.#fetch();
    await this.#running;
  }

  async #fetch(): Promise<void> {
    const { clock, request, switchBroker, avoidBroker } = this.#options;
    if (this.#shouldSwitchBroker) switchBroker();
    this.#shouldSwitchBroker = false;
    for (const nodeId of this.#avoided) avoidBroker(nodeId);
    this.#avoided.clear();
    // Topics that may be auto-created need a request of their own, because `allowAutoCreation` applies to a whole request.
    const [toCreate, others] = [this.#watched.namesToRequest(true), this.#watched.namesToRequest(false)];
    const onRetry = (error: ProtocolError): void => void (this.#retriedError = error);
    try {
      if (toCreate.length > 0) this.#apply(await request(metadataRequest(toCreate, true), onRetry));
      // If no topic is watched, a request without topics is sent, for the list of brokers.
      if (others.length > 0 || toCreate.length === 0) this.#apply(await request(metadataRequest(others, false), onRetry));
      this.#failure = null;
    } catch (error) {
      this.#failure = error;
      if (!this.#options.closing.aborted)
        this.#options.logger.warn({ error: messageOf(error) }, "cannot refresh the metadata of the cluster");
      // No retry can fix this failure, so let the listeners find it with `topicError`.
      if (this.#unusableClusterError() !== null) this.#notify();
      throw error;
    } finally {
      this.#retriedError = null;
      // If a caller has asked during this refresh to skip the minimum interval, the earlier time stays.
      this.#notBeforeMs = Math.min(this.#notBeforeMs, clock.monotonicMs() + MIN_INTERVAL_MS);
      this.#scheduleMaxAgeRefresh();
      if (!this.#options.closing.aborted && this.#hasMissingLeader()) this.#leaderSearch.scheduleNext();
    }
    this.#notify();
  }

  #apply(answer: pb.MetadataAnswer): void {
    this.#brokers = new Map(answer.brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
    const watched = answer.topics.filter(({ name }) => this.#watched.has(name));
    // Only a broker whose metadata is confirmed to be current can tell that a topic does not exist.
    this.#topics.apply(watched, answer.current, this.#options.clock.monotonicMs());
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Whether a watched partition has no leader, or one that seems to be down. */
  #hasMissingLeader(): boolean {
    const leaders = new Set<number>();
    for (const name of this.#watched.names) for (const { leader } of this.#topics.byName(name)?.partitions ?? []) leaders.add(leader);
    return [...leaders].some((leader) => leader < 0 || this.#options.isSuspect(leader));
  }

  #scheduleMaxAgeRefresh(): void {
    this.#ageTimer?.cancel();
    this.#ageTimer = null;
    const { clock, maxAgeMs, closing } = this.#options;
    if (this.#watched.size > 0 && !closing.aborted) this.#ageTimer = clock.after(maxAgeMs, () => this.#refreshInBackground());
  }
}

function metadataRequest(names: string[], allowAutoCreation: boolean): pb.MetadataCall {
  return { names, topicIds: [], allTopics: false, allowAutoCreation };
}
