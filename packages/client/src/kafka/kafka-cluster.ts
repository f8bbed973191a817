import { type Address, BoundedMap, type Runtime } from "@ottla/runtime";
import { kafka } from "@ottla/protocol";
import type { ApiVersions } from "./connection/api-versions.ts";
import type { KafkaTransport } from "./kafka-transport.ts";
import type { RequestObserver } from "./request-observer.ts";
import { TopicIds } from "./topic-ids.ts";

/** An admin may ask about any number of groups. A coordinator that was forgotten is found again. */
const MAX_COORDINATORS = 10_000;

/** Names the coordinator, the broker that keeps the state, of a group or of a transactional id. */
export type CoordinatorKey = { readonly group: string } | { readonly transactionalId: string };

export interface KafkaClusterOptions {
  readonly host: Runtime;
  /** Returns undefined for a node without a known address. */
  readonly transportOf: (nodeId: number) => KafkaTransport | undefined;
  /** Called with each broker that a response names, which the cached metadata may not have yet. */
  readonly onBroker: (nodeId: number, address: Address) => void;
  /** Called when a broker, or a proxy in front of it, sends the client back to its bootstrap addresses (KIP-1102). */
  readonly onRebootstrapRequired: () => void;
}

/** What the connections to the brokers of one Kafka cluster share: coordinators, topic ids, and what the brokers support. */
export class KafkaCluster {
  readonly host: Runtime;
  readonly transportOf: KafkaClusterOptions["transportOf"];
  readonly onBroker: KafkaClusterOptions["onBroker"];
  readonly onRebootstrapRequired: () => void;
  readonly topicIds = new TopicIds();
  readonly producerIds = new kafka.ProducerIdAliases();
  requestObserver: RequestObserver | null = null;
  readonly #coordinators = new BoundedMap<string, number>(MAX_COORDINATORS);
  #versions: ApiVersions | null = null;

  constructor(options: KafkaClusterOptions) {
    this.host = options.host;
    this.transportOf = options.transportOf;
    this.onBroker = options.onBroker;
    this.onRebootstrapRequired = options.onRebootstrapRequired;
  }

  /** Whether a broker has told what it supports. */
  get isReached(): boolean {
    return this.#versions !== null;
  }

  noteVersions(versions: ApiVersions): void {
    this.#versions = versions;
  }

  /** Whether the broker that was connected to last knows this version or a later one. */
  supports(api: kafka.Api, version = 0): boolean {
    return (this.#versions?.range(api)?.[1] ?? -1) >= version;
  }

  /** The finalized level of a feature, such as `transaction.version`; 0 if the cluster does not have it. */
  featureLevel(name: string): number {
    return this.#versions?.featureLevel(name) ?? 0;
  }

  knownCoordinator(coordinator: CoordinatorKey): number | undefined {
    return this.#coordinators.get(keyOf(coordinator));
  }

  setCoordinator(coordinator: CoordinatorKey, nodeId: number): void {
    this.#coordinators.set(keyOf(coordinator), nodeId);
  }

  forgetCoordinator(coordinator: CoordinatorKey): void {
    this.#coordinators.delete(keyOf(coordinator));
  }
}

function keyOf(coordinator: CoordinatorKey): string {
  return "group" in coordinator ? `g${coordinator.group}` : `t${coordinator.transactionalId}`;
}
