import { isNativeError } from "node:util/types";
import { type Consumer, type ConsumerBatch, GroupError, ProtocolError, type ReceivedRecord } from "@ottla/client";
import { abortable, delay, messageOf, nodeClock, onAbort } from "@ottla/runtime";
import { KafkaJSNonRetriableError, KafkaJSNumberOfRetriesExceeded } from "../api/errors.ts";
import type { Connection, RunningMember, Session } from "../session/session.ts";
import { isRebalanceError } from "../session/translate-error.ts";
import { Assigned } from "./assigned.ts";
import { Committer } from "./committer.ts";
import type { Controls } from "./controls.ts";
import { Delivery, type DeliveryContext } from "./delivery.ts";
import { FetchEvents } from "./fetch-events.ts";
import { GroupEvents } from "./group-events.ts";
import { HeartbeatPacer } from "./heartbeat-pacer.ts";
import type { ConsumerSettings, RunSettings } from "./settings.ts";

/** kafkajs takes these for mistakes in the program, which no retry fixes. */
const PROGRAMMING_ERRORS = new Set(["TypeError", "RangeError", "ReferenceError", "SyntaxError"]);
const MIN_IDLE_FETCH_MS = 10;

export interface MemberOptions {
  readonly session: Session;
  readonly settings: ConsumerSettings;
  readonly run: RunSettings;
  /** Whether each subscribed topic is read from its beginning. */
  readonly subscription: ReadonlyMap<string, boolean>;
  readonly controls: Controls;
  readonly stopping: AbortSignal;
  readonly onJoined: () => void;
}

/** A consumer from its join until it stops or crashes. */
export class Member {
  readonly connection: Connection;
  readonly assigned: Assigned;
  readonly committer: Committer;
  readonly #options: MemberOptions;
  readonly #consumer: Consumer<ReceivedRecord>;
  readonly #groupEvents: GroupEvents;
  readonly #fetchEvents: FetchEvents;
  /** How often a callback has failed since the last join. */
  #retries = 0;
  #hasJoined = false;

