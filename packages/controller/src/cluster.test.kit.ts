import { memoryHost, silentLogger, type Address, type Logger, type MemoryHost } from "@ottla/host";
import type { MetadataVersions } from "@ottla/metadata";
import { services } from "@ottla/protocol";
import { type NodeConfig, testConfig } from "@ottla/settings";
import { Controller } from "./controller.ts";

export const DIRECTORY = "/data/controller";

export interface ControllerNode {
  readonly nodeId: number;
  host: MemoryHost;
  controller: Controller;
  /** The fatal errors that ended the controller. */
  fatal: Error[];
}

export interface ClusterOptions {
  readonly config?: Partial<NodeConfig>;
  readonly logger?: (nodeId: number) => Logger;
  /** Returns controller.quorum.voters of a node, for tests with different lists. */
  readonly listed?: (nodeId: number) => readonly number[];
  readonly clusterId?: string;
}

const MAX_FRAME_BYTES = 64 << 20;

export const addressOf = (nodeId: number): Address => ({ host: `node${nodeId}`, port: 9095 });

/** How a node starts. */
interface Start {
  readonly host?: MemoryHost;
  readonly config?: Partial<NodeConfig>;
  readonly clusterId?: string;
  readonly metadataVersions?: MetadataVersions;
  /** The address that the node advertises, if it is not its real one. */
  readonly saysItIsAt?: Address;
}

/** Several controllers, each on its own simulated machine. */
export class TestCluster {
  readonly nodes = new Map<number, ControllerNode>();
  readonly #options: ClusterOptions;
  readonly #first: MemoryHost;
  readonly #seed: number;
  #lives = 0;

  constructor(options: ClusterOptions = {}, seed = 7) {
    this.#options = options;
    this.#seed = 100 * seed;
    this.#first = memoryHost({ seed, hostName: "nobody" });
  }

  static async of(nodeIds: readonly number[], options: ClusterOptions = {}, seed = 7): Promise<TestCluster> {
    const cluster = new TestCluster(options, seed);
    for (const nodeId of nodeIds) await cluster.start(nodeId);
    return cluster;
  }

  get clock(): MemoryHost["clock"] {
    return this.#first.clock;
  }

  node(nodeId: number): ControllerNode {
    const node = this.nodes.get(nodeId);
    if (node === undefined) throw new Error(`there is no node ${nodeId}`);
    return node;
  }

  /** Starts a controller on a new machine with an empty disk, or on `o.host`. */
  start(nodeId: number, o: Start = {}): Promise<ControllerNode> {
    return this.clock.run(this.begin(nodeId, o), 60_000);
  }

  async begin(nodeId: number, o: Start = {}): Promise<ControllerNode> {
    const host = o.host ?? memoryHost({ seed: this.#seed + 10 * this.#lives++ + nodeId, hostName: `node${nodeId}`, beside: this.#first });
    const fatal: Error[] = [];
    const listed = this.#options.listed?.(nodeId) ?? [1, 2, 3];
    const clusterId = o.clusterId ?? this.#options.clusterId;
    const controller = await Controller.start({
      host,
      config: testConfig({
        controllerQuorumVoters: listed.map((id) => ({ nodeId: id, address: addressOf(id) })),
        ...this.#options.config,
        ...o.config,
      }),
      nodeId,
      directory: DIRECTORY,
      version: "0",
      logger: this.#options.logger?.(nodeId) ?? silentLogger,
      onFatal: (error) => fatal.push(error),
      nodeAddress: () => o.saysItIsAt ?? addressOf(nodeId),
      dial: ({ address }, service, attributes, signal, onProgress) =>
        host.network.dial(address, service, { attributes, maxFrameBytes: MAX_FRAME_BYTES, signal, onProgress }),
      ...(clusterId === undefined ? {} : { clusterId }),
      ...(o.metadataVersions ? { metadataVersions: o.metadataVersions } : {}),
    });
    await host.network.listen(
      addressOf(nodeId),
      [services.raft, services.session, services.metadata].map((name) => ({ name, accept: (session) => controller.accept(session) })),
      { maxFrameBytes: MAX_FRAME_BYTES, maxSessions: 100 },
    );
    const node = { nodeId, host, controller, fatal };
    this.nodes.set(nodeId, node);
    return node;
  }

  crash(nodeId: number): void {
    this.node(nodeId).host.crash();
  }

  /** Restarts a controller with what its disk has kept. */
  restart(nodeId: number, o: Start = {}): Promise<ControllerNode> {
    return this.start(nodeId, { ...o, host: this.node(nodeId).host.restart() });
  }

  get alive(): ControllerNode[] {
    return [...this.nodes.values()].filter(({ host }) => !host.crashed);
  }

  leading(): ControllerNode | undefined {
    return this.alive.find(({ controller }) => {
      const inspection = controller.inspect();
      return inspection?.role === "leader" && inspection.commitIndex === inspection.lastIndex && controller.status.clusterId !== null;
    });
  }

  async leader(): Promise<ControllerNode> {
    await this.clock.runUntil(() => this.leading() !== undefined, 30_000);
    const leader = this.leading();
    if (leader === undefined) throw new Error("nobody leads");
    return leader;
  }

  /** Waits until all running controllers have applied the same entries. */
  async settled(): Promise<void> {
    await this.clock.runUntil(() => {
      const indexes = this.alive.map(({ controller }) => controller.inspect()?.appliedIndex);
      const leader = this.leading();
      return leader !== undefined && indexes.every((index) => index === leader.controller.status.lastIndex);
    }, 30_000);
  }

  async close(): Promise<void> {
    await this.clock.run(Promise.all(this.alive.map(({ controller }) => controller.close())), 60_000);
  }
}
