import { Ottla } from "@ottla/client";
import { type Logger, memoryHost, type MemoryHost, MemoryObjectStores, silentLogger } from "@ottla/host";
import { Node, restoreCluster, type RestoreOptions, type Settings } from "@ottla/node";
import { listenersOf } from "../cluster/protocol.test.kit.ts";
import { type Copy, copyOf, putBack } from "../cluster/restorable.test.kit.ts";

export const SOURCE = "memory://source";

/** Simulated machines that share object stores, on which clusters are started, lost and restored. */
export class Machines {
  readonly stores = new MemoryObjectStores();
  /** The warnings and errors of the nodes. */
  readonly warnings: string[] = [];
  readonly #program = memoryHost({ seed: 9, hostName: "program", objectStores: this.stores });
  readonly clock = this.#program.clock;
  readonly #hosts = new Map<number, MemoryHost>();
  readonly #nodes = new Map<number, Node>();
  readonly #clients: Ottla[] = [];
  readonly #logger: Logger;
  #seed = 100;

  constructor() {
    const warn = (_: object, text: string): void => void (text.includes("WITHOUT ENCRYPTION") || this.warnings.push(text));
    this.#logger = { ...silentLogger, warn, error: warn, child: () => this.#logger };
  }

  machine(hostName: string, capacityBytes?: number): MemoryHost {
    return memoryHost({ seed: this.#seed++, beside: this.#program, hostName, ...(capacityBytes !== undefined && { capacityBytes }) });
  }

  host(nodeId: number, capacityBytes?: number): MemoryHost {
    const host = this.#hosts.get(nodeId) ?? this.machine(`node-${nodeId}`, capacityBytes);
    this.#hosts.set(nodeId, host);
    return host;
  }

  /** Starts the nodes `ids` of a cluster with these voters. */
  start(ids: readonly number[], voters = ids, settings: Settings = {}): Promise<void> {
    return this.clock.run(this.starting(ids, voters, settings));
  }

  /** Like {@link start}, but the caller runs the clock. */
  async starting(ids: readonly number[], voters = ids, settings: Settings = {}): Promise<void> {
    const start = async (nodeId: number): Promise<void> => {
      const config = {
        "node.id": nodeId,
        "data.dir": "/data",
        "controller.quorum.voters": voters.map((id) => `${id}@node-${id}:9095`).join(","),
        "log.cache.bytes": 1 << 20,
        ...listenersOf(nodeId),
        ...settings,
      };
      this.#nodes.set(nodeId, await Node.start({ host: this.host(nodeId), config, logger: this.#logger }));
    };
    await Promise.all(ids.map(start));
  }

  /** Cuts the power of a machine, and boots it again without starting its node. */
  crash(nodeId: number): void {
    const host = this.host(nodeId);
    host.crash();
    this.#nodes.delete(nodeId);
    this.#hosts.set(nodeId, host.restart());
  }

  async stop(nodeId: number): Promise<void> {
    await this.clock.run(this.#nodes.get(nodeId)?.close() ?? Promise.resolve());
    this.#nodes.delete(nodeId);
    const host = this.host(nodeId);
    host.kill();
    this.#hosts.set(nodeId, host.restart());
  }

  /** The data directory of a node. */
  copy(nodeId: number): Promise<Copy> {
    return this.clock.run(copyOf(this.host(nodeId).disk, "/data", new Map()));
  }

  /** Replaces a node's machine by an empty one, or by one with a copy of a data directory. */
  async replace(nodeId: number, copy: Copy = new Map()): Promise<void> {
    this.#hosts.get(nodeId)?.kill();
    this.#hosts.delete(nodeId);
    this.#nodes.delete(nodeId);
    await this.clock.run(putBack(this.host(nodeId).disk, copy));
  }

  /** Replaces every node's machine by an empty one. */
  loseAll(): void {
    for (const host of this.#hosts.values()) host.kill();
    this.#hosts.clear();
    this.#nodes.clear();
  }

  restoreOptions(options: Partial<RestoreOptions> = {}): RestoreOptions {
    const { nodeId = 1 } = options;
    const address = { host: `node-${nodeId}`, port: 9095 };
    return { host: this.host(nodeId), from: SOURCE, dataDir: "/data", nodeId, address, voters: [nodeId], ...options };
  }

  restore(options: Partial<RestoreOptions> = {}): ReturnType<typeof restoreCluster> {
    return this.clock.run(restoreCluster(this.restoreOptions(options)));
  }

  client(bootstrap = "node-1:9093"): Ottla {
    const ottla = new Ottla({ bootstrap, host: this.#program, logger: silentLogger });
    this.#clients.push(ottla);
    return ottla;
  }

  /** The committed records of a topic, as "offset=value". */
  async read(topic: string, ottla = this.client()): Promise<string[]> {
    const consumer = ottla.consumer({ assign: [{ topic, offset: "beginning" }], until: "end" });
    const found: string[] = [];
    await this.clock.run(consumer.run({ eachRecord: ({ offset, value }) => void found.push(`${offset}=${String(value).trim()}`) }));
    await this.clock.run(consumer.close());
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.clock.run(Promise.all(this.#clients.map((ottla) => ottla.close())));
    await this.clock.run(Promise.all([...this.#nodes.values()].map((node) => node.close())));
  }
}