  constructor(options: MemberOptions) {
    const { session, settings, run, subscription, controls } = options;
    const { client, assignors, heartbeatIntervalMs } = settings;
    const topics = [...subscription.keys()];
    const earliestTopics = new Set(topics.filter((topic) => subscription.get(topic)));
    const isClassic = client.groupProtocol !== "consumer";
    const events = new GroupEvents({ session, groupId: client.group, topics, isClassic, memberId: () => this.#consumer.memberId });
    this.#options = options;
    this.#groupEvents = events;
    this.#fetchEvents = new FetchEvents(session.events, () => this.assigned.isBusy);
    this.connection = session.connection;
    this.#consumer = this.connection.ottla.consumer({
      ...client,
      topics,
      onAssigned: (partitions) => {
        this.assigned.onAssigned(partitions);
        return this.applySeeks();
      },
      onRevoked: () => this.committer.commitIdle(),
      dropInMember: {
        assignors,
        heartbeatIntervalMs,
        earliestTopics,
        onRebalancing: () => events.onRebalancing(),
        onSynced: (result) => events.onSynced(result),
        onFetch: (node) => this.#fetchEvents.onFetch(node),
        onReconciled: () => {
          if (!events.onReconciled(this.assigned.all)) return;
          this.#retries = 0;
          this.#hasJoined = true;
          options.onJoined();
        },
        onHeartbeat: (generation) => {
          events.onHeartbeat(generation);
          void this.committer.commitIdle();
        },
      },
    });
    this.assigned = new Assigned(this.#consumer, controls);
    const { commits } = this.#consumer.parts;
    this.committer = new Committer({
      session,
      topics: this.connection.topics,
      run,
      commits,
      assigned: this.assigned,
      events,
      earliestTopics,
    });
  }

  /** Never rejects. */
  async applySeeks(): Promise<void> {
    await this.assigned.applySeeks({ willCommit: this.#options.run.autoCommit });
    await this.committer.commitIdle();
  }

  /** Consumes until the consumer is stopped, and leaves the group.
   * @throws the error with which the consumer crashes */
  async consume(): Promise<void> {
    const { session, settings, stopping } = this.#options;
    const { members } = session.shared;
    const running: RunningMember = {
      group: settings.client.group,
      cluster: this.connection.cluster,
      onCommitted: (label, offset) => this.committer.onCommittedInTransaction(label, offset),
    };
    members.add(running);
    const waitMs = Math.max(MIN_IDLE_FETCH_MS, settings.client.maxWaitMs ?? 0);
    const idleFetches = setInterval(() => this.#reportIfNothingToFetch(waitMs), waitMs);
    try {
      while (!stopping.aborted) {
        const failure = await this.#consumeUntilFailure();
        if (failure !== null && !stopping.aborted) await this.#waitForRetry(failure.error);
      }
    } finally {
      clearInterval(idleFetches);
      members.delete(running);
      await this.#consumer.close();
    }
  }

  #reportIfNothingToFetch(waitedMs: number): void {
    const { outage, metadata } = this.connection.cluster;
    if (outage !== null || this.#groupEvents.isJoining || this.assigned.all.some(({ state }) => !state.paused)) return;
    for (const node of metadata.brokers.keys()) this.#fetchEvents.onNothingToFetch(node, waitedMs);
  }

  async #consumeUntilFailure(): Promise<{ readonly error: unknown } | null> {
    const { session, run, controls, stopping } = this.#options;
    const confirmMembership = (): Promise<void> =>
      abortable(this.#consumer.confirmMembership(), stopping).catch((error: unknown) =>
        stopping.aborted ? undefined : Promise.reject(session.translate(error)),
      );
    const { assigned, committer } = this;
    let isRunning = true;
    const context: DeliveryContext = {
      session,
      run,
      controls,
      assigned,
      committer,
      pacer: new HeartbeatPacer(confirmMembership),
      isRunning: () => isRunning,
    };
    const ending = new AbortController();
    const stopListening = onAbort(stopping, () => {
      isRunning = false;
      ending.abort();
    });
    let failure: { readonly error: unknown } | null = null;
    const eachBatch = async (batch: ConsumerBatch<ReceivedRecord>): Promise<void> => {
      const delivery = new Delivery(context, batch);
      this.#fetchEvents.beforeBatch();
      try {
        await delivery.run();
        this.#fetchEvents.afterBatch();
      } catch (error) {
        if (isRebalanceError(error)) return;
        failure ??= { error };
        ending.abort();
      }
    };
    try {
      await this.#consumer.run({ eachBatch, concurrency: run.concurrency, signal: ending.signal }).finally(stopListening);
    } catch (thrown) {
      const error = session.translate(isFromAssigner(thrown) ? thrown.cause : thrown);
      // As in kafkajs, the error of the first join is neither retried nor wrapped.
      if (!this.#hasJoined) throw error;
      // Retrying a callback's error instead would join again, and fence the process that has replaced this one.
      if (thrown instanceof GroupError && thrown.error === "FENCED_INSTANCE_ID") return { error };
      failure ??= { error };
    }
    return failure;
  }

  async #waitForRetry(thrown: unknown): Promise<void> {
    const { session, stopping } = this.#options;
    const cause: Error & { retriable?: boolean } =
      typeof thrown === "object" && thrown !== null ? (thrown as Error) : new Error(messageOf(thrown));
    if (cause.retriable === false || PROGRAMMING_ERRORS.has(cause.name)) throw new KafkaJSNonRetriableError(cause, { cause });
    const retryCount = this.#retries++;
    const retryTime = session.retry.waitMs(retryCount);
    if (retryCount >= session.retry.retries) throw new KafkaJSNumberOfRetriesExceeded(cause, { retryCount, retryTime });
    await delay(nodeClock, retryTime, stopping).catch(() => {});
  }
}

function isFromAssigner(error: unknown): error is GroupError {
  if (!(error instanceof GroupError) || error.error !== "UNKNOWN_SERVER_ERROR") return false;
  return isNativeError(error.cause) && !(error.cause instanceof ProtocolError);
}
