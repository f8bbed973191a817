import { Ottla, type OttlaOptions } from "@ottla/client";
import { type Logger, memoryHost, type MemoryHost, MemoryObjectStores, silentLogger } from "@ottla/host";
import { Node, type Settings } from "@ottla/node";
import { type Copy, copyOf, putBack } from "./directory-copy.ts";

const DATA_DIR = "/data";

/**
 * Real nodes on simulated machines, in virtual time. Node 1 runs on the machine `node-1`, with the usual ports: 9092 for Kafka's protocol
 * and 9093 for gRPC. A method that returns a promise runs the clock itself, unless it says otherwise.
 */
export class SimulatedNodes implements AsyncDisposable {
  readonly stores = new MemoryObjectStores();
  /** The machine of the clients. */
  readonly program = memoryHost({ seed: 9, hostName: "program", objectStores: this.stores });
  readonly clock = this.program.clock;
  /** The warnings and errors of the nodes. */
  readonly warnings: string[] = [];
  readonly #hosts = new Map<number, MemoryHost>();
  readonly #nodes = new Map<number, Node>();
  readonly #clients: Ottla[] = [];
  readonly #logger: Logger;
  #seed: number;

  /** @param firstSeed that of the first machine; it decides, for example, which controller wins the first election */
  constructor(firstSeed = 100) {
    this.#seed = firstSeed;
    const warn = (_: object, text: string): void => void (text.includes("WITHOUT ENCRYPTION") || this.warnings.push(text));
    this.#logger = { ...silentLogger, warn, error: warn, child: () => this.#logger };
  }

  /** The nodes that were started and not killed, by id. */
  get running(): ReadonlyMap<number, Node> {
    return this.#nodes;
  }

  /** A further machine on the network. */
  machine(hostName: string, capacityBytes?: number): MemoryHost {
    return memoryHost({ seed: this.#seed++, beside: this.program, hostName, ...(capacityBytes !== undefined && { capacityBytes }) });
  }

  /** The machine of a node. */
  host(nodeId: number, capacityBytes?: number): MemoryHost {
    const host = this.#hosts.get(nodeId) ?? this.machine(`node-${nodeId}`, capacityBytes);
    this.#hosts.set(nodeId, host);
    return host;
  }

  /** Starts the nodes `ids` of a cluster with these voters; none for nodes that join one. */
  start(ids: readonly number[], voters = ids, settings: Settings = {}): Promise<void> {
    return this.clock.run(this.starting(ids, voters, settings));
  }

  /** Like {@link start}, but the caller runs the clock. */
  async starting(ids: readonly number[], voters = ids, settings: Settings = {}): Promise<void> {
    const start = async (nodeId: number): Promise<void> => {
      const config = {
        "node.id": nodeId,
        "data.dir": DATA_DIR,
        ...(voters.length > 0 && { "controller.quorum.voters": voters.map((id) => `${id}@node-${id}:9095`).join(",") }),
        listeners: `node-${nodeId}:9092`,
        "grpc.listeners": `node-${nodeId}:9093`,
        "http.listeners": "",
        "node.listeners": `node-${nodeId}:9095`,
        // The default, for three nodes in each test, makes V8 collect the whole heap every few tests.
        "log.cache.bytes": 1 << 20,
        ...settings,
      };
      this.#nodes.set(nodeId, await Node.start({ host: this.host(nodeId), config, logger: this.#logger }));
    };
    await Promise.all(ids.map(start));
  }

  async stop(...ids: number[]): Promise<void> {
    await this.clock.run(Promise.all(ids.map(async (nodeId) => this.#nodes.get(nodeId)?.close())));
    for (const nodeId of ids) this.kill(nodeId);
  }

  kill(nodeId: number): void {
    this.host(nodeId).kill();
    this.#reboot(nodeId);
  }

  /** Cuts the power of a machine, and boots it again without starting its node. */
  crash(nodeId: number): void {
    this.host(nodeId).crash();
    this.#reboot(nodeId);
  }

  /** Replaces a node's machine by an empty one. */
  lose(nodeId: number): void {
    this.#hosts.get(nodeId)?.kill();
    this.#hosts.delete(nodeId);
    this.#nodes.delete(nodeId);
  }

  loseAll(): void {
    for (const nodeId of this.#hosts.keys()) this.lose(nodeId);
  }

  /** The data directory of a node. */
  copy(nodeId: number): Promise<Copy> {
    return this.clock.run(copyOf(this.host(nodeId).disk, DATA_DIR, new Map()));
  }

  /** Replaces a node's machine by one with a copy of a data directory. */
  async replace(nodeId: number, copy: Copy = new Map()): Promise<void> {
    this.lose(nodeId);
    await this.clock.run(putBack(this.host(nodeId).disk, copy));
  }

  /** A client that is closed with the nodes. */
  client(bootstrap: OttlaOptions["bootstrap"] = "node-1:9093", options: Partial<OttlaOptions> = {}): Ottla {
    const ottla = new Ottla({ bootstrap, host: this.program, logger: silentLogger, ...options });
    this.#clients.push(ottla);
    return ottla;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.clock.run(Promise.all(this.#clients.map((ottla) => ottla.close())));
    await this.clock.run(Promise.all([...this.#nodes.values()].map((node) => node.close())));
  }

  #reboot(nodeId: number): void {
    this.#nodes.delete(nodeId);
    this.#hosts.set(nodeId, this.host(nodeId).restart());
  }
}
