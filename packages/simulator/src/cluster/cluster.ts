import type { Broker } from "@ottla/broker";
import type { OttlaOptions } from "@ottla/client";
import { type Host, memoryHost, type MemoryHost, SeededRandom } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { type ImitatedCluster, imitations } from "@ottla/testbed";
import type { LogObserver } from "../disk/replica-logs.ts";
import { Machine } from "../machine/machine.ts";
import { ProgramMachine } from "../machine/program-machine.ts";
import { MachineNetwork } from "../machine/machine-network.ts";
import type { Trace } from "../trace.ts";
import type { LinkScenario } from "./link-scenario.ts";
import { Links, type NetworkedMachine } from "./links.ts";
import { GRPC_PORT, KAFKA_PORT, login, nodeSettings, saslSettings } from "./settings.ts";

/** The shortest time that a frame takes between two machines; the longest is twice that. */
const NETWORK_MS = 0.2;
/** The typical duration of a sync. The actual ones vary from half to about twice that. */
const SYNC_MS = 1;

/** The options with which a client reaches a cluster. */
export type ClusterAccess = Pick<OttlaOptions, "bootstrap" | "protocol" | keyof typeof login>;

export interface ClusterOptions {
  /** The host on which the simulation itself runs. All machines share its virtual clock and its network. */
  readonly driver: MemoryHost;
  readonly seed: number;
  readonly nodes: number;
  /** How many of the nodes are voters of the controllers' quorum; all by default. The others are only brokers. */
  readonly voters?: number;
  readonly clients: number;
  /** The number of machines for streams programs, which keep state on their disks. */
  readonly programMachines: number;
  readonly trace: Trace;
  readonly flushPolicy: string;
  /** Whether each node is in its own rack. */
  readonly racks: boolean;
  /** The links of clients and between nodes; fast by default. */
  readonly links?: LinkScenario;
  /** Whether the nodes run on Windows; on Linux by default. */
  readonly windows?: boolean;
  /** Whether brokers check retention often enough for it to take effect in a short run; false by default. */
  readonly hasRetention?: boolean;
  /** The cluster that the Kafka listeners imitate, and with it the protocol of {@link Cluster.access}; by default none. */
  readonly imitate?: ImitatedCluster | undefined;
  /** How long a SASL session at the Kafka listeners lasts; by default they have no authentication. */
  readonly saslSessionMs?: number | undefined;
  /** Returns the observer that is told of every change in the partition logs of a node. */
  observer(nodeId: number): LogObserver;
  /** Called with each broker that is started. */
  onBroker?(broker: Broker): void;
  /** Called when a controller has replayed an entry of the controllers' log. */
  onReplayed(nodeId: number, index: number, term: number, records: readonly pb.MetadataRecord[]): void;
  /** Called when a node has exited with an error, or has failed to start. */
  onEnded(nodeId: number, error: Error): void;
}

/** The simulated machines of a cluster and of its clients. They share one virtual clock. */
export class Cluster {
  /** The machines that form the cluster from the beginning. */
  readonly machines: readonly Machine[];
  /** A spare machine, which joins the cluster when it is started. */
  readonly spare: Machine;
  /** `machines` and the spare one. */
  readonly allMachines: readonly Machine[];
  readonly clients: readonly (Host & Pick<MemoryHost, "disk"> & { readonly network: MachineNetwork })[];
  readonly programMachines: readonly ProgramMachine[];
  /** The host names of `clients` and `programMachines`. */
  readonly clientNames: readonly string[];
  /**
   * The delays and faults of the network between the machines. `links.apply()` puts them into effect, and is needed again after a process
   * has started.
   */
  readonly links: Links;
  /** For the programs under test: the Kafka listeners of an imitated cluster, otherwise the gRPC listeners. */
  readonly access: ClusterAccess;
  /** For the clients that set up, administer and judge a run. */
  readonly grpcAccess: ClusterAccess;
  /** The round trip from a client through a leader to a follower; 0 on fast links. The limits on recovery times grow with it. */
  readonly roundTripMs: number;
  readonly #clientHosts: readonly MemoryHost[];

