import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { type KafkaOptions, KafkaProcess, randomClusterId } from "./kafka-process.ts";
import { untilTrue } from "../../support/wait.ts";

interface NodeOptions extends Pick<KafkaOptions, "jvm" | "ports" | "siteOf"> {
  readonly settingsOf?: (nodeId: number) => Readonly<Record<string, string>>;
}

/** Nodes of Apache Kafka, each controller and broker. */
export class KafkaCluster implements AsyncDisposable {
  readonly #running = new Map<number, KafkaProcess>();
  readonly #libs: string;
  readonly #directory: string;
  readonly #clusterId = randomClusterId();
  readonly #options: NodeOptions;
  readonly #nodes: number;

  private constructor(libs: string, directory: string, nodes: number, options: NodeOptions) {
    this.#nodes = nodes;
    this.#libs = libs;
    this.#directory = directory;
    this.#options = options;
  }

  /** Resolves once all brokers have registered. */
  static async start(libs: string, directory: string, nodes = 3, options: NodeOptions = {}): Promise<KafkaCluster> {
    const cluster = new KafkaCluster(libs, directory, nodes, options);
    const nodeIds = Array.from({ length: nodes }, (_, at) => at + 1);
    const starts = nodeIds.map((nodeId) => cluster.startNode(nodeId, true));
    try {
      await Promise.all(starts);
      await untilTrue(() => cluster.#allRegistered(), 60_000, "Kafka's brokers to register");
    } catch (error) {
      await Promise.allSettled(starts);
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  /** The addresses of the running nodes, in the order of their ids. */
  get bootstrap(): string {
    const nodes = [...this.#running].sort(([one], [other]) => one - other);
    return nodes.map(([, { bootstrap }]) => bootstrap).join(",");
  }

  get pids(): number[] {
    return [...this.#running].sort(([one], [other]) => one - other).map(([, { pid }]) => pid);
  }

  async startNode(nodeId: number, fresh = false): Promise<void> {
    const settings = this.#options.settingsOf?.(nodeId) ?? {};
    const options = { ...this.#options, settings, fresh, nodeId, nodes: this.#nodes, clusterId: this.#clusterId };
    this.#running.set(nodeId, await KafkaProcess.start(this.#libs, join(this.#directory, `node-${nodeId}`), options));
  }

  async killNode(nodeId: number): Promise<void> {
    const node = this.#node(nodeId);
    this.#running.delete(nodeId);
    await node.kill();
  }

  async stopNode(nodeId: number): Promise<void> {
    const node = this.#node(nodeId);
    this.#running.delete(nodeId);
    await node.stop();
  }

  /** Freezes the node's process, or lets it continue. */
  signalNode(nodeId: number, signal: "SIGSTOP" | "SIGCONT"): void {
    process.kill(this.#node(nodeId).pid, signal);
  }

  /** Describes partition 0 of the topic. */
  async partition(topic: string): Promise<{ leader: number; isr: readonly number[] }> {
    const admin = new Kafka({ brokers: this.bootstrap.split(","), logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    try {
      const { topics } = await admin.fetchTopicMetadata({ topics: [topic] });
      return topics[0]?.partitions.find(({ partitionId }) => partitionId === 0) ?? { leader: -1, isr: [] };
    } finally {
      await admin.disconnect();
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#running.values()].map((node) => node.stop()));
    this.#running.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#running.values()].map((node) => node.kill()));
  }

  #node(nodeId: number): KafkaProcess {
    const node = this.#running.get(nodeId);
    if (!node) throw new Error(`Kafka's node ${nodeId} does not run`);
    return node;
  }

  async #allRegistered(): Promise<boolean> {
    const admin = new Kafka({ brokers: this.bootstrap.split(","), logLevel: logLevel.NOTHING }).admin();
    try {
      await admin.connect();
      return (await admin.describeCluster()).brokers.length === this.#nodes;
    } catch {
      return false;
    } finally {
      await admin.disconnect();
    }
  }
}
