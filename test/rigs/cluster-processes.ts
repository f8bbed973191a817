import { join } from "node:path";
import { NodeProcess } from "./node-process.ts";
import { freePort } from "./ports.ts";

export interface ClusterOptions {
  /** Each node gets a directory of its own below it. */
  readonly directory: string;
  readonly nodes?: number;
  /** Settings of every node by their dotted names. A function is called at every start of a node. */
  readonly settings?: Readonly<Record<string, string>> | ((nodeId: number) => Readonly<Record<string, string>>);
  readonly env?: Readonly<Record<string, string>>;
  /** Chooses the addresses of a node; by default free ports of the loopback interface. */
  site?(nodeId: number): Promise<Site>;
  /** Returns the launcher of the command, such as that of another version, at every start of a node. By default that of the repository. */
  launcher?(nodeId: number): string;
}

/** The addresses of a node, and how it is run there. */
export interface Site {
  readonly host: string;
  /** The port for Kafka's clients. */
  readonly kafka: number;
  readonly grpc: number;
  readonly node: number;
  readonly http: number;
  /** The port at which other nodes reach `node`, if they go through a relay. */
  readonly advertisedNode?: number;
  /** The data directory, if it is not below that of the cluster. */
  readonly dataDir?: string;
  /** See `NodeProcessOptions.through`. */
  readonly through?: readonly string[];
}

/** The nodes of one cluster, each in a process of its own. All are controllers and brokers, and keep their addresses when they restart. */
export class ClusterProcesses {
  readonly #options: ClusterOptions;
  readonly #sites: Map<number, Site>;
  readonly #voters: readonly number[];
  readonly #running = new Map<number, NodeProcess>();

  private constructor(options: ClusterOptions, sites: Map<number, Site>) {
    this.#options = options;
    this.#sites = sites;
    this.#voters = [...sites.keys()];
  }

  /** Chooses the addresses of the nodes, and starts none. */
  static async plan(options: ClusterOptions): Promise<ClusterProcesses> {
    const sites = new Map<number, Site>();
    for (let nodeId = 1; nodeId <= (options.nodes ?? 3); nodeId += 1) sites.set(nodeId, await siteOf(options, nodeId));
    return new ClusterProcesses(options, sites);
  }

  /** Starts all nodes. Resolves once they are ready. */
  static async start(options: ClusterOptions): Promise<ClusterProcesses> {
    const cluster = await ClusterProcesses.plan(options);
    await Promise.all(cluster.nodeIds.map((nodeId) => cluster.startNode(nodeId)));
    return cluster;
  }

  get nodeIds(): number[] {
    return [...this.#sites.keys()];
  }

  /** The addresses of all nodes, also of those that do not run. */
  get bootstrap(): string[] {
    return [...this.#sites.values()].map(({ host, grpc }) => `${host}:${grpc}`);
  }

  /** Like {@link bootstrap}, for Kafka's clients. */
  get kafkaBootstrap(): string[] {
    return [...this.#sites.values()].map(({ host, kafka }) => `${host}:${kafka}`);
  }

  /** The value of controller.quorum.voters. */
  get voters(): string {
    return this.#controllers.map(({ id, at }) => `${id}@${at}`).join(",");
  }

  get #controllers(): { id: number; at: string }[] {
    return this.#voters
      .map((id) => [id, this.#sites.get(id)] as const)
      .flatMap(([id, at]) => (at ? [{ id, at: `${at.host}:${at.advertisedNode ?? at.node}` }] : []));
  }

  get running(): NodeProcess[] {
    return [...this.#running.values()];
  }

  /** @throws Error when the node does not run */
  node(nodeId: number): NodeProcess {
    const node = this.#running.get(nodeId);
    if (!node) throw new Error(`Node ${nodeId} does not run`);
    return node;
  }

  dataDir(nodeId: number): string {
    return this.#sites.get(nodeId)?.dataDir ?? join(this.#options.directory, `node-${nodeId}`);
  }

  isRunning(nodeId: number): boolean {
    return this.#running.has(nodeId);
  }

  /** Starts a further node, which joins the cluster as a broker. Resolves once it is ready. */
  async join(nodeId: number): Promise<NodeProcess> {
    this.#sites.set(nodeId, await siteOf(this.#options, nodeId));
    return this.startNode(nodeId);
  }

  /** Removes a node that has ended and will not be started again. */
  forget(nodeId: number): void {
    if (this.#running.has(nodeId)) throw new Error(`Node ${nodeId} still runs`);
    this.#sites.delete(nodeId);
  }

  /** Starts a planned node. Resolves once it is ready. */
  async startNode(nodeId: number): Promise<NodeProcess> {
    const site = this.#sites.get(nodeId);
    if (!site) throw new Error(`No node ${nodeId} was planned`);
    const place: Record<string, string> = this.#voters.includes(nodeId)
      ? { "controller.quorum.voters": this.voters }
      : { "controller.quorum.bootstrap.servers": this.#controllers.map(({ at }) => at).join(",") };
    const { settings } = this.#options;
    const started = await NodeProcess.start({
      dataDir: this.dataDir(nodeId),
      settings: {
        "node.id": String(nodeId),
        ...place,
        listeners: `${site.host}:${site.kafka}`,
        "grpc.listeners": `${site.host}:${site.grpc}`,
        "node.listeners": `${site.host}:${site.node}`,
        ...(site.advertisedNode === undefined ? {} : { "node.advertised.listeners": `${site.host}:${site.advertisedNode}` }),
        "http.listeners": `${site.host}:${site.http}`,
        ...(typeof settings === "function" ? settings(nodeId) : settings),
      },
      ...(this.#options.env ? { env: this.#options.env } : {}),
      ...(site.through ? { through: site.through } : {}),
      ...(this.#options.launcher ? { launcher: this.#options.launcher(nodeId) } : {}),
    });
    this.#running.set(nodeId, started);
    return started;
  }

  async killNode(nodeId: number): Promise<void> {
    const node = this.node(nodeId);
    this.#running.delete(nodeId);
    await node.kill();
  }

  async stopNode(nodeId: number): Promise<void> {
    const node = this.node(nodeId);
    this.#running.delete(nodeId);
    await node.stop();
  }

  /** Starts a node that has ended by itself, as a supervisor would. */
  async reviveIfEnded(nodeId: number): Promise<void> {
    if (this.#running.get(nodeId)?.hasEnded === true) await this.startNode(nodeId);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((nodeId) => this.stopNode(nodeId)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.keys()].map((nodeId) => this.killNode(nodeId)));
  }
}

/**
 * On the ports that the documentation has, as long as nothing else uses them: 9092 for Kafka's clients of the first node, 9192 for those of
 * the second.
 */
export async function documentedSite(nodeId: number): Promise<Site> {
  const first = 8992 + 100 * nodeId;
  return {
    host: "127.0.0.1",
    kafka: await freePort(first),
    grpc: await freePort(first + 1),
    http: await freePort(first + 2),
    node: await freePort(first + 3),
  };
}

async function siteOf(options: ClusterOptions, nodeId: number): Promise<Site> {
  if (options.site) return options.site(nodeId);
  return { host: "127.0.0.1", kafka: await freePort(), grpc: await freePort(), node: await freePort(), http: await freePort() };
}
