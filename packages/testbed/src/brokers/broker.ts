import { type Host, ManualClock, MemoryDisk, MemoryStores, nodeHost, SeededRandom, silentLogger } from "@ottla/host";
import { Node, type NodeInspector, type Settings } from "@ottla/node";
import { Gate } from "./gate.ts";
import { ProcessClock } from "./process-clock.ts";
import { type ClientConnections, ProcessNetwork } from "./process-network.ts";
import { MessageFlow } from "./message-flow.ts";

export interface BrokerPorts {
  readonly kafka: number;
  readonly grpc: number;
  /** The port for traffic between nodes. */
  readonly node: number;
}

export interface BrokerOptions {
  readonly nodeId: number;
  readonly ports: BrokerPorts;
  readonly settings: Settings;
  /** Hooks that observe the connections of clients and inject faults into them. */
  readonly clientConnections: ClientConnections;
  /** How long after the end of a transaction its markers are written. */
  readonly markerDelayMs: number;
  /** Whether a reset has removed this id or GUID from the subject. Topics that validate schemas still accept it. */
  readonly wasRegistered: (subject: string, id: number | string) => boolean;
}

/** The schema registry of a running broker. */
export interface BrokerRegistry extends Inspected<"registry"> {
  readonly store: Inspected<"broker">["schemas"];
}

type Inspected<Part extends keyof NodeInspector> = Parameters<Required<NodeInspector>[Part]>[0];

/** One run of a broker from start to kill. It stands for a process of the operating system. */
interface Process {
  /** Holds back the timers and messages of the process while it is frozen, and drops them once it is killed. */
  readonly gate: Gate;
  readonly clock: ProcessClock;
  readonly network: ProcessNetwork;
  readonly disk: MemoryDisk;
  /** Interrupts or delays the messages to and from clients. */
  readonly clients: MessageFlow;
  /** Interrupts the messages to and from other brokers. */
  readonly brokers: MessageFlow;
  node: Node | null;
  registry: BrokerRegistry | null;
  broker: Parameters<NonNullable<NodeInspector["broker"]>>[0] | null;
}

/** The real clock and other services of the operating system. */
const machine = nodeHost();

/** A real broker with real sockets. Its disk is in memory, and survives kills and restarts. */
export class Broker {
  readonly nodeId: number;
  readonly ports: BrokerPorts;
  readonly #options: BrokerOptions;
  /**
   * During {@link cutOff}, one gate holds back the traffic with clients, the other that with brokers. They outlast a restart, and so does a
   * cut.
   */
  readonly #clientsGate = new Gate();
  readonly #brokersGate = new Gate();
  #disk = new MemoryDisk({ clock: new ManualClock(), random: new SeededRandom(1) });
  #process: Process | null = null;

  constructor(options: BrokerOptions) {
    this.nodeId = options.nodeId;
    this.ports = options.ports;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#process !== null;
  }

  /** Null while clients get no response from this broker. */
  get registry(): BrokerRegistry | null {
    const process = this.#process;
    return process?.node && process.gate.isOpen && this.#clientsGate.isOpen ? process.registry : null;
  }

  get reachesOthers(): boolean {
    return this.#brokersGate.isOpen;
  }

  /** The offsets from which retention keeps this broker's partitions for share groups, by "topic partition". */
  async heldOffsets(): Promise<(readonly [string, number])[]> {
    const inspected = this.#process?.broker?.inspect();
    if (inspected === undefined) return [];
    const { replicas, retentionHolds } = inspected;
    retentionHolds.beginCheck();
    const led = replicas.flatMap(({ topicName, index, leader }) => (leader === null ? [] : { key: `${topicName} ${index}`, leader }));
    return await Promise.all(led.map(async ({ key, leader }) => [key, await retentionHolds.heldFrom(leader, 0)] as const));
  }

  /** Starts its process. Resolves when the broker accepts requests. */
  async start(): Promise<void> {
    if (this.#process !== null) return;
    // A kill leaves the disk object unusable; `revive` returns a new one with the content that survived.
    if (this.#disk.dead) this.#disk = this.#disk.revive(new ManualClock());
    const process = this.#newProcess();
    this.#process = process;
    const host: Host = {
      ...machine,
      clock: process.clock,
      disk: this.#disk,
      stores: new MemoryStores(this.#disk),
      network: process.network,
    };
    try {
      let store: BrokerRegistry["store"];
      const inspector: NodeInspector = {
        broker: (broker) => {
          broker.inspect().markers.delayMs = this.#options.markerDelayMs;
          broker.inspect().schemaValidation.wasRegistered = this.#options.wasRegistered;
          store = broker.schemas;
          process.broker = broker;
        },
        registry: (registry) => void (process.registry = { ...registry, store }),
      };
      const node = await Node.start({ host, config: this.#settings(), logger: silentLogger, inspector });
      process.node = node;
    } catch (error) {
      if (this.#process === process) await this.kill();
      throw error;
    }
  }

  /** Ends its process as SIGKILL does. */
  async kill(): Promise<void> {
    const process = this.#process;
    if (process === null) return;
    this.#process = null;
    process.gate.close();
    process.clock.stop();
    process.disk.kill();
    await Promise.all([process.network.destroy(), process.registry?.close()]);
  }

  /** Stops its process gracefully: it hands its partitions over and answers the requests in flight. */
  async stop(): Promise<void> {
    const process = this.#process;
    if (process === null) return;
    process.gate.open(); // A frozen process could not shut down.
    await process.node?.close();
    await this.kill();
  }

  /** Suspends its process, as SIGSTOP does: connections stay open, and nothing is answered. */
  freeze(): void {
    this.#process?.gate.hold();
  }

  thaw(): void {
    this.#process?.gate.open();
  }

  /** Interrupts its network. Messages that are sent meanwhile arrive after {@link reconnect}. */
  cutOff(from: "brokers" | "clients" | "everybody"): void {
    if (from !== "clients") this.#brokersGate.hold();
    if (from !== "brokers") this.#clientsGate.hold();
  }

  reconnect(): void {
    this.#brokersGate.open();
    this.#clientsGate.open();
  }

  /** Delays each message between the broker and its clients. */
  slowDown(delayMs: number): void {
    if (this.#process !== null) this.#process.clients.delayMs = delayMs;
  }

  fillDisk(): void {
    this.#disk.fill();
  }

  freeDisk(): void {
    this.#disk.unfill();
  }

  /** Ends all faults, and starts the broker if it is not running. */
  async heal(): Promise<void> {
    this.reconnect();
    this.thaw();
    this.slowDown(0);
    this.freeDisk();
    await this.start();
  }

  #newProcess(): Process {
    const gate = new Gate();
    const clock = new ProcessClock(machine.clock, gate);
    const clients = new MessageFlow(machine.clock, gate, this.#clientsGate);
    const brokers = new MessageFlow(machine.clock, gate, this.#brokersGate);
    const { ports, clientConnections } = this.#options;
    const network = new ProcessNetwork({ ...clientConnections, clients, brokers, nodePort: ports.node });
    return { gate, clock, network, disk: this.#disk, clients, brokers, node: null, registry: null, broker: null };
  }

  #settings(): Settings {
    const { nodeId, ports, settings } = this.#options;
    return {
      "node.id": nodeId,
      "data.dir": "/data",
      listeners: `127.0.0.1:${ports.kafka}`,
      "grpc.listeners": `127.0.0.1:${ports.grpc}`,
      "node.listeners": `127.0.0.1:${ports.node}`,
      "http.listeners": "",
      ...settings,
    };
  }
}
