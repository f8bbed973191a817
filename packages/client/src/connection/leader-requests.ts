import { backoffMs, createChildSignal, delay, explainTimeout, messageOf } from "@ottla/runtime";
import { errorName, type pb, ProtocolError, uuidFromBytes, type ErrorFields } from "@ottla/protocol";
import type { CallLimits, Cluster } from "./cluster.ts";
import type { TopicInfo } from "./topics.ts";
import { errorOfResponse } from "../response-error.ts";

const RETRY = { firstMs: 20, maxMs: 1_000 };
/** One attempt ends after this long without progress. */
const ATTEMPT_SILENCE_MS = 5_000;
/**
 * How long a storage error is retried. That gives a new leader time to take over from a broker with a failing disk. An error that lasts
 * longer comes from damaged files, which no retry repairs.
 */
const STORAGE_RETRY_MS = 5_000;

export interface PartitionRequest {
  readonly topic: TopicInfo;
  readonly partition: number;
}

interface PartitionResponse extends ErrorFields {
  topicId: Uint8Array;
  partition: number;
  leader: pb.LeaderHint | undefined;
}

/**
 * Sends a request for each partition to its leader, one message for all partitions of a broker. Retries retriable errors, and sends a
 * request again as soon as another broker leads. The caller must watch the topics (`Metadata.watch`).
 * @param send sends the requests for the partitions of one broker
 * @returns for every request its response or the last error
 */
export async function requestFromLeaders<Q extends PartitionRequest, A extends PartitionResponse>(
  cluster: Cluster,
  requests: readonly Q[],
  send: (requests: readonly Q[], limits: CallLimits) => Promise<readonly A[]>,
  { timeoutMs = cluster.requestTimeoutMs, silenceMs = timeoutMs, signal: callerSignal }: CallLimits,
): Promise<Map<Q, A | ProtocolError>> {
  // Many calls may share the caller's signal. So that their listeners do not pile up on it, listen to a child signal, which aborts when the
  // caller's does.
  using childSignal = createChildSignal(callerSignal);
  const { signal } = childSignal;
  const { clock, random } = cluster.host;
  const startedMs = clock.monotonicMs();
  // No attempt begins after `retryMs`. One whose bytes still move continues until the caller's deadline.
  const retryMs = Math.min(timeoutMs, silenceMs);
  // Final outcomes go into `done`. The errors of one attempt go into `failures`, and become final only if the request is not retried.
  const done = new Map<Q, A | ProtocolError>();
  let lastError: ProtocolError | undefined;
  using _ = explainTimeout(signal, () => lastError);
  for (let pending = [...requests], attempt = 1; ; attempt++) {
    const elapsedMs = clock.monotonicMs() - startedMs;
    const failures = new Map<Q, ProtocolError>();
    await Promise.all(
      byLeader(cluster, pending, failures).map(async ({ node, batch }) => {
        using leadership = new LeadershipWatch(cluster, node, batch, signal);
        const limits = {
          node,
          timeoutMs: Math.max(1, timeoutMs - elapsedMs),
          silenceMs: Math.max(1, Math.min(retryMs - elapsedMs, ATTEMPT_SILENCE_MS)),
          signal: leadership.signal,
        };
        try {
          collectResponses(cluster, batch, await send(batch, limits), done, failures);
        } catch (error) {
          if (!(error instanceof ProtocolError)) throw error;
          for (const request of batch) failures.set(request, error);
        }
      }),
    );
    pending = pending.filter((request) => !done.has(request));
    if (pending.length === 0) return inOrder(requests, done);
    const pauseMs = backoffMs(random, attempt, RETRY);
    const isLastAttempt = clock.monotonicMs() + pauseMs >= startedMs + retryMs;
    const isStorageRetryOver = clock.monotonicMs() - startedMs >= STORAGE_RETRY_MS;
    for (const request of pending) {
      const failure = failures.get(request);
      // Stop retrying if the metadata says that the topic cannot be used, if a storage error has lasted too long, if time is up, or if the
      // error is not retriable.
      const topicError = cluster.metadata.topicError(request.topic.name);
      if (topicError !== null) done.set(request, topicError);
      else if (failure !== undefined && isStorageRetryOver && failure.error === "KAFKA_STORAGE_ERROR") done.set(request, failure);
      else if (failure !== undefined && (isLastAttempt || !failure.retriable))
        done.set(request, failure.retriable ? timeoutError(request, retryMs, failure) : failure);
    }
    pending = pending.filter((request) => !done.has(request));
    if (pending.length === 0) return inOrder(requests, done);
    for (const request of pending) lastError = failures.get(request) ?? lastError;
    cluster.metadata.requestRefresh();
    await delay(clock, pauseMs, signal);
  }
}

