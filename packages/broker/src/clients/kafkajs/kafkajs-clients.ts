/**
 * If a send of kafkajs goes to several brokers and one of them fails, the retry skips the brokers that have answered, and silently drops
 * the records that now belong to them. So kafkajs is told that one broker, its entry broker, leads all partitions. Each send is then one
 * request, which is retried whole. The entry broker passes the requests on to the real leaders (ADR 0036).
 */
import { delay, getOrCreate } from "@ottla/host";
import type { ClientWarnings } from "../../client-warnings.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { HandlerComponents } from "../client-protocol.ts";
import type { KafkaRequest } from "../kafka/api.ts";
import { EntryBrokers } from "./entry-broker.ts";
import { KafkajsConnection, type KafkajsComponents } from "./kafkajs-connection.ts";
import { LeaderRequests } from "./leader-requests.ts";
import { looksLikeKafkajs, type Requests } from "./recognize.ts";
import { StandstillWatch } from "./standstill.ts";

/** Enough for a consumer to finish and commit a batch, fetch once more, and ask for metadata. */
const LEAVING_MS = 1000;

/** The connections of a broker on which kafkajs was recognized. */
export class KafkajsClients {
  readonly #broker: KafkajsComponents;
  readonly #connections = new WeakMap<ClientConnection, KafkajsConnection>();

  constructor(broker: HandlerComponents, clientWarnings: ClientWarnings) {
    const { components } = broker;
    this.#broker = {
      ...broker,
      clientWarnings,
      standstill: new StandstillWatch(components.clock, components.config.brokerSessionTimeoutMs),
      entryBrokers: new EntryBrokers(components),
      leaderRequests: new LeaderRequests(components),
    };
  }

  /** Call this when the broker begins to serve clients. */
  open(): void {
    this.#broker.standstill.start();
  }

  /**
   * Call this before a stopping broker closes its connections. A consumer whose fetch fails moves to its next entry broker after one pause.
   * If it finds its connection closed instead, it pauses twice.
   */
  async letConsumersLeave(connections: Iterable<ClientConnection>): Promise<void> {
    const hasConsumer = Iterator.from(connections).some((connection) => this.#connections.get(connection)?.hasFetched);
    if (hasConsumer) await delay(this.#broker.components.clock, LEAVING_MS);
  }

  close(): void {
    this.#broker.standstill.stop();
  }

  /** @returns what serves this request if it looks like one of kafkajs; otherwise undefined, and the request is served as on Kafka */
  recognize<Name extends keyof Requests>(name: Name, request: KafkaRequest<Requests[Name]>): KafkajsConnection | undefined {
    if (!looksLikeKafkajs(name, request)) return undefined;
    const { connection } = request.pending;
    return getOrCreate(this.#connections, connection, () => new KafkajsConnection(this.#broker));
  }
}
