import assert from "node:assert";
import type { Broker } from "@ottla/broker";
import { type Admin, Ottla } from "@ottla/client";
import { memoryHost, MemoryNetwork, MemoryObjectStores, messageOf } from "@ottla/host";
import type { Settings } from "@ottla/node";
import type { pb } from "@ottla/protocol";
import { Cluster } from "../cluster/cluster.ts";
import { KAFKA_PORT } from "../cluster/settings.ts";
import { unobserved } from "../disk/replica-logs.ts";
import { Violation } from "../invariants/violation.ts";
import type { SideRun } from "../side-run.ts";
import type { Transfer } from "./transfer.ts";

export const TOPIC = "bulk";
/** The host name of the client machine that a transfer may put behind its slow link. */
export const FAR_CLIENT = "client2";

/** The defaults, in place of the small sizes with which the other runs roll segments and write checkpoints all the time. */
const bulkSettings: Settings = {
  "log.segment.bytes": 64 << 20,
  "log.index.interval.bytes": 4096,
  "controller.log.checkpoint.records": 10_000,
};

/** A cluster for one transfer, in a network of its own. Its links are fast until the transfer slows one down. */
export class BulkCluster implements Disposable {
  readonly cluster: Cluster;
  readonly stores = new MemoryObjectStores();
  /** A client whose link stays fast. */
  readonly near: Ottla;
  readonly #run: SideRun;
  readonly #transfer: Transfer;
  readonly #unfenced = new Set<number>();
  /** The brokers that were killed, and whose fencing is therefore expected. */
  readonly #killed = new Set<number>();
  #replayedIndex = 0;

  private constructor(run: SideRun, transfer: Transfer, nodes: number) {
    const { driver, random, trace } = run;
    this.#run = run;
    this.#transfer = transfer;
    this.cluster = new Cluster({
      driver: { ...memoryHost({ beside: driver, objectStores: this.stores }), network: new MemoryNetwork(driver.clock, "driver") },
      seed: random.below(2 ** 32),
      nodes,
      clients: 2,
      programMachines: 0,
      trace,
      flushPolicy: "commit",
      racks: false,
      hasRetention: true,
      observer: () => unobserved,
      onReplayed: (_nodeId, index, _term, records) => this.#checkFencing(index, records),
      onEnded: (nodeId, cause) => run.fail(new Error(`Node ${nodeId} ended by itself: ${messageOf(cause)}`, { cause })),
    });
    const [host] = this.cluster.clients;
    assert(host !== undefined);
    this.near = new Ottla({ host, ...this.cluster.grpcAccess, logger: trace.logger("near") });
  }

  static async start(run: SideRun, transfer: Transfer, nodes: number, settings: Settings = {}): Promise<BulkCluster> {
    const started = new BulkCluster(run, transfer, nodes);
    const { cluster } = started;
    run.onEnd(() => started[Symbol.dispose]());
    for (const machine of cluster.machines) {
      machine.ownSettings = { ...bulkSettings, ...settings };
      await cluster.start(machine.nodeId);
    }
    await run.until("L10", () => (cluster.machines.every(({ serving }) => serving) ? null : "a node does not serve"));
    return started;
  }

  get admin(): Admin {
    return this.near.admin();
  }

  /** Connects a client with default settings from {@link FAR_CLIENT}. */
  connectFar(clientId: string, transport = this.#transfer.transport): Ottla {
    const { clients, machines, grpcAccess } = this.cluster;
    const [, host] = clients;
    assert(host !== undefined);
    const kafkaAccess = { bootstrap: machines.map(({ hostName }) => `${hostName}:${KAFKA_PORT}`), protocol: "kafka" } as const;
    const access = transport === "kafka" ? kafkaAccess : grpcAccess;
    return new Ottla({ host, ...access, clientId, logger: this.#run.trace.logger(clientId) });
  }

  /** Connects the transfer's clients from {@link FAR_CLIENT}, but no more than there are partitions to read. */
  connectConsumers(): Ottla[] {
    const { clients, partitions } = this.#transfer;
    return Array.from({ length: Math.min(clients, partitions) }, (_, at) => this.connectFar(`consumer${at + 1}`));
  }

  /** Creates the topic of the transfer.
   * @param replicas those of every partition, beginning with its leader */
  async createTopic(replicas: readonly number[], configs: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.admin.createTopic({ name: TOPIC, assignments: Array.from({ length: this.#transfer.partitions }, () => replicas), configs });
  }

  /** The replicas of the topic on a node. */
  replicasAt(nodeId: number): ReturnType<Broker["inspect"]>["replicas"] {
    return (this.cluster.machine(nodeId).broker?.inspect().replicas ?? []).filter(({ topicName }) => topicName === TOPIC);
  }

  /** How many records of the topic a node has appended. */
  recordsAt(nodeId: number): number {
    return this.replicasAt(nodeId).reduce((sum, { log }) => sum + log.endOffset, 0);
  }

  /** Kills a node, and waits until its broker is fenced. */
  async kill(nodeId: number): Promise<void> {
    this.#killed.add(nodeId);
    this.cluster.machine(nodeId).kill();
    await this.#run.until("L4", () => (this.#unfenced.has(nodeId) ? `the killed broker ${nodeId} is not fenced` : null));
  }

  /** Kills all nodes and clients. */
  [Symbol.dispose](): void {
    for (const machine of this.cluster.machines) machine.kill();
    this.cluster.killClients();
  }

  /** Checks N3 of docs/internals/invariants.md. */
  #checkFencing(index: number, records: readonly pb.MetadataRecord[]): void {
    if (index <= this.#replayedIndex) return;
    this.#replayedIndex = index;
    for (const { record } of records) {
      if (record.case !== "broker") continue;
      const { nodeId, fenced } = record.value;
      if (!fenced) this.#unfenced.add(nodeId);
      else if (this.#unfenced.delete(nodeId) && !this.#killed.delete(nodeId))
        this.#run.fail(new Violation("N3", `broker ${nodeId} was fenced although it runs, and its link moves bytes`));
    }
  }
}