  constructor(options: ClusterOptions) {
    const { driver, seed, nodes, clients, trace, flushPolicy, racks, hasRetention = false, saslSessionMs } = options;
    const imitation = options.imitate === undefined ? null : imitations[options.imitate];
    const hasShortSessions = options.programMachines > 0 || imitation !== null;
    const random = new SeededRandom(seed);
    const ids = Array.from({ length: nodes }, (_, at) => at + 1);
    const voters = ids.slice(0, options.voters);
    const createMachine = (nodeId: number): Machine => {
      const machine = new Machine({
        nodeId,
        seed: random.below(2 ** 32),
        // The machine shares the virtual clock and the network of `driver`.
        beside: driver,
        windows: options.windows ?? false,
        trace,
        settings: {
          ...nodeSettings(nodeId, voters, { flushPolicy, racks, hasRetention, hasShortSessions }),
          ...(saslSessionMs !== undefined && saslSettings(saslSessionMs)),
        },
        imitation,
        observer: options.observer(nodeId),
        onReplayed: (index, term, records) => options.onReplayed(nodeId, index, term, records),
        onBroker: (broker) => options.onBroker?.(broker),
        onEnded: (error) => options.onEnded(nodeId, error),
      });
      const latency = random.fork();
      machine.normalLatencyMs = (operation) => normalLatency(operation, latency);
      return machine;
    };
    this.machines = ids.map(createMachine);
    this.spare = createMachine(nodes + 1);
    this.allMachines = [...this.machines, this.spare];
    const clientHosts = Array.from({ length: clients }, (_, at) =>
      memoryHost({ seed: random.below(2 ** 32), beside: driver, hostName: `client${at + 1}` }),
    );
    this.#clientHosts = clientHosts;
    this.clients = clientHosts.map((host) => ({
      ...host,
      network: new MachineNetwork(host.network, trace),
    }));
    this.programMachines = Array.from(
      { length: options.programMachines },
      (_, at) => new ProgramMachine({ hostName: `program${at + 1}`, seed: random.below(2 ** 32), beside: driver, trace }),
    );
    const machinesOfClients = [
      ...clientHosts.map((host): NetworkedMachine => ({ hostName: host.network.hostName, host, frozen: false })),
      ...this.programMachines,
    ];
    this.clientNames = machinesOfClients.map(({ hostName }) => hostName);
    this.links = new Links([...this.allMachines, ...machinesOfClients], random.fork(), NETWORK_MS);
    const { clients: ofClients = null, nodes: ofNodes = null } = options.links ?? {};
    this.roundTripMs = (ofClients?.roundTripMs ?? 0) + (ofNodes?.roundTripMs ?? 0);
    for (const [at, { hostName }] of this.allMachines.entries()) {
      if (ofClients !== null) for (const client of this.clientNames) this.links.limit(client, hostName, ofClients);
      if (ofNodes !== null) for (const other of this.allMachines.slice(0, at)) this.links.limit(other.hostName, hostName, ofNodes);
    }
    // The protocol is named, so that a seed has no events of its detection.
    this.grpcAccess = { bootstrap: ids.map((nodeId) => `node${nodeId}:${GRPC_PORT}`), protocol: "grpc" };
    const kafkaBootstrap = ids.map((nodeId) => `node${nodeId}:${KAFKA_PORT}`);
    const kafkaAccess: ClusterAccess = { bootstrap: kafkaBootstrap, protocol: "kafka", ...(saslSessionMs !== undefined && login) };
    this.access = imitation === null ? this.grpcAccess : kafkaAccess;
    this.links.apply();
  }

  /** The node ids that belong to the cluster from the beginning. */
  get initialNodeIds(): readonly number[] {
    return this.machines.map(({ nodeId }) => nodeId);
  }

  /** The machines of {@link machines} that are not permanently lost. */
  get survivingMachines(): readonly Machine[] {
    return this.machines.filter(({ gone }) => !gone);
  }

  machine(nodeId: number): Machine {
    const machine = this.allMachines.find((one) => one.nodeId === nodeId);
    if (machine === undefined) throw new Error(`There is no node ${nodeId} in this cluster`);
    return machine;
  }

  /**
   * Resumes frozen processes and ends all faults of links, disks and clocks. Permanently lost nodes stay lost, and stopped nodes are not
   * started.
   */
  heal(): void {
    for (const machine of this.allMachines) {
      machine.thaw();
      machine.full = false;
      machine.slowLatencyMs = null;
      machine.host.disk.fault = null;
      machine.wallOffsetMs = 0;
    }
    this.links.healAll();
  }

  /** Kills the processes of all `clients` for good. */
  killClients(): void {
    for (const host of this.#clientHosts) host.kill();
  }

  /** Disconnects a client machine from all nodes, or connects it again. */
  cutOff(hostName: string, isCutOff: boolean): void {
    for (const node of this.allMachines) {
      if (isCutOff) this.links.cut(hostName, node.hostName);
      else this.links.restore(hostName, node.hostName);
    }
  }

  /** Delays each frame between a client machine and the nodes by up to `ms`. */
  delay(hostName: string, ms: number): void {
    for (const node of this.allMachines) {
      this.links.slow(hostName, node.hostName, ms);
      this.links.slow(node.hostName, hostName, ms);
    }
  }

  /** Starts a node, unless it is running or permanently lost.
   * @param prepare changes the disk before the start */
  async start(nodeId: number, prepare?: (host: MemoryHost) => Promise<void>): Promise<void> {
    const starting = this.machine(nodeId).start(prepare);
    this.links.apply();
    await starting;
  }
}

/** Returns a random latency for an operation on a healthy disk, or on one that is `factor` times slower. */
export function normalLatency(operation: string, random: SeededRandom, factor = 1): number {
  // "store batch" is a write to a key-value store.
  if (operation.startsWith("sync") || operation === "store batch") return factor * SYNC_MS * (0.5 + random.below(1000) / 800);
  // The page cache accepts writes quickly: a healthy disk delays one write in four a little, and a slow disk every write. Other operations
  // take no time.
  return operation === "write" && (factor > 1 || random.below(4) === 0) ? factor * 0.05 : 0;
}
