import type { Broker } from "@ottla/broker";
import { type Admin, Ottla } from "@ottla/client";
import { memoryHost, type MemoryHost, MemoryNetwork, messageOf } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { Cluster } from "../cluster/cluster.ts";
import { type LogObserver, unobserved } from "../disk/replica-logs.ts";
import type { Machine } from "../machine/machine.ts";
import { incidentSettings } from "./incident-scenario.ts";
import { SiteStores, type WatchedStore } from "./watched-store.ts";
import type { World } from "./world.ts";

export interface SitePartition {
  /** Such as `archive-0`. */
  readonly name: string;
  /** The topic id in hexadecimal digits, a dash and the partition number. */
  readonly log: string;
  readonly record: pb.PartitionRecord;
  readonly remote: pb.RemoteLogRecord | undefined;
}

/** A cluster and its client machine, in a network of their own. Sites share only the time and the object stores. */
export class Site {
  readonly name: string;
  readonly cluster: Cluster;
  readonly stores: SiteStores;
  /** The one that the nodes use from their next start on. */
  store: WatchedStore;
  readonly #world: World;
  readonly #client: MemoryHost;
  readonly #operator: Ottla;

  constructor(world: World, name: string, store: WatchedStore, observer: LogObserver = unobserved) {
    const { driver, random, scenario, trace } = world;
    this.#world = world;
    this.name = name;
    this.store = store;
    this.stores = new SiteStores(name, world.stores);
    this.stores.latencyMs = scenario.latencyMs;
    const beside = {
      ...memoryHost({ beside: driver, objectStores: this.stores }),
      network: new MemoryNetwork(driver.clock, "driver"),
    };
    this.cluster = new Cluster({
      driver: beside,
      seed: random.below(2 ** 32),
      nodes: scenario.nodes,
      clients: 0,
      programMachines: 0,
      trace,
      flushPolicy: "commit",
      racks: false,
      windows: scenario.windows,
      hasRetention: true,
      observer: () => observer,
      onReplayed: () => {},
      onEnded: (nodeId, error) => world.fail(new Error(`Node ${nodeId} of ${name} ended by itself: ${messageOf(error)}`, { cause: error })),
    });
    this.#client = memoryHost({ seed: random.below(2 ** 32), beside, hostName: "client" });
    this.#operator = this.connect("operator");
    world.onEnd(() => this.destroy());
  }

  get machines(): readonly Machine[] {
    return this.cluster.machines;
  }

  get admin(): Admin {
    return this.#operator.admin();
  }

  /** The newest that a running broker has. */
  get image(): ClusterImage {
    const images = this.machines.flatMap(({ broker }) => broker?.inspect().image ?? []);
    const [newest] = images.toSorted((one, other) => other.index - one.index);
    if (newest === undefined) throw new Error(`No broker of ${this.name} runs`);
    return newest;
  }

  get partitions(): SitePartition[] {
    const { image } = this;
    return [...image.topics()].flatMap(({ id, name, partitions }) =>
      partitions.map((record) => ({
        name: `${name}-${record.partition}`,
        log: `${id}-${record.partition}`,
        record,
        remote: image.remoteLog(id, record.partition),
      })),
    );
  }

  /** @param name such as `archive-0` */
  leaderOf(name: string): ReturnType<Broker["inspect"]>["replicas"][number] | undefined {
    const replicas = this.machines.flatMap(({ broker }) => broker?.inspect().replicas ?? []);
    return replicas.find(({ topicName, index, role }) => role === "leader" && `${topicName}-${index}` === name);
  }

  connect(clientId: string): Ottla {
    const logger = this.#world.trace.logger(clientId);
    return new Ottla({ host: this.#client, ...this.cluster.grpcAccess, clientId, logger });
  }

  /** Starts the nodes that do not run, and waits until all serve.
   * @param prepare changes the disk of each before its start */
  async start(prepare?: (host: MemoryHost, machine: Machine) => Promise<void>): Promise<void> {
    this.#world.trace.note(`${this.name} starts with ${this.store.url}`);
    for (const machine of this.machines) {
      machine.ownSettings = incidentSettings(this.#world.scenario, this.store.url);
      await this.cluster.start(machine.nodeId, prepare && ((host) => prepare(host, machine)));
    }
    await this.#world.until("L10", () => (this.machines.every(({ serving }) => serving) ? null : `a node of ${this.name} does not serve`));
  }

  /** Stops or kills all nodes. */
  async stop(): Promise<void> {
    if (this.#world.random.below(2) === 0) await Promise.all(this.machines.map((machine) => machine.stop()));
    else for (const machine of this.machines) machine.kill();
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  /** Kills the nodes and all clients for good. */
  destroy(): void {
    for (const machine of this.machines) machine.kill();
    this.#client.kill();
  }

  /** Waits until the backup has all that was written before the call. */
  async untilBackedUp(invariant = "L15"): Promise<void> {
    // The first barrier that is completed may have begun earlier.
    for (let left = 2; left > 0; left -= 1) {
      const before = this.image.backup?.completeToMs ?? 0;
      const hasMovedOn = (): boolean => ![0, before].includes(this.image.backup?.completeToMs ?? 0);
      await this.#world.until(invariant, () => (hasMovedOn() ? null : `${this.name} completes no barrier`));
    }
  }
}