/** Returns the responses in the order of the requests. */
function inOrder<Q, A>(requests: readonly Q[], done: ReadonlyMap<Q, A>): Map<Q, A> {
  const ordered = new Map<Q, A>();
  for (const request of requests) {
    const response = done.get(request);
    if (response !== undefined) ordered.set(request, response);
  }
  return ordered;
}

/**
 * Groups the requests by leader. Several requests for one partition go into separate groups, because their responses could not be told
 * apart. A request whose partition has no reachable leader goes into `failures`.
 */
function byLeader<Q extends PartitionRequest>(
  cluster: Cluster,
  requests: readonly Q[],
  failures: Map<Q, ProtocolError>,
): { node: number; batch: Q[] }[] {
  const groups = new Map<string, { node: number; batch: Q[] }>();
  const repetitions = new Map<string, number>();
  for (const request of requests) {
    const { topic, partition } = request;
    const node = cluster.metadata.partition(topic.id, partition)?.leader ?? -1;
    if (node < 0 || cluster.connection(node) === undefined) {
      failures.set(request, new ProtocolError("LEADER_NOT_AVAILABLE", `${topic.name}-${partition} has no reachable leader`));
      continue;
    }
    const repetition = repetitions.get(`${topic.id}-${partition}`) ?? 0;
    repetitions.set(`${topic.id}-${partition}`, repetition + 1);
    const group = groups.get(`${node}/${repetition}`) ?? { node, batch: [] };
    group.batch.push(request);
    groups.set(`${node}/${repetition}`, group);
  }
  return [...groups.values()];
}

/** Puts successful responses into `done` and errors into `failures`. */
function collectResponses<Q extends PartitionRequest, A extends PartitionResponse>(
  cluster: Cluster,
  batch: readonly Q[],
  responses: readonly A[],
  done: Map<Q, A | ProtocolError>,
  failures: Map<Q, ProtocolError>,
): void {
  const found = new Map(responses.map((response) => [`${uuidFromBytes(response.topicId)}-${response.partition}`, response]));
  for (const request of batch) {
    const { topic, partition } = request;
    const response = found.get(`${topic.id}-${partition}`);
    if (response === undefined)
      failures.set(request, new ProtocolError("INVALID_REQUEST", `the leader's response does not include ${topic.name}-${partition}`));
    else if (response.errorCode === 0) done.set(request, response);
    else {
      const error = errorName(response.errorCode);
      failures.set(request, errorOfResponse(response, `${topic.name}-${partition}: ${error}`));
      if (response.leader !== undefined) cluster.metadata.applyLeaderHint(topic.id, partition, response.leader);
    }
  }
}

function timeoutError({ topic, partition }: PartitionRequest, timeoutMs: number, cause: ProtocolError): ProtocolError {
  return new ProtocolError(cause.error, `${topic.name}-${partition}: timed out after ${timeoutMs} ms; last error: ${messageOf(cause)}`, {
    cause,
  });
}

/** Aborts the requests sent to broker `node` as soon as the metadata names another leader for one of their partitions. */
class LeadershipWatch implements Disposable {
  /** Aborts with NOT_LEADER_OR_FOLLOWER when another broker leads, or when the given signal aborts. */
  readonly signal: AbortSignal;
  readonly #moved = new AbortController();
  readonly #unsubscribe: () => void;

  constructor(cluster: Cluster, node: number, requests: readonly PartitionRequest[], signal: AbortSignal | undefined) {
    this.signal = signal === undefined ? this.#moved.signal : AbortSignal.any([this.#moved.signal, signal]);
    this.#unsubscribe = cluster.metadata.onChange(() => {
      for (const { topic, partition } of requests) {
        const leader = cluster.metadata.partition(topic.id, partition)?.leader ?? -1;
        if (leader >= 0 && leader !== node)
          this.#moved.abort(
            new ProtocolError("NOT_LEADER_OR_FOLLOWER", `the leader of ${topic.name}-${partition} moved from broker ${node} to ${leader}`),
          );
      }
    });
  }

  [Symbol.dispose](): void {
    this.#unsubscribe();
  }
}
