import { memoryHost } from "@ottla/host";
import type { OttlaOptions } from "../ottla-options.ts";
import { Ottla } from "../ottla.ts";
import { FakeBroker } from "./fake-broker.test.kit.ts";
import { describe } from "./fake-partition.test.kit.ts";
import { FakeState } from "./fake-state.test.kit.ts";

/** A cluster for tests: brokers with logs in memory, and methods that make them fail. */
export class FakeCluster extends FakeState implements AsyncDisposable {
  readonly brokers = new Map<number, FakeBroker>();
  readonly #clients: Ottla[] = [];

  private constructor(seed: number) {
    super(memoryHost({ seed, hostName: "client" }));
  }

  static async start({ brokers = 1, seed = 1 }: { brokers?: number; seed?: number } = {}): Promise<FakeCluster> {
    const cluster = new FakeCluster(seed);
    for (let nodeId = 1; nodeId <= brokers; nodeId++) {
      const host = memoryHost({ seed: seed + nodeId, hostName: `broker${nodeId}`, beside: cluster.host });
      cluster.nodeIds.push(nodeId);
      cluster.brokers.set(nodeId, await FakeBroker.start(cluster, nodeId, host));
    }
    return cluster;
  }

  client(options: Partial<OttlaOptions> = {}): Ottla {
    const client = new Ottla({ bootstrap: ["broker1:9093"], host: this.host, ...options });
    this.#clients.push(client);
    return client;
  }

  /** Kills a broker: its streams break and its port refuses connections. `successor` leads its partitions after `electedMs`. */
  kill(nodeId: number, electedMs: number, successor: number): void {
    this.host.network.setFault({ refused: true }, `broker${nodeId}`);
    this.host.network.reset(`broker${nodeId}`);
    this.#elect(nodeId, electedMs, successor);
  }

  /** Suspends a broker: its connections stay open and it does not answer. */
  freeze(nodeId: number, electedMs: number, successor: number): void {
    this.host.network.setFault({ stalled: true }, `broker${nodeId}`);
    this.brokers.get(nodeId)?.host.network.setFault({ stalled: true });
    this.#elect(nodeId, electedMs, successor);
  }

  /** Cuts a broker off from the other nodes but not from clients: `successor` leads its partitions, and the broker does not know that. */
  cutOff(nodeId: number, successor: number): void {
    const partitions = [...this.topics.values()].flatMap((topic) => topic.partitions);
    this.stale.set(nodeId, new Map([...this.topics].map(([name, topic]) => [name, topic.partitions.map(describe)])));
    for (const partition of partitions) if (partition.leader === nodeId) this.move(partition, successor);
  }

  /** Another broker takes over from one that stood still. That one goes on, and does not know it yet. */
  overtake(nodeId: number, successor: number): void {
    this.former.set(nodeId, new Map([...this.topics.values()].map((topic) => [topic, topic.partitions.map((each) => each.copy())])));
    this.cutOff(nodeId, successor);
  }

  #elect(nodeId: number, electedMs: number, successor: number): void {
    this.clock.after(electedMs, () => {
      this.nodeIds.splice(this.nodeIds.indexOf(nodeId), 1);
      for (const { partitions } of this.topics.values())
        for (const partition of partitions) if (partition.leader === nodeId) this.move(partition, successor);
    });
  }

  /** Advances the virtual time until the promise settles. */
  run<T>(promise: Promise<T>, limitMs?: number): Promise<T> {
    return this.clock.run(promise, limitMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) await this.run(client.close());
  }
}
