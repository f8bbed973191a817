import { Ottla } from "@ottla/client";
import { delay, memoryHost, type MemoryHost } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { unobserved } from "../disk/replica-logs.ts";
import { CommittedMetadata } from "../invariants/decisions.ts";
import { Trace } from "../trace.ts";
import { Cluster } from "./cluster.ts";

/** A cluster that serves, with one client machine, and what its controllers have decided. */
export class TestCluster implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly decisions = new CommittedMetadata(() => {});
  readonly driver: MemoryHost;
  readonly trace: Trace;
  readonly ottla: Ottla;
  /** Whether `decisions` is kept up to date. It holds every entry of the controllers' log, which would hide a leak in the heap. */
  tracksDecisions = true;

  #fail: (error: Error) => void = () => {};
  readonly #ended = new Promise<never>((_, reject) => (this.#fail = reject));

  private constructor(nodes: number) {
    this.driver = memoryHost({ seed: 1, hostName: "driver" });
    this.trace = new Trace(this.driver.clock, "hash");
    this.cluster = new Cluster({
      driver: this.driver,
      seed: 1,
      nodes,
      clients: 1,
      programMachines: 0,
      trace: this.trace,
      flushPolicy: "commit",
      racks: false,
      observer: () => unobserved,
      onReplayed: (...entry) => {
        if (this.tracksDecisions) this.decisions.onReplayed(...entry);
      },
      onEnded: (nodeId, error) => this.#fail(new Error(`Node ${nodeId} has ended by itself`, { cause: error })),
    });
    this.ottla = new Ottla({ host: this.client, ...this.cluster.grpcAccess });
  }

  static async start(nodes: number, settings: Settings = {}): Promise<TestCluster> {
    const started = new TestCluster(nodes);
    for (const machine of started.cluster.machines) machine.ownSettings = settings;
    await started.run(async () => {
      for (const { nodeId } of started.cluster.machines) await started.cluster.start(nodeId);
      while (!started.cluster.machines.every(({ serving }) => serving)) await delay(started.driver.clock, 10);
    });
    return started;
  }

  get client(): Cluster["clients"][number] {
    const [client] = this.cluster.clients;
    if (client === undefined) throw new Error("The cluster has no client machine");
    return client;
  }

  /** Lets time pass until the work is done, or a node has ended by itself. */
  run<T>(work: () => Promise<T>): Promise<T> {
    return this.driver.clock.run(Promise.race([this.#ended, work()]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.run(() => this.ottla.close());
    for (const machine of this.cluster.allMachines) machine.kill();
  }
}
