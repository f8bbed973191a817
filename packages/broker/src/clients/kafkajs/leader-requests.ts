import { type Frame, NetworkError, type Reason } from "@ottla/host";
import { pb, ProtocolError, services, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { Budget } from "../../budget.ts";
import type { Components } from "../../operations/components.ts";
import type { RequestContext } from "../../operations/context.ts";
import type { HandlerComponents } from "../client-protocol.ts";

/**
 * Limit on the requests in flight. Each needs a gRPC session of its own, and the leader accepts only 4,096 sessions, including those for
 * replication.
 */
const REQUESTS_MAX = 512;
/** How often a request that waits for a broker checks whether that broker still leads. */
const CHECK_MS = 500;
/** A leader may need 10 s for a lookup in tiered storage. */
const CALL_TIMEOUT_MS = 15_000;
const DIAL_FAILURES: ReadonlySet<Reason["kind"]> = new Set(["refused", "unreachable", "timeout"]);

/** What a broker needs to serve a client for partitions that it does not lead. */
export interface RelayComponents extends HandlerComponents {
  readonly leaderRequests: LeaderRequests;
}

export interface PartitionId {
  readonly topicId: Uuid;
  readonly partition: number;
}

interface LeaderRequest {
  readonly leader: number;
  /** The partitions for which the broker is asked. */
  readonly partitions: readonly PartitionId[];
  /** The name of a gRPC service that brokers offer to clients. */
  readonly service: string;
  readonly message: Frame;
  /** The request fails after this time without progress. */
  readonly silenceMs: number;
  readonly signal?: AbortSignal;
  /** Sends the request as this client, instead of as this broker. */
  readonly onBehalfOf?: RequestContext;
}

/** A call of client.proto that has one result for each of its partitions. */
export interface LeaderCall<Query, Result> extends Pick<LeaderRequest, "signal" | "onBehalfOf"> {
  readonly timeoutMs?: number;
  /** The call for one leader. */
  readonly callFor: (led: Query[]) => pb.CallRequest["call"];
  /** In the order of the call. */
  readonly resultsOf: (answer: pb.CallResponse["answer"]) => readonly Result[];
}

function partitionIdOf({ topicId, partition }: pb.TopicPartition): PartitionId {
  return { topicId: uuidFromBytes(topicId), partition };
}

/** The partition's leader according to this broker's metadata; -1 if it has none, or does not exist. */
export function leaderOf({ image }: Components<"image">, { topicId, partition }: PartitionId): number {
  return image.topic(topicId)?.partitions[partition]?.leader ?? -1;
}

/** The requests that a broker sends to leaders on behalf of its Kafka clients. */
export class LeaderRequests {
  readonly #components: Components<"askBroker" | "askBrokerAs" | "clock" | "image">;
  readonly #running = new Budget(REQUESTS_MAX);

  constructor(components: Components<"askBroker" | "askBrokerAs" | "clock" | "image">) {
    this.#components = components;
  }

  /** Whether a request may wait for records at the leader. Half of the limit is kept for requests that are answered at once. */
  get hasRoomToWait(): boolean {
    return this.#running.free > REQUESTS_MAX / 2;
  }

  /** Sends a call to the leaders of these partitions. A partition has no result if it has no leader, or the leader does not answer. */
  async callLeaders<Query extends pb.TopicPartition, Result>(
    queries: readonly Query[],
    { callFor, resultsOf, timeoutMs = CALL_TIMEOUT_MS, ...options }: LeaderCall<Query, Result>,
  ): Promise<Map<Query, Result>> {
    const results = new Map<Query, Result>();
    const byLeader = Map.groupBy(queries, (query) => leaderOf(this.#components, partitionIdOf(query)));
    const calls = Array.from(byLeader, async ([leader, led]): Promise<void> => {
      if (leader < 0) return;
      const message = [pb.CallRequest.encode({ correlationId: 1, timeoutMs, call: callFor(led) })];
      const partitions = led.map(partitionIdOf);
      const response = await this.ask({ ...options, leader, partitions, service: services.call, message, silenceMs: timeoutMs });
      if (typeof response === "string") return;
      for (const [at, result] of resultsOf(pb.CallResponse.decode(response).answer).entries()) results.set(led[at] as Query, result);
    });
    await Promise.all(calls);
    return results;
  }

  /**
   * Sends one request to the leader of some partitions. A frozen leader never answers, so the wait ends soon after it has been replaced.
   * @returns the response. With "no response", which an aborted `signal` gives too, the leader may have carried out the request
   */
  async ask({
    leader,
    partitions,
    service,
    message,
    silenceMs,
    signal,
    onBehalfOf,
  }: LeaderRequest): Promise<Uint8Array | "not sent" | "no response"> {
    const { clock } = this.#components;
    const askBroker = onBehalfOf === undefined ? this.#components.askBroker : this.#components.askBrokerAs(onBehalfOf);
    const replaced = new AbortController();
    const abandoned = signal === undefined ? replaced.signal : AbortSignal.any([signal, replaced.signal]);
    const check = (): void => {
      const stillLeads = partitions.some((each) => leaderOf(this.#components, each) === leader);
      // The request is abandoned one check later, so that a healthy former leader can still answer. The client retries a batch without a
      // response, which might then be stored twice.
      timer = clock.after(CHECK_MS, stillLeads ? check : () => replaced.abort(new Error(`Broker ${leader} no longer leads`)));
    };
    let timer = clock.after(CHECK_MS, check);
    let taken = 0;
    try {
      taken = this.#running.tryTake(1) ?? (await this.#running.take(1, abandoned));
      return await askBroker(leader, service, message, abandoned, silenceMs);
    } catch (error) {
      if (error instanceof NetworkError && DIAL_FAILURES.has(error.reason.kind)) return "not sent";
      if (abandoned.aborted || error instanceof NetworkError || error instanceof ProtocolError) return "no response";
      throw error;
    } finally {
      this.#running.give(taken);
      timer.cancel();
    }
  }
}
