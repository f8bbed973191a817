import { Ottla } from "@ottla/client";
import { type Clock, delay, messageOf, type SeededRandom, silentLogger } from "@ottla/host";
import { type ErrorName, ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../cluster/cluster.ts";
import { limitOnLinksMs } from "../cluster/link-scenario.ts";
import { awaitShare, BALANCED_WITHIN_MS } from "./balance-check.ts";

export interface OperatorContext {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly topic: string;
  readonly partitions: number;
  /** The consumer groups that must receive every record. Records are deleted only up to the offsets that all of them have committed. */
  readonly groups: readonly string[];
  /** Writes a line to the trace of the simulation. */
  note(text: string): void;
}

const CALL_TIMEOUT_MS = 5_000;
const MAX_ATTEMPTS = 20;

/**
 * Runs admin operations on the cluster, as a human operator would. An operation is skipped while another one is in progress. Failures are
 * only written to the trace, because faults are injected at the same time.
 */
export class Operator {
  readonly #context: OperatorContext;
  #busy = false;
  #removingVoter = false;
  #topicsCreated = 0;
  /** Whether the spare node has joined, and is left to get its share. */
  #spareStays = false;
  /** False once the spare node has joined. If it joins again, no balance starts by itself. */
  #spareIsNew = true;
  #hasMovedByHand = false;

  constructor(context: OperatorContext) {
    this.#context = context;
  }

  /** Whether an operation is in progress. While one is, the set of voters may change. */
  get busy(): boolean {
    return this.#busy;
  }

  /** Whether the removal of a voter was requested and has no result yet. */
  get removingVoter(): boolean {
    return this.#removingVoter;
  }

  /** Deletes records of one partition that all groups have read. */
  deleteRecords(): Promise<void> {
    return this.#perform("delete records", async (ottla) => {
      const { random, topic, partitions, groups } = this.#context;
      const partition = random.below(partitions);
      const committed = await Promise.all(
        groups.map((group) => ottla.admin().fetchGroupOffsets(group, [{ topic, partition }], { timeoutMs: this.#callTimeoutMs })),
      );
      const before = Math.min(...committed.map(([found]) => found?.offset ?? 0)) - random.below(50);
      if (before > 0) await ottla.admin().deleteRecords([{ topic, partition, before }], { timeoutMs: this.#callTimeoutMs });
    });
  }

  /** Changes the topic's flush policy. */
  changeFlushPolicy(policy: string): Promise<void> {
    return this.#perform(`change the flush policy to ${policy}`, async (ottla) => {
      const { topic, note } = this.#context;
      await ottla.admin().alterConfigs([{ resource: { topic }, set: { "flush.policy": policy } }], { timeoutMs: this.#callTimeoutMs });
      note(`the flush policy is ${policy}`);
    });
  }

  /** Creates a topic, sends a few records to it and deletes it after `forMs`. */
  createAndDeleteTopic(forMs: number): Promise<void> {
    const name = `passing-${(this.#topicsCreated += 1)}`;
    return this.#perform("create and delete a topic", async (ottla) => {
      const { clock } = this.#context;
      await this.#retry(
        () => ottla.admin().createTopic({ name, partitions: 2 }, { timeoutMs: this.#callTimeoutMs }),
        "TOPIC_ALREADY_EXISTS",
      );
      const producer = ottla.producer({ lingerMs: 2, deliveryTimeoutMs: 10_000 });
      for (let count = 0; count < 10; count += 1) void producer.send(name, { value: `${count}` }).catch(() => {});
      await delay(clock, forMs);
      await this.#retry(() => ottla.admin().deleteTopics([name], { timeoutMs: this.#callTimeoutMs }), "UNKNOWN_TOPIC_OR_PARTITION");
      await producer.close();
    });
  }

  /** Reassigns a partition to nodes that have been in the cluster from the beginning (`cluster.initialNodeIds`), in random order. */
  movePartition(): Promise<void> {
    return this.#perform("move a partition", (ottla) => this.#move(ottla, this.#context.cluster.initialNodeIds));
  }

  /** Removes a node from the voters and adds it again after `forMs`. */
  changeVoters(node: number, forMs: number): Promise<void> {
    return this.#perform(`remove and re-add voter ${node}`, async (ottla) => {
      this.#removingVoter = true;
      try {
        await this.#retry(() => ottla.admin().removeVoter(node, { timeoutMs: this.#callTimeoutMs }), "VOTER_NOT_FOUND");
      } finally {
        this.#removingVoter = false;
      }
      await delay(this.#context.clock, forMs);
      await this.#retry(() => ottla.admin().addVoter(node, { timeoutMs: this.#callTimeoutMs }), "DUPLICATE_VOTER");
    });
  }

  /**
   * Starts the spare node, which is not in the cluster at first, and moves replicas to it. After `forMs` it moves all replicas off that
   * node (drains it) and removes the node from the cluster. Half of the time the node stays until the next call instead, and a balance
   * fills it while further faults are injected.
   */
  joinAndDrain(forMs: number): Promise<void> {
    return this.#perform("let a node join and drain it", async (ottla) => {
      const { cluster, clock, random } = this.#context;
      const { spare } = cluster;
      if (!this.#spareStays) {
        if (spare.running) return;
        await cluster.start(spare.nodeId);
        for (let count = 0; count < 100 && !spare.serving; count += 1) await delay(clock, 100);
        this.#spareStays = this.#spareIsNew && spare.serving && random.below(2) === 0;
        this.#spareIsNew = false;
        // Unlike the automatic balance, that of an operator does not wait for a calm cluster.
        if (this.#spareStays && random.below(3) > 0) await ottla.admin().startBalance({ timeoutMs: this.#callTimeoutMs });
        if (this.#spareStays) return;
        for (let count = 0; count < 2; count += 1) await this.#move(ottla, cluster.initialNodeIds, spare.nodeId).catch(() => {});
        await delay(clock, forMs);
      }
      this.#spareStays = false;
      // Repeat the drain request until the spare node has no replicas. -1 means that no request has been made yet, or that the last one
      // failed.
      let replicasLeft = -1;
      for (let count = 0; count < 4 * MAX_ATTEMPTS && replicasLeft !== 0; count += 1) {
        replicasLeft = await ottla
          .admin()
          .drainBroker(spare.nodeId, { timeoutMs: this.#callTimeoutMs })
          .then(
            (progress) => progress.replicasLeft,
            () => -1,
          );
        await delay(clock, 300);
      }
      this.#context.note(`node ${spare.nodeId} has ${replicasLeft} replicas left`);
      if (replicasLeft !== 0) return;
      await spare.stop();
      await this.#retry(() => ottla.admin().removeBroker(spare.nodeId, { timeoutMs: this.#callTimeoutMs }), "BROKER_ID_NOT_REGISTERED");
    });
  }

  /** If the spare node has stayed, waits until it has its share.
   * @throws Violation when that takes too long */
  async awaitBalance(): Promise<void> {
    const { cluster, clock, note } = this.#context;
    const [host] = cluster.clients;
    if (!this.#spareStays || host === undefined) return;
    await using ottla = this.#connect(host);
    const evenOn = this.#hasMovedByHand ? null : cluster.allMachines.map(({ nodeId }) => nodeId);
    // A broker whose disk was full gets its share only when an operator says that it has room again.
    if (cluster.allMachines.some(({ hasBeenFull }) => hasBeenFull))
      await this.#retry(() => ottla.admin().startBalance({ timeoutMs: this.#callTimeoutMs }));
    await awaitShare(ottla.admin(), { clock, limitMs: limitOnLinksMs(BALANCED_WITHIN_MS, cluster.roundTripMs), evenOn });
    note(`node ${cluster.spare.nodeId} has its share`);
  }

  /**
   * Elects a leader for each partition without one, even if that leader lacks records. Used when the nodes that have these records are
   * permanently lost.
   */
  async electUnclean(): Promise<void> {
    while (this.#busy) await delay(this.#context.clock, 500);
    await this.#perform("elect leaders that may lack records", async (ottla) => {
      const elected = await ottla.admin().electLeaders([], { unclean: true, timeoutMs: this.#callTimeoutMs });
      this.#context.note(
        `the operator forced an unclean election in ${elected.length} partitions, accepting the loss of records that only a lost node has`,
      );
    });
  }

  /** Chooses the leader's log wherever a replica keeps its own and waits for that choice (P25). */
  async keepLeadersLogs(): Promise<void> {
    while (this.#busy) await delay(this.#context.clock, 500);
    await this.#perform("choose the leaders' logs", async (ottla) => {
      for (const { partitions } of await ottla.admin().describeLogDirs())
        for (const { topic, partition, hindered } of partitions) {
          const leader = /To keep the leader's instead, run ".* --broker (\d+)"/.exec(hindered)?.[1];
          if (topic === null || leader === undefined) continue;
          await ottla.admin().electLeaders([{ topic, partition }], { unclean: true, broker: Number(leader) });
          this.#context.note(`the operator chose the log of node ${leader} for ${topic}-${partition}`);
        }
    });
  }

  /** Aborts the transactions that are in doubt. Used when records may be lost anyway. */
  async abortInDoubt(): Promise<void> {
    while (this.#busy) await delay(this.#context.clock, 500);
    await this.#perform("abort the transactions in doubt", async (ottla) => {
      for (const { partitions } of await ottla.admin().describeLogDirs())
        for (const { topic, partition, inDoubt = [] } of partitions)
          for (const { firstOffset } of inDoubt)
            if (topic !== null) await ottla.admin().resolveTransaction({ topic, partition, firstOffset, outcome: "abort" });
    });
  }

  /** Reassigns a random partition to at most three of the nodes `members`, in random order.
   * @param first a node that becomes the first replica, in place of one of the members */
  async #move(ottla: Ottla, members: readonly number[], first?: number): Promise<void> {
    const { random, topic, partitions } = this.#context;
    this.#hasMovedByHand = true;
    const others = members.filter((node) => node !== first);
    // A Fisher-Yates shuffle.
    for (let at = others.length - 1; at > 0; at -= 1) {
      const other = random.below(at + 1);
      [others[at], others[other]] = [others[other] ?? 0, others[at] ?? 0];
    }
    const replicas = [...(first === undefined ? [] : [first]), ...others].slice(0, Math.min(3, others.length));
    await ottla.admin().reassignPartitions([{ topic, partition: random.below(partitions), replicas }], { timeoutMs: this.#callTimeoutMs });
  }

  get #callTimeoutMs(): number {
    return limitOnLinksMs(CALL_TIMEOUT_MS, this.#context.cluster.roundTripMs);
  }

  #connect(host: Cluster["clients"][number]): Ottla {
    const clientOptions = { clientId: "operator", logger: silentLogger, requestTimeoutMs: this.#callTimeoutMs };
    return new Ottla({ host, ...this.#context.cluster.grpcAccess, ...clientOptions });
  }

  async #perform(what: string, act: (ottla: Ottla) => Promise<void>): Promise<void> {
    const { cluster, note } = this.#context;
    const [host] = cluster.clients;
    if (this.#busy || host === undefined) return;
    this.#busy = true;
    const ottla = this.#connect(host);
    try {
      await act(ottla);
    } catch (error) {
      note(`could not ${what}: ${messageOf(error)}`);
    } finally {
      await ottla.close();
      this.#busy = false;
    }
  }

  /** Retries an operation until it succeeds, with at most `MAX_ATTEMPTS` attempts.
   * @param alreadyDone the error that a new attempt gets if an earlier one has succeeded */
  async #retry(attempt: () => Promise<unknown>, alreadyDone?: ErrorName): Promise<void> {
    for (let count = 1; ; count += 1)
      try {
        await attempt();
        return;
      } catch (error) {
        if (error instanceof ProtocolError && error.error === alreadyDone) return;
        if (count === MAX_ATTEMPTS) throw error;
        await delay(this.#context.clock, 500);
      }
  }
}
