import { SeededRandom, silentLogger, type MemoryHost } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ClusterBroker } from "./cluster-broker.test.kit.ts";
import { addressOf, DIRECTORY, TestCluster } from "./cluster.test.kit.ts";
import { recoverController } from "./recover.ts";

const { ADD, REMOVE } = pb.ChangeVotersCall_Change;
const IDS = [1, 2, 3];
const STEPS = 4;

/** What an operator does to three controllers, in an order that the seed gives. */
class Operator {
  readonly story: string[] = [];
  readonly cluster: TestCluster;
  readonly #random: SeededRandom;
  /** Whether the cluster began with one controller, which the others joined. */
  readonly #grown: boolean;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#grown = this.#random.below(2) === 0;
    const controllerLogCheckpointRecords = this.#random.below(2) === 0 ? 12 : 1000;
    const joining = { controllerQuorumVoters: [], controllerQuorumBootstrapServers: IDS.map(addressOf) };
    this.cluster = new TestCluster({ config: { controllerLogCheckpointRecords, ...(this.#grown ? joining : {}) } }, seed);
  }

  async found(): Promise<ClusterBroker> {
    const first = this.#one();
    if (this.#grown) {
      await this.#start(first, { config: { controllerQuorumVoters: [{ nodeId: first, address: addressOf(first) }] } });
      await this.cluster.settled();
      // A sole voter gets a second one only after a restart with settings that name its peers.
      this.cluster.crash(first);
      await this.#start(first, { host: this.cluster.node(first).host.restart() });
    }
    for (const nodeId of this.#shuffled()) if (!this.#grown || nodeId !== first) await this.#start(nodeId);
    const broker = await ClusterBroker.join(this.cluster);
    for (const nodeId of IDS) if (this.#grown && nodeId !== first) await this.#change(broker, ADD, nodeId);
    return broker;
  }

  async act(broker: ClusterBroker): Promise<void> {
    const nodeId = this.#one();
    const kind = this.#random.below(4);
    if (kind === 0) await this.#recover(broker, nodeId);
    else if (kind === 1) await this.#removeAndAdd(broker, nodeId);
    else if (kind === 2) await this.#empty(nodeId);
    else await this.#restartAll(nodeId);
  }

  /** Waits until all three vote with the directories that they have now. */
  async allVote(): Promise<void> {
    const { cluster } = this;
    const directoryOf = (nodeId: number): string | undefined => cluster.node(nodeId).controller.inspect()?.directoryId;
    await cluster.clock.runUntil(() => {
      const voters = cluster.leading()?.controller.status.voters ?? [];
      return voters.length === IDS.length && voters.every(({ nodeId, directoryId }) => directoryOf(nodeId) === directoryId);
    }, 60_000);
    await cluster.settled();
    expect(cluster.alive.flatMap(({ fatal }) => fatal)).toEqual([]);
  }

  async #recover(broker: ClusterBroker, nodeId: number): Promise<void> {
    this.story.push(`recover ${nodeId}, empty the others`);
    for (const each of IDS) this.cluster.crash(each);
    const host = this.cluster.node(nodeId).host.restart();
    const options = { host, nodeId, directory: DIRECTORY, address: addressOf(nodeId), acceptLoss: true, logger: silentLogger };
    await this.cluster.clock.run(recoverController(options));
    await this.#startAll(new Map([[nodeId, host]]));
    for (const other of IDS) if (other !== nodeId) await this.#change(broker, ADD, other);
  }

  async #removeAndAdd(broker: ClusterBroker, nodeId: number): Promise<void> {
    const emptied = this.#random.below(2) === 0;
    this.story.push(`remove ${nodeId}${emptied ? ", empty it" : ""}, add it`);
    await this.#change(broker, REMOVE, nodeId);
    if (emptied) {
      this.cluster.crash(nodeId);
      await this.#start(nodeId);
    }
    await this.#change(broker, ADD, nodeId);
  }

  async #empty(nodeId: number): Promise<void> {
    this.story.push(`empty ${nodeId} while the others run`);
    this.cluster.crash(nodeId);
    await this.#start(nodeId);
  }

  async #restartAll(emptied: number): Promise<void> {
    this.story.push(`stop all, empty ${emptied}`);
    for (const nodeId of IDS) this.cluster.crash(nodeId);
    const kept = IDS.filter((nodeId) => nodeId !== emptied);
    await this.#startAll(new Map(kept.map((nodeId) => [nodeId, this.cluster.node(nodeId).host.restart()])));
  }

  /** @param hosts the machines whose disks were kept */
  async #startAll(hosts: ReadonlyMap<number, MemoryHost>): Promise<void> {
    const order = this.#shuffled();
    const pauseMs = 700 * this.#random.below(3);
    this.story.push(`start ${order.join(", ")}, ${pauseMs} ms apart`);
    const starts: Promise<unknown>[] = [];
    for (const nodeId of order) {
      const host = hosts.get(nodeId);
      starts.push(this.cluster.begin(nodeId, host === undefined ? {} : { host }));
      await this.cluster.clock.advance(pauseMs);
    }
    await this.cluster.clock.run(Promise.all(starts), 60_000);
  }

  #start(nodeId: number, options: Parameters<TestCluster["start"]>[1] = {}): Promise<unknown> {
    return this.cluster.start(nodeId, options);
  }

  /** Repeats the change until it is accepted, as its errors advise. */
  async #change(broker: ClusterBroker, change: number, nodeId: number): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      const { errorMessage } = await broker.run({ case: "changeVoters", value: { change, nodeId } });
      if (errorMessage === "" || errorMessage.includes("votes already")) return;
      if (attempt === 60) throw new Error(errorMessage);
      await this.cluster.clock.advance(500);
    }
  }

  #one(): number {
    return 1 + this.#random.below(IDS.length);
  }

  #shuffled(): number[] {
    const left = [...IDS];
    return IDS.flatMap(() => left.splice(this.#random.below(left.length), 1));
  }
}

test("an empty controller gets its vote back after any history of recoveries, removals and restarts", { tags: "slow" }, async () => {
  const baseSeed = Number(process.env["SWEEP_SEED"]);
  for (let seed = baseSeed + 1; seed <= baseSeed + 40; seed += Number(process.env["SWEEP_STRIDE"])) {
    const operator = new Operator(seed);
    try {
      const broker = await operator.found();
      await operator.allVote();
      await broker.createTopic("orders");
      for (let step = 1; step <= STEPS; step++) {
        for (let offset = 1; offset <= 10; offset++) await broker.commit(10 * step + offset);
        await operator.act(broker);
        await operator.allVote();
      }
      expect(await broker.committed()).toBe(10 * STEPS + 10);
      await operator.cluster.close();
    } catch (error) {
      throw new Error(`seed ${seed}: ${operator.story.join("; ")}`, { cause: error });
    }
  }
});
