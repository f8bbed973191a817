import { type Host, type LinkProfile, MemoryDisk, MemoryStores, nodeHost, SeededRandom, silentLogger } from "@ottla/host";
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
  /** For the connections that other brokers open. {@link makeUnreachable} holds only this gate. */
  readonly #incomingGate = new Gate();
  #disk = new MemoryDisk({ clock: machine.clock, random: new SeededRandom(1) });
  #process: Process | null = null;
  /** Whether a fault since the last {@link heal} may have left the broker demoted, or with damage marks. */
  #wasSick = false;
  #wasDamaged = false;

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

  /** Whether {@link heal} starts a new process. */
  get needsRestart(): boolean {
    return !this.isRunning || this.#wasSick;
  }

  /** Whether it runs, and its disk was damaged since the last {@link heal}. */
  get wasDamaged(): boolean {
    return this.isRunning && this.#wasDamaged;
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
    if (this.#disk.dead) this.#disk = this.#disk.revive(machine.clock);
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
    // A process could not shut down while it is frozen, or while its disk hangs.
    process.gate.open();
    process.disk.resume();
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
    if (from !== "clients") this.#incomingGate.hold();
    if (from !== "brokers") this.#clientsGate.hold();
  }

  /** Interrupts only the connections that other brokers open to it. */
  makeUnreachable(): void {
    this.#wasSick = true;
    this.#incomingGate.hold();
    this.#process?.network.breakIncoming();
  }

  reconnect(): void {
    this.#incomingGate.open();
    this.#brokersGate.open();
    this.#clientsGate.open();
  }

  /** Delays each message between the broker and its clients. */
  slowDown(delayMs: number): void {
    if (this.#process !== null) this.#process.clients.delayMs = delayMs;
  }

  /** Limits the link between the broker and its clients, until its process ends.
   * @param profile null for no limits */
  async slowLink(profile: LinkProfile | null): Promise<void> {
    const process = profile === null ? this.#process : this.#running("slow down its link");
    await process?.network.clientListeners.shapeLink(profile);
  }

  slowDisk(syncMs: number): void {
    this.#wasSick ||= syncMs > 0;
    this.#disk.latencyMs = (operation) => (operation.startsWith("sync") ? syncMs : 0);
  }

  hangDisk(): void {
    this.#running("make its disk hang").disk.hang();
    this.#wasSick = true;
  }

  /** Makes the sectors of all records that it has stored unreadable. */
  damageDisk(): void {
    const { disk, broker } = this.#running("damage its disk");
    const segments = segmentFiles(disk);
    if (segments.length === 0) throw new Error(`Broker ${this.nodeId} has no records to damage: send some first`);
    this.#wasSick = true;
    this.#wasDamaged = true;
    for (const { path, bytes } of segments) disk.makeUnreadable(path, 0, bytes);
    // The cache of recent batches would hide the damage from consumers.
    for (const { log } of broker?.inspect().replicas ?? []) log.evictCachedBatches();
  }

  /** Ends {@link slowDisk}, {@link hangDisk} and {@link damageDisk}. */
  healDisk(): void {
    this.slowDisk(0);
    this.#disk.resume();
    this.#disk.makeReadable();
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
    this.healDisk();
    // A demoted broker would stay so for half a minute, but a restart ends that.
    if (this.#wasSick) await this.kill();
    this.#wasSick = false;
    this.#wasDamaged = false;
    await this.slowLink(null);
    await this.start();
  }

  #running(action: string): Process {
    if (!this.#process?.node) throw new Error(`Broker ${this.nodeId} is not running: start it before you ${action}`);
    return this.#process;
  }

  #newProcess(): Process {
    const gate = new Gate();
    const clock = new ProcessClock(machine.clock, gate);
    const clients = new MessageFlow(machine.clock, gate, this.#clientsGate);
    const brokers = new MessageFlow(machine.clock, gate, this.#brokersGate);
    const incoming = new MessageFlow(machine.clock, gate, this.#incomingGate);
    const { ports, clientConnections } = this.#options;
    const network = new ProcessNetwork({ ...clientConnections, clients, brokers, incoming, nodePort: ports.node });
    return { gate, clock, network, disk: this.#disk, clients, node: null, registry: null, broker: null };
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

/** The files of the broker's partitions that hold records. */
function segmentFiles({ content }: MemoryDisk): { path: string; bytes: number }[] {
  return [...content.directory("list", "/data/log").cached].flatMap(([partition, node]) =>
    [...(node.kind === "directory" ? node.cached : [])].flatMap(([name, file]) =>
      name.endsWith(".log") && file.kind === "file" && file.cached.size > 0
        ? { path: `/data/log/${partition}/${name}`, bytes: file.cached.size }
        : [],
    ),
  );
}
