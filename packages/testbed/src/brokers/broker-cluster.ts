import { Ottla, type Setup } from "@ottla/client";
import { nodeHost } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { imitatedConnection } from "../imitation/imitated-connection.ts";
import { type ImitatedCluster, imitations, MARKER_DELAY_MS } from "../imitation/imitations.ts";
import { AnswerFaults, OWN_CLIENT_ID } from "./answer-faults.ts";
import { Broker, type BrokerPorts } from "./broker.ts";
import { withInjectedFaults } from "./client-requests.ts";
import { FetchedPartitions } from "./fetched-partitions.ts";
import { watchedConnection } from "./kafka-requests.ts";
import { OpenClients } from "./open-clients.ts";
import { PortBlock } from "./port-block.ts";
import { TestRegistry } from "./test-registry.ts";
import type { ClientConnections } from "./process-network.ts";
import { type Logins, ClusterSecurity } from "./cluster-security.ts";

/** The defaults of test clusters. */
function testSettings(brokers: number): Settings {
  return {
    "group.initial.rebalance.delay.ms": 0,
    // Every broker should lead a partition. If one leads none, kafkajs sleeps for 5 s, and meanwhile notices neither a dead leader nor a
    // disconnect.
    "num.partitions": brokers,
    // Allows timestamps in the future, for tests that fake the date.
    "log.message.timestamp.after.max.ms": "9223372036854775807",
    // The disks are in memory, where a sync costs nothing and a journal would hold every record twice.
    "log.journal.bytes": 0,
    // A test may give the Kafka listener a login. The brokers and the test cluster's own client must still get in.
    "grpc.security.protocol": "PLAINTEXT",
    "http.security.protocol": "PLAINTEXT",
    "node.security.protocol": "PLAINTEXT",
  };
}

/** How long clients may take to disconnect after a test, and how often that is checked. */
const DISCONNECT_TIMEOUT_MS = 10_000;
const POLL_MS = 100;

interface StartedCluster {
  readonly brokers: readonly Broker[];
  readonly ports: PortBlock;
  readonly faults: AnswerFaults;
  readonly fetched: FetchedPartitions;
  readonly clients: OpenClients;
  readonly requestNames: Set<string>;
  readonly secured: ClusterSecurity | null;
  readonly isImitation: boolean;
}

/** A test cluster whose brokers all run in the current thread. It has its own client, `ottla`, which carries out the test's calls. */
export class BrokerCluster implements AsyncDisposable {
  readonly brokers: readonly Broker[];
  readonly ottla: Ottla;
  /** The faults that a test has ordered for the next requests of clients. */
  readonly faults: AnswerFaults;
  /** Which partitions Kafka's clients fetch, so that a test can wait for the first fetch. */
  readonly fetched: FetchedPartitions;
  /** Null for a cluster without authentication. */
  readonly logins: Logins | null;
  /** The connections of all clients but the cluster's own. */
  readonly clients: OpenClients;
  /** The names of the requests that clients have sent since this was last cleared. */
  readonly requestNames: Set<string>;
  /** Whether the Kafka listeners imitate another cluster. */
  readonly isImitation: boolean;
  readonly registry: TestRegistry;
  readonly #ports: PortBlock;

