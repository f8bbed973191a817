import { errorName, errors, kafka, ProtocolError } from "@ottla/protocol";
import { traitsOf } from "../transport/traits.ts";
import { type AttemptLimits, timeoutForBroker } from "../transport/transport.ts";
import { ConnectionError } from "../errors.ts";
import type { CoordinatorKey, KafkaCluster } from "./kafka-cluster.ts";
import type { Body, ClientApi, VersionLimits } from "./kafka-stream.ts";
import type { KafkaTransport, Lane } from "./kafka-transport.ts";

/** The `keyType` of FindCoordinator. */
const KEY_TYPE = { group: 0, transaction: 1 };

export interface Route extends VersionLimits {
  /** By default the broker that the attempt was given. */
  readonly to?: CoordinatorKey | { readonly node: number } | undefined;
  /** `calls` by default. */
  readonly lane?: Lane | undefined;
}

/** One attempt of a call over the Kafka protocol, which may take several requests to several brokers. They share its timeout and signal. */
export class KafkaAttempt {
  readonly cluster: KafkaCluster;
  /** The broker that the call named, or any broker. */
  readonly broker: KafkaTransport;
  readonly #limits: AttemptLimits;
  readonly #startedMs: number;
  /** The monotonic time of the last response. */
  #answeredMs: number;

  constructor(cluster: KafkaCluster, broker: KafkaTransport, limits: AttemptLimits) {
    this.cluster = cluster;
    this.broker = broker;
    this.#limits = limits;
    this.#startedMs = cluster.host.clock.monotonicMs();
    this.#answeredMs = this.#startedMs;
  }

  /** The limits for the next request. Brokers get only what is left of the timeout, but the client allows for the time of earlier responses. */
  get limits(): AttemptLimits {
    const timeoutMs = Math.max(1, this.#startedMs + this.#limits.timeoutMs - this.cluster.host.clock.monotonicMs());
    return { ...this.#limits, timeoutMs, transferMs: Math.min(this.#answeredMs - this.#startedMs, this.#limits.timeoutMs) };
  }

  /** The value for the field `timeoutMs` of a request. */
  get brokerTimeoutMs(): number {
    return timeoutForBroker(this.limits.timeoutMs);
  }

  /** Sends one request. The error codes in its response are left to the caller: see {@link check}.
   * @throws ConnectionError; ProtocolError; or the signal's reason */
  async request<W, R>(api: ClientApi<W, R>, body: Body<NoInfer<W>>, { to, lane = "calls", ...versions }: Route = {}): Promise<R> {
    const broker = to === undefined ? this.broker : this.#brokerOf("node" in to ? to.node : await this.coordinator(to));
    try {
      const response = await broker.request(lane, api, body, { ...this.limits, ...versions, what: api.name });
      this.#answeredMs = this.cluster.host.clock.monotonicMs();
      return response;
    } catch (error) {
      if (error instanceof ConnectionError && to !== undefined && !("node" in to)) this.cluster.forgetCoordinator(to);
      throw error;
    }
  }

  /** Throws the error of a response, if it has one.
   * @param what begins the message, such as `Cannot join group "billing"`
   * @param options.from the coordinator that responded; it is looked up again if the error says that it has moved */
  check(errorCode: number, what: string, { message, from }: { message?: string | null; from?: CoordinatorKey } = {}): void {
    if (errorCode === 0) return;
    const error = errorName(errorCode);
    if (from !== undefined && (error === "NOT_COORDINATOR" || error === "COORDINATOR_NOT_AVAILABLE")) this.cluster.forgetCoordinator(from);
    throw new ProtocolError(error, `${what}: ${errorText(errorCode, message)}`);
  }

  /** Returns the node id of a coordinator. */
  async coordinator(coordinator: CoordinatorKey): Promise<number> {
    const known = this.cluster.knownCoordinator(coordinator);
    // Callers that stop waiting before a request times out would otherwise never learn that a silent coordinator has been replaced.
    if (known !== undefined && this.cluster.transportOf(known)?.link.isSuspect() === false) return known;
    const [key, keyType, label] =
      "group" in coordinator
        ? [coordinator.group, KEY_TYPE.group, "group"]
        : [coordinator.transactionalId, KEY_TYPE.transaction, "transactional id"];
    // A silent broker must leave time to ask another one.
    const { limits } = this;
    const timeoutMs = Math.min(limits.timeoutMs, Math.max(traitsOf("kafka").minAttemptMs, limits.timeoutMs / 3));
    const options = { ...limits, timeoutMs, minVersion: 1, what: "FindCoordinator" };
    const response = await this.broker.request("calls", kafka.apis.findCoordinator, { key, keyType, coordinatorKeys: [key] }, options);
    this.#answeredMs = this.cluster.host.clock.monotonicMs();
    // From version 4 on the response is a list.
    const { errorCode, errorMessage, nodeId, host, port } = response.coordinators[0] ?? response;
    this.check(errorCode, `Cannot find the coordinator of ${label} "${key}"`, { message: errorMessage });
    this.cluster.onBroker(nodeId, { host, port });
    this.cluster.setCoordinator(coordinator, nodeId);
    return nodeId;
  }

  #brokerOf(nodeId: number): KafkaTransport {
    const broker = this.cluster.transportOf(nodeId);
    if (broker === undefined) throw new ProtocolError("LEADER_NOT_AVAILABLE", `The address of broker ${nodeId} is not known`);
    return broker;
  }
}

/** The text of an error in a response. Most of Kafka's responses have only a code. Empty for code 0. */
export function errorText(errorCode: number, message?: string | null): string {
  if (errorCode === 0) return "";
  const { meaning } = errors[errorName(errorCode)];
  if (message === undefined || message === null || message === "") return meaning;
  // When a permission on the cluster is missing, Kafka's message is a dump of its Java objects for the request.
  if (!message.startsWith("Request Request(")) return message;
  const operation = / needs (\w+) permission\.$/.exec(message)?.[1];
  return operation === undefined ? meaning : `This user lacks the permission ${operation} on the cluster.`;
}