  private constructor({ brokers, ports, faults, fetched, clients, requestNames, secured, isImitation }: StartedCluster) {
    this.isImitation = isImitation;
    this.requestNames = requestNames;
    this.brokers = brokers;
    this.registry = new TestRegistry(brokers);
    this.#ports = ports;
    this.faults = faults;
    this.fetched = fetched;
    this.clients = clients;
    this.ottla = new Ottla({ bootstrap: this.#grpcBootstrap, clientId: OWN_CLIENT_ID, logger: false, ...secured?.administrator });
    this.logins = secured?.logins ?? null;
  }

  /** Resolves when all brokers accept requests.
   * @param users null for a cluster without encryption, authentication and ACLs
   * @param imitate the cluster that the Kafka listeners imitate; null for none */
  static async start(
    count: number,
    settings: Settings,
    users: NonNullable<Setup["users"]> | null = null,
    imitate: ImitatedCluster | null = null,
  ): Promise<BrokerCluster> {
    const imitation = imitate === null ? null : imitations[imitate];
    const secured = users === null ? null : await ClusterSecurity.create(Object.keys(users));
    const ports = await PortBlock.take();
    const faults = new AnswerFaults();
    const fetched = new FetchedPartitions();
    const { clock } = nodeHost();
    const coordinator = (): { nodeId: number; port: number } | null => {
      const last = brokers.at(-1);
      return last?.isRunning ? { nodeId: last.nodeId, port: last.ports.kafka } : null;
    };
    const isRunning = (nodeId: number): boolean => brokers.some((broker) => broker.nodeId === nodeId && broker.isRunning);
    const requestNames = new Set<string>();
    const watched = {
      clock,
      faults,
      fetched,
      coordinator,
      isRunning,
      onRequest: (name: string): void => void requestNames.add(name),
    };
    const clients = new OpenClients();
    // The brokers pass each client connection through these hooks, which count it and inject `faults`.
    const clientConnections: ClientConnections = {
      onOpened: (connection) => clients.track(connection),
      withFaults: (connection) => {
        const faulty = watchedConnection(connection, watched);
        return imitation === null ? faulty : imitatedConnection(faulty, imitation, clock);
      },
      sessionWithFaults: (session) => withInjectedFaults(session, watched),
    };
    const addresses: BrokerPorts[] = [];
    for (let at = 0; at < count; at++) addresses.push({ kafka: await ports.next(), grpc: await ports.next(), node: await ports.next() });
    const voters = addresses.map(({ node }, at) => `${at + 1}@127.0.0.1:${node}`).join(",");
    const security = await Promise.all(addresses.map(async (_, at) => secured?.settingsOf(at + 1)));
    const brokers = addresses.map(
      (brokerPorts, at) =>
        new Broker({
          nodeId: at + 1,
          ports: brokerPorts,
          settings: { "controller.quorum.voters": voters, ...testSettings(count), ...imitation?.settings, ...security[at], ...settings },
          clientConnections,
          markerDelayMs: imitation === null ? 0 : MARKER_DELAY_MS,
          wasRegistered: (subject, id): boolean => cluster.registry.removedIds.get(subject)?.has(id) === true,
        }),
    );
    const cluster: BrokerCluster = new BrokerCluster({
      brokers,
      ports,
      faults,
      fetched,
      clients,
      requestNames,
      secured,
      isImitation: imitation !== null,
    });
    try {
      await Promise.all([cluster.registry.listen(), ...brokers.map((broker) => broker.start())]);
      if (users !== null) await cluster.ottla.admin().apply({ users });
      return cluster;
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The bootstrap addresses for `@ottla/client`. An imitated cluster gives it those of the Kafka listeners. */
  get bootstrap(): string[] {
    return this.isImitation ? this.kafkaBootstrap : this.#grpcBootstrap;
  }

  /** The URL of the schema registry. */
  get schemaRegistry(): string {
    return this.registry.url;
  }

  get #grpcBootstrap(): string[] {
    return this.brokers.map(({ ports }) => `127.0.0.1:${ports.grpc}`);
  }

  /** The bootstrap addresses for Kafka's clients. */
  get kafkaBootstrap(): string[] {
    return this.brokers.map(({ ports }) => `127.0.0.1:${ports.kafka}`);
  }

  /**
   * The group coordinator for Kafka's clients, as long as it runs. It is always the broker with the highest id, so that tests know which
   * broker not to kill: many clients take half a minute to find another coordinator.
   */
  get coordinator(): Broker {
    return this.broker(this.brokers.length);
  }

  broker(nodeId: number): Broker {
    const broker = this.brokers.find((each) => each.nodeId === nodeId);
    if (broker === undefined)
      throw new Error(`There is no broker ${nodeId}: the node ids are ${this.brokers.map((each) => each.nodeId).join(", ")}`);
    return broker;
  }

  /**
   * Closes the cluster as soon as no client is connected, or after `DISCONNECT_TIMEOUT_MS`. The application under test may be stopped only
   * after the test. Its consumers then need running brokers to leave their groups; without brokers kafkajs retries for minutes.
   * @returns true if the cluster is already closed; otherwise `closed` is called later
   */
  async release(closed: () => void): Promise<boolean> {
    await this.ottla.close();
    // `heal` ends all faults of a broker, and starts it if it is not running.
    await Promise.all(this.brokers.map((broker) => broker.heal()));
    const endMs = performance.now() + DISCONNECT_TIMEOUT_MS;
    const canClose = (): boolean => this.clients.isEmpty || performance.now() > endMs;
    if (canClose()) {
      await this[Symbol.asyncDispose]();
      return true;
    }
    const poll = (): void => {
      if (!canClose()) return void setTimeout(poll, POLL_MS);
      void this[Symbol.asyncDispose]().then(closed);
    };
    poll();
    return false;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.registry.close();
    // The data of the brokers is discarded, so they need no graceful stop.
    await Promise.all([this.ottla.close(), ...this.brokers.map((broker) => broker.kill())]);
    this.#ports[Symbol.dispose]();
  }
}
